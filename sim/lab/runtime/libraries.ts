/** The libraries that read an application's modules. Only a lab with processes loads them. */

export async function importLibraries() {
  const [{ parse }, { resolve }] = [await import('acorn'), await import('import-meta-resolve')];
  return { parse, resolve };
}

export type Libraries = Awaited<ReturnType<typeof importLibraries>>;
