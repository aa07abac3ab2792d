/**
 * Loads the optional package `koffi`, which calls the system's C library. Gives null if it cannot be loaded, and where our C
 * declarations are wrong: on Windows, and on 32-bit systems with their narrower `off_t`.
 */
import { createRequire } from 'node:module';

export interface Koffi {
  load(path: string | null): Library;
  view(pointer: unknown, length: number): ArrayBuffer;
  address(pointer: unknown): bigint;
  /** The errno of this thread's last call. */
  errno(): number;
}

export interface Library {
  func(declaration: string): unknown;
}

let koffi: Koffi | null | undefined;

export function loadKoffi(): Koffi | null {
  if (koffi === undefined) koffi = load();
  return koffi;
}

function load(): Koffi | null {
  if (process.platform === 'win32' || process.arch === 'ia32' || process.arch === 'arm') return null;
  try {
    return createRequire(import.meta.url)('koffi') as Koffi;
  } catch {
    return null;
  }
}
