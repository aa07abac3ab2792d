/**
 * The interface of an index structure. A structure depends only on the history of its collection: timing, threads and
 * restarts change none of its bytes. It supplies the candidates for a search.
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

/** The history of a generation (one build of an index): the vectors at its start, then every later change. */
export interface History {
  /**
   * The last sequence number and the vector count when this build of the index began. Sequence numbers after `base` are
   * consecutive.
   */
  readonly base: number;
  readonly baseSize: number;
  /** The latest sequence number. */
  readonly sequence: number;
  /**
   * True once a rebuild of the index has begun. This history then shows only additions that are still live, and its index
   * serves searches until the new one catches up.
   */
  readonly isSuperseded: boolean;
  /**
   * Passes up to `count` changes after `after` to `take`, in order. It stops early after `bytesMax` of records.
   * @throws CorruptionError, DiskError
   */
  read(after: number, count: number, take: (change: Change) => void, bytesMax?: number): void;
}

/** A task's result. For a search: alternating sequence numbers and estimated distances, nearest first. */
export type Numbers = readonly number[];
/** A running task, which yields to pause. */
export type Steps<T = Numbers> = Generator<void, T, void>;
/**
 * One build step. It yields tasks that may run in parallel, and is resumed with their results. An empty list only pauses.
 */
export type Build<Task> = Generator<readonly Task[], void, readonly Numbers[]>;

export interface Structure<Task> {
  readonly arena: Arena;
  /** Searches see all additions up to this sequence number. */
  readonly loaded: number;
  /** The last change built. Built changes fill the words from `arena.start` to `builtEnd`; only a `Build` writes there. */
  readonly built: number;
  readonly builtChanges: number;
  readonly builtEnd: number;
  /** Equal on all replicas that have built the same generation up to the same change. */
  readonly digest: number;
  /** How many changes may wait, not yet built into the index, until more arrive. */
  readonly slack: number;
  readonly levels: number;
  readonly memoryBytes: number;
  /** The part of `memoryBytes` that holds vectors. */
  readonly codeBytes: number;
  /** Makes more changes searchable, for about `STEP_WORK`. Returns false if there were none. Throws like `History.read`. */
  load(): boolean;
  /** Returns the next build step, for `threads` threads and up to sequence number `limit`. Only one may run at a time. */
  build(threads: number, limit: number): Build<Task> | null;
  /** Returns a task that finds up to `effort` candidates for `count` hits. It may run during a `Build`. */
  search(query: Float32Array, effort: number, count: number): Task;
  /**
   * A search that needs no store reads. The task returns up to `count` distinct addresses for `nameAt`, all live as of
   * `loaded`. Returns null if the structure cannot do this now.
   */
  searchPlaces?(query: Float32Array, effort: number, count: number): Task | null;
  nameAt?(place: number): Uint8Array | null;
  /** The nanoseconds that a search takes, roughly. */
  searchWork(effort: number): number;
  /** The neighbours of an addition, from the top level down. Null if it is not in a graph. */
  linksOf(sequence: number): number[][] | null;
}
