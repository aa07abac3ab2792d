/** Builds the lists that talks send and expect. */

export function times<T>(count: number, make: (at: number) => T): T[] {
  return Array.from({ length: count }, (_none, at) => make(at));
}
