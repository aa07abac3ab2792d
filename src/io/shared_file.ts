/**
 * The seam for a file that this process appends to while other programs read and rename it, such as a log that is rotated. Its
 * durability is that of `disk.ts`. A failing call throws a `DiskError` or passes one to its callback.
 */
import type { DiskError } from '../base/errors.ts';

type Done = (error: DiskError | null) => void;

export interface SharedFile {
  readonly path: string;
  /** Tells the file from others that have had its path, also after a restart of the machine. */
  readonly id: string;
  /** False once the path names another file, or none. */
  isNamed(): boolean;
  size(): number;
  /** A copy of the bytes `[offset, offset + length)`. */
  read(offset: number, length: number): Uint8Array;
  /** One at a time. The bytes must not change until `done`. After an error, any part may have been written. */
  append(bytes: Uint8Array, done: Done): void;
  /** Writes bytes that the file has there already. After a failed sync, the kernel may show bytes that no later sync stores. */
  rewrite(offset: number, bytes: Uint8Array): void;
  /** One at a time. It covers the appends that have ended. */
  sync(done: Done): void;
  /** Makes the file's name durable. */
  syncName(done: Done): void;
  truncate(size: number): void;
  /** Call it once, when no operation is in flight. */
  close(): void;
}
