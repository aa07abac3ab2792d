/** Converts paths to the project's form, with `/` as the separator. Windows accepts that too. */
import { resolve, sep } from 'node:path';

/** Resolves the path against the working directory. The result has no trailing slash. */
export function localPath(path: string): string {
  return withSlashes(resolve(path), sep);
}

export function withSlashes(path: string, separator: string): string {
  return separator === '/' ? path : path.replaceAll(separator, '/');
}
