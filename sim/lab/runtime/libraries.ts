/**
 * The libraries that read an application's modules. Servers have no use for them, so they are no dependencies of the package:
 * the build bundles them.
 */

/** Null if the package was installed without being built, and the project lacks them. */
export async function importLibraries() {
  try {
    const [{ parse }, { resolve }] = [await import('acorn'), await import('import-meta-resolve')];
    return { parse, resolve };
  } catch {
    return null;
  }
}

export type Libraries = NonNullable<Awaited<ReturnType<typeof importLibraries>>>;
