/**
 * The disk seam. Files are append-only while they are written, and immutable afterwards.
 *
 * Calls without a `done` callback complete before they return. Reads are synchronous, writes are buffered, and only
 * durability is asynchronous. Paths use `/` as the separator.
 *
 * These are the only durability guarantees:
 * - Appended bytes are durable once a `sync` started after the append has succeeded. An earlier crash may keep, lose or tear
 *   any of them, in any order.
 * - A file's name (after `create`, `preallocate`, `link`, `rename` or `remove`) is durable once a later `syncDirectory` has
 *   succeeded. An earlier crash may keep or undo each name independently.
 * - That sync also makes the names of the directory and all its ancestors durable, since an earlier process may have created
 *   them without syncing. A crash may undo any other new directory, with its contents. If such a sync fails, a later process
 *   may retry it.
 * - A failed sync is final. The data may be lost even though reads still return it and later syncs succeed, in any process.
 *   It must be rewritten through a newly opened file, because the failed file accepts no more writes.
 *
 * A failing call throws a `DiskError` or passes one to its callback. Callbacks run on the same thread, after the call has
 * returned.
 */
import type { DiskError } from '../base/errors.ts';

/**
 * How a file will be read. `random`: many short reads. The file may be mapped, and a device error then kills the process.
 * `in-order` (default): the file is not mapped, and a device error is a `DiskError`.
 */
export type Access = 'in-order' | 'random';

export interface Disk {
  /** How many syncs run at a time, if that is limited. Later ones wait for their turn, in order. */
  readonly concurrentSyncs?: number | undefined;
  /** The space of the file system that holds the directory, or null if it does not tell. */
  space?(directory: string): DiskSpace | null;
  /** Names (not paths) of the entries of a directory, sorted by code unit. */
  list(directory: string): string[];
  exists(path: string): boolean;
  /** Creates the directory and any missing parents, unless it exists. `syncDirectory` makes it durable. */
  makeDirectory(path: string): void;
  /** Opens a file for reading. Its existing bytes must not change, though another handle may append. */
  open(path: string, access?: Access): ReadFile;
  /** Makes an empty file for appending. Throws `DiskError` with `EEXIST` when the name is taken. */
  create(path: string): AppendFile;
  /**
   * Opens an existing file for appending at `position` (0 <= position <= size). Bytes after that position remain until they
   * are overwritten or truncated.
   */
  openAppend(path: string, position: number): AppendFile;
  /**
   * Creates a file of `bytes` zeros, which are allocated and durable when `done` is called. The name still needs
   * `syncDirectory`. Overwriting allocated zeros makes a sync cheaper than growing a file does.
   */
  preallocate(path: string, bytes: number, done: (error: DiskError | null) => void): void;
  /** Replaces `to` if it exists. Atomic for readers, and for each name across a crash. */
  rename(from: string, to: string): void;
  remove(path: string): void;
  /**
   * Creates a hard link to an immutable file. Throws `EEXIST` if the name is taken. Where linking is impossible, the error
   * depends on the system (`EXDEV`, `EPERM`, `EISDIR` and others), so after any error the caller should copy instead.
   */
  link(from: string, to: string): void;
  /**
   * Renames a directory within its parent. Atomic, and durable after the next sync of the parent. `to` must be absent or an
   * empty directory: a file gives `EEXIST`, and a non-empty directory `ENOTEMPTY`. A different parent gives `EINVAL`.
   */
  renameDirectory(from: string, to: string): void;
  /** Throws `ENOTEMPTY` unless the directory is empty. A crash may undo the removal until the parent is synced. */
  removeDirectory(path: string): void;
  /** Makes the directory's entries durable, and also the entries of its ancestors that lead to it. */
  syncDirectory(path: string, done: (error: DiskError | null) => void): void;
}

export interface ReadFile {
  readonly path: string;
  /** Size in bytes when it was opened. */
  readonly size: number;
  /**
   * The whole file if it is mapped and open, otherwise null. The rules of `view` apply, so read this field again in each
   * turn. It lets short reads avoid creating views.
   */
  readonly mapped: Uint8Array | null;
  /**
   * The bytes `[offset, offset + length)`, possibly as a view of the disk's own memory. Never write to the result, and copy
   * it to keep it past `close` or the current turn. Throws `DiskError` on a read error (`EIO`) or a range outside the file
   * (`EINVAL`).
   */
  view(offset: number, length: number): Uint8Array;
  /** Idempotent. Views taken before must no longer be used. */
  close(): void;
}

export interface AppendFile {
  readonly path: string;
  /** Where the next append goes, in bytes from the start. */
  readonly position: number;
  /** Size of the file in bytes; larger than `position` in a preallocated file. */
  readonly size: number;
  /**
   * Writes at `position` and advances it. The bytes are copied or written before the call returns: the caller
   * keeps the buffer. On an error (`ENOSPC`, `EIO`) the position stays and any part may have been written.
   */
  append(bytes: Uint8Array): void;
  /** Starts a sync that covers every earlier append. Several syncs may be in flight. */
  sync(done: (error: DiskError | null) => void): void;
  /** Cuts or zero-extends the file to `size` bytes; `position` becomes at most `size`. Durable with the next sync. */
  truncate(size: number): void;
  /** Like `ReadFile.view`. Sees every earlier append. */
  view(offset: number, length: number): Uint8Array;
  /** Idempotent, and does not sync. Syncs in flight still call back. */
  close(): void;
}

/** The size of a file system, and how much of it this user may still fill. */
export interface DiskSpace {
  readonly freeBytes: number;
  readonly totalBytes: number;
}
