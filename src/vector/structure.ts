/**
 * The contract of an index structure. A structure follows the history of one collection, and is a function of that history
 * alone: timing, threads and restarts change no byte of what it has built. It proposes candidates for `Search`.
 */
import type { Arena } from './arena.ts';

/** A numbered change of a collection. Its bytes are valid until the next change is read. */
export type Change =
  | {
      readonly type: 'add';
      readonly sequence: number;
      readonly name: Uint8Array;
      readonly vector: Float32Array;
    }
  /** `target` is the sequence number of the addition. */
  | { readonly type: 'remove'; readonly sequence: number; readonly target: number };

/** The history of a generation: the vectors that were there when it began, then every change since. */
export interface History {
  /** The last sequence number when the generation began, and the vectors then. Only numbers up to `base` have gaps. */
  readonly base: number;
  readonly baseSize: number;
  /** The last sequence number now. */
  readonly sequence: number;
  /** A newer generation has begun. This one now shows only additions that are still live, and serves until it is overtaken. */
  readonly isSuperseded: boolean;
  /**
   * Hands over up to `count` changes that follow `after`, in order. It ends early after `bytesMax` of records.
   * @throws CorruptionError, DiskError
   */
  read(after: number, count: number, take: (change: Change) => void, bytesMax?: number): void;
}

/** The outcome of a task. A search gives sequence numbers and estimated distances by turns, nearest first. */
export type Numbers = readonly number[];
/** A task under way: it yields to pause. */
export type Steps<T = Numbers> = Generator<void, T, void>;
/** A piece of building: it yields tasks that may run side by side (none: it only pauses), and is resumed with their outcomes. */
export type Build<Task> = Generator<readonly Task[], void, readonly Numbers[]>;

export interface Structure<Task> {
  readonly arena: Arena;
  /** Searches see all additions up to this sequence number. */
  readonly loaded: number;
  /** The words from `arena.start` to `builtEnd` hold the `builtChanges` changes up to `built`. Only a `Build` changes them. */
  readonly built: number;
  readonly builtChanges: number;
  readonly builtEnd: number;
  /** Equal wherever the same generation is built equally far. */
  readonly digest: number;
  /** So many changes may stay unbuilt until more arrive. */
  readonly slack: number;
  readonly levels: number;
  readonly memoryBytes: number;
  /** The part of `memoryBytes` that holds vectors. */
  readonly codeBytes: number;
  /** Makes more changes searchable, for about `STEP_WORK`. False: there was nothing to do. @throws as `History.read` */
  load(): boolean;
  /** The next piece, for `threads` threads and no further than the sequence number `limit`. One runs at a time. */
  build(threads: number, limit: number): Build<Task> | null;
  /** Finds up to `effort` candidates. It may run beside a `Build`. */
  search(query: Float32Array, effort: number): Task;
  /**
   * For a structure that can answer without the store. The task gives places for `nameAt` instead of sequence numbers: up to
   * `count` different ones, all live as of `loaded`. Null: it cannot now.
   */
  searchPlaces?(query: Float32Array, effort: number, count: number): Task | null;
  nameAt?(place: number): Uint8Array | null;
  /** The nanoseconds that a search takes, roughly. */
  searchWork(effort: number): number;
  /** The neighbours of an addition, from the top level down; null: it is not in a graph. */
  linksOf(sequence: number): number[][] | null;
}
