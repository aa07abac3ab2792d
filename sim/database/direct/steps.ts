/**
 * A direct run is a setup and a list of steps. No step depends on another, so any sub-list is a run too: the model says anew what
 * each request must answer.
 */
import type { VectorTuning } from '../../../src/kinds/vector_set/indexes.ts';
import type { JournalLimits } from '../../../src/kv/changes/journal.ts';
import type { StoreOptions } from '../../../src/lsm/store.ts';
import { describeRequest, type Request } from '../model/request.ts';

export interface Setup {
  /** Decides how long syncs take, and what a power loss leaves. */
  readonly seed: string;
  /** The one before the step `upgrade`. */
  readonly peerRevision: number;
  readonly tinySizes: readonly string[];
  readonly store: Partial<StoreOptions>;
  readonly journal: JournalLimits;
  readonly digestWindowEntries: number;
  readonly vectors: VectorTuning;
  readonly sendsEvents: boolean;
  /** The second replica derives the change stream. */
  readonly derivesChanges: boolean;
}

/** How a request is sent and executed. None of it may change the answer. */
export interface Manner {
  readonly isResp3?: true;
  /** Seeds another order and letter case of the options. */
  readonly rewording?: number;
  /** Seeds what the request picks at random. */
  readonly seed?: number;
  /** Its work pauses at every so many chances. */
  readonly pausesEvery?: number;
  /** It stays at its first pause during so many further steps, unless one of them must wait for it. */
  readonly staysOpen?: number | undefined;
  /** A read of the store fails after so many have succeeded. An entry is then rolled back, and applied again. */
  readonly failsAfter?: number;
  /** Its entry is rolled back after so many pauses, and applied again. */
  readonly abandonsAfter?: number;
  /** Its entry is decoded and executed, as a follower does. A leader uses the request, or the records of a script's run. */
  readonly isDecoded?: true;
  readonly isOnThread?: true;
  /** A command of several keys is divided as if each slot were a shard. */
  readonly isDivided?: true;
  /** In a session, its number skips so many. */
  readonly skips?: number;
}

export type Step =
  | ({ readonly is: 'request'; readonly request: Request } & Manner)
  /** Sends a write of the latest session again. 0 is its last. */
  | { readonly is: 'repeat'; readonly back: number }
  | { readonly is: 'wait'; readonly ms: number }
  /** The next entries come from a leader whose clock is so far ahead. */
  | { readonly is: 'new leader'; readonly aheadMs: number }
  /** Flushes, merges and the builds of vector indexes advance only by so many events, and while a request waits. */
  | { readonly is: 'pass'; readonly events: number }
  | { readonly is: 'feed'; readonly limit: number }
  | { readonly is: 'scan all'; readonly count: number }
  | { readonly is: 'copy'; readonly by: Route }
  /** Takes a value of odd words, which the seed draws, to another database. */
  | { readonly is: 'import'; readonly by: Route; readonly seed: number }
  /** Reads an aggregation through a cursor, with so many rows in a page. */
  | { readonly is: 'cursor'; readonly request: Request; readonly rows: number; readonly holdsRows: boolean }
  | { readonly is: PlainStep };

/** How keys get into another database. A number chooses among the encodings of Redis, in which the model writes them. */
export type Route = 'DUMP' | 'EXPORT' | number;

/** A route's number is below this. */
export const ENCODINGS = 40;

export type PlainStep =
  | 'new session'
  /** All members have this release from now on. */
  | 'upgrade'
  | 'tick'
  | 'merge indexes'
  | 'prune'
  | 'flush'
  | 'merge tables'
  | 'evict'
  | 'kill'
  | 'power loss'
  /** Reads the keys whole that writes have named since the last such step. */
  | 'read back'
  | 'read all'
  /** A read across shards must notice each change since the last such step. */
  | 'checked read'
  /** Ticks until nothing is left to sweep, and checks that the store holds no record too many. */
  | 'sweep';

export interface Run {
  readonly setup: Setup;
  readonly steps: readonly Step[];
}

export function describeStep(step: Step): string {
  const { is, request, ...fields } = { request: null, ...step };
  const details = Object.keys(fields).length === 0 ? '' : ` ${JSON.stringify(fields)}`;
  return `${request === null ? is : describeRequest(request)}${details}`;
}
