/** The interface of a store in the engine benchmark. Each store has its own process, so that calls stay monomorphic. */

export interface Contender {
  open(directory: string): Promise<void>;
  close(): Promise<void>;
  /** Writes one atomic batch. Resolves once it is readable and survives a kill of the process, without waiting for a sync. */
  writeBatch(keys: readonly Uint8Array[], values: readonly Uint8Array[]): Promise<void>;
  /** Fulfilled when the write survives a crash of the machine. */
  putDurably(key: Uint8Array, value: Uint8Array): Promise<void>;
  /** Reads a key. The returned bytes stay valid, so the caller may keep them. */
  get(key: Uint8Array): Uint8Array | undefined;
  /** Reads the first `limit` entries in order, and returns their count. */
  scan(direction: Direction, limit: number): Promise<number>;
  /** Reads `count` entries starting at a key, and returns how many it found. */
  readFrom(key: Uint8Array, count: number): Promise<number>;
  /** Null if the store has no compaction. */
  readonly compact: (() => Promise<void>) | null;
  /** Returns null if the store reports no statistics. */
  statistics(): Statistics | null;
  /** Flushes and waits for background work. Returns at once if the store cannot report that. */
  settle(): Promise<void>;
}

export type Direction = 'forward' | 'backward';

export interface Statistics {
  /** Table bytes written per user byte, excluding the log. */
  readonly writeAmplification: number;
  /** Memory used by the tables' indexes and filters. */
  readonly indexBytes: number;
  readonly filterBytes: number;
}

export type ContenderName =
  'envelopedb' | 'envelopedb-tiered' | 'envelopedb-deflate' | 'classic-level' | 'lmdb';

export const CONTENDERS: readonly ContenderName[] = [
  'envelopedb',
  'envelopedb-tiered',
  'classic-level',
  'lmdb',
];

/** Every contender that can be chosen by name. */
export const ALL_CONTENDERS: readonly ContenderName[] = [...CONTENDERS, 'envelopedb-deflate'];

/** The write buffer of each store that has such a setting. */
export const WRITE_BUFFER_BYTES: number = 16 * 1024 * 1024;
