/**
 * The requests that the state machine takes, independent of any wire protocol. A `Write` goes through the Raft log; a `Read` runs
 * after a read barrier. This file has only the requests that generic code builds itself. Each kind adds its own to the interfaces
 * `PointWrites` to `OtherWrites` by declaration merging, next to their entries (`src/kinds`).
 *
 * A result is final. The form of answer that a client chose (seconds or milliseconds, the old value or a status) is part of the
 * request, so the results of a transaction need no conversion.
 */

import { utf8 } from '../../codec/bytes.ts';
import type { Position } from './position.ts';

/** Bucket names are 1 to 255 bytes of UTF-8 without NUL, space and control characters. */
export const DEFAULT_BUCKET = 'default';
/** Holds the users. No client can name it, and it is neither listed nor dropped. */
export const SYSTEM_BUCKET = ' system';
/** The key in that bucket with the libraries of functions. */
export const FUNCTIONS_KEY = 'functions';
export const BUCKET_BYTES_MAX = 255;
/** The longest value. It is the same on every replica, whatever limit a node sets for its connections. */
export const VALUE_BYTES_MAX = 16 * 1024 * 1024;
/** Limits the bytes of the values that a transaction's commands rewrite or parse, since later writes wait meanwhile. */
export const TRANSACTION_VALUE_BYTES_MAX = 2 * VALUE_BYTES_MAX;
/** Limits the bytes of the values that one command looks up. A lookup reads the whole value to verify its checksum. */
export const MET_BYTES_MAX = 16 * VALUE_BYTES_MAX;
/** Limits the size of one answer: the bytes of its values, plus `ITEM_BYTES` for each. */
export const ANSWER_BYTES_MAX = 24 * 1024 * 1024;
export const ITEM_BYTES = 16;
/** Each command and watched key of a transaction counts as this many bytes, in addition to its own. */
export const COMMAND_OVERHEAD_BYTES = 128;
/** Times are milliseconds since the Unix epoch, up to this one (in the year 5138). */
export const TIME_MS_MAX = 1e14;

/** How a write changes the expiry of its key. */
export type Expiry = { readonly type: 'never' } | { readonly type: 'keep' } | ExpiryTime;

/** `after` counts from the time of the log entry. */
export type ExpiryTime =
  { readonly type: 'after'; readonly ms: number } | { readonly type: 'at'; readonly ms: number };

/** The precondition of a write. A missing key has revision 0. */
export type Condition =
  | { readonly type: 'always' }
  | { readonly type: 'absent' }
  | { readonly type: 'present' }
  | { readonly type: 'value'; readonly value: Uint8Array }
  | { readonly type: 'revision'; readonly revision: number };

/** A comparison that a transaction begins with. For a missing key every comparison of the value is false, except `!=`. */
export type Guard =
  | ({ readonly type: 'value'; readonly is: '=' | '!='; readonly value: Uint8Array } & OfKey)
  | ({ readonly type: 'revision'; readonly is: '=' | '!=' | '<' | '>'; readonly revision: number } & OfKey)
  /** The key has that revision, and the time is before `untilMs`, at which one of its members expires. */
  | ({ readonly type: 'timed'; readonly revision: number; readonly untilMs: number } & OfKey)
  /**
   * The key is missing, and nothing after index `since` has created it. With `seesDeletions`, nothing has deleted it or emptied its
   * bucket either, though it was missing. Never in the log: see `watch.ts`.
   */
  | ({ readonly type: 'missing'; readonly since: number; readonly seesDeletions?: boolean } & OfKey);

export interface OfKey {
  readonly bucket: string;
  readonly key: Uint8Array;
}

export interface OfKeys {
  readonly bucket: string;
  readonly keys: readonly Uint8Array[];
}

/** The sender of the read can take a long answer in pieces. */
export interface InPieces {
  readonly inPieces?: boolean | undefined;
}

/** The same for a write that answers its key's old value: see `replica/write_answers.ts`. */
export interface WriteInPieces extends InPieces {
  /** The sender has no room for a longer value, so the write refuses one. */
  readonly oldBytesMax?: number | undefined;
}

/** The scan begins only while this transaction has the shard locked, and does not wait for that lock. */
export interface UnderLock {
  readonly lock?: string | undefined;
}

/** Maps each type of atomic write on named keys to the fields of its request. */
export interface PointWrites {
  set: OfKey & { readonly value: Uint8Array };
  /** The result counts the keys that existed. */
  delete: OfKeys;
  'set-if': OfKey &
    WriteInPieces & {
      readonly value: Uint8Array;
      readonly condition: Condition;
      readonly expiry: Expiry;
      /**
       * `status`: OK, or null if the condition failed; `flag`: 1 or 0; `old`: the previous value, replaced or not; `revision`: the
       * revision written, or null.
       */
      readonly answer: 'status' | 'flag' | 'old' | 'revision';
    };
}

/** Cheap reads of named keys. */
export interface PointReads {
  /** The revisions of the keys; 0 for a missing one. */
  revisions: OfKeys;
}

/** Reads that may pass over many keys, and so run in steps. */
export interface KeyScans {
  /** All keys that begin with `prefix` and match the pattern, if there is one. */
  keys: InPieces &
    UnderLock & { readonly bucket: string; readonly prefix: Uint8Array; readonly match?: Uint8Array };
  /**
   * One page of the keys in `[from, to)`; a null `to` means no end. The result is the key to continue at (null after the last
   * page) and the page. That key is the next `from`, or in descending order the next `to`.
   */
  range: UnderLock & {
    readonly bucket: string;
    readonly from: Uint8Array;
    readonly to: Uint8Array | null;
    readonly prefix: Uint8Array;
    readonly limit: number;
    readonly answer: 'keys' | 'entries';
    readonly order: 'ascending' | 'descending';
    /** Keys that do not match this pattern are left out, but count towards the limit. */
    readonly match?: Uint8Array;
    /** The name of a kind. Keys of other kinds are left out, but count towards the limit. */
    readonly kind?: string;
  };
  /** The changes after the revision `since` (null: the latest) to keys that begin with `prefix`. */
  feed: {
    readonly bucket: string;
    readonly since: number | null;
    /** Replaces `since` in a sharded cluster. The node that receives the command resolves it for each shard. */
    readonly position?: Position;
    readonly prefix: Uint8Array;
    readonly limit: number;
    /** Adds the type of each key's value. */
    readonly withTypes?: boolean;
    /** Another feed, of all buckets: see `reads/change_pages.ts`. */
    readonly of?: 'events' | 'keys';
  };
}

/** Reads that may pass over many members of a collection. They run in steps, on a pinned state. */
// biome-ignore lint/suspicious/noEmptyInterface: kinds add to it
export interface CollectionScans {}

/** Writes that may affect many keys. A session can deduplicate them. */
export interface LargeWrites {
  /** Runs `success` if all guards hold, else `failure`. */
  transaction: {
    readonly guards: readonly Guard[];
    readonly success: readonly Point[];
    readonly failure: readonly Point[];
  };
  'drop-bucket': { readonly bucket: string };
  'drop-all': unknown;
}

/** Writes that are never part of another write. */
export interface OtherWrites {
  /** Answers the number of a new session, which expires when unused for `idleMs`. Only the user `owner` can use it. */
  'session-open': { readonly idleMs: number; readonly owner?: string };
  'session-close': { readonly session: number; readonly owner?: string };
  /** Executes `write` at most once: a retry gets the first answer. */
  'session-write': {
    readonly session: number;
    readonly number: number;
    readonly write: OnceWrite;
    readonly owner?: string;
  };
  /** Deletes the keys in `[from, to)` with one range tombstone. A null `to` means the end of the bucket. */
  'delete-range': { readonly bucket: string; readonly from: Uint8Array; readonly to: Uint8Array | null };
  /** Unconditional puts and deletes in any buckets, applied in order and atomically. See `batch.ts`. */
  batch: { readonly edits: Uint8Array };
  /**
   * Advances the state machine's time and sweeps some expired or dropped keys. Leaders propose it. With `pruneFrom` it also
   * prunes the expiry index from there, and answers where to continue.
   */
  tick: {
    readonly pruneFrom?: Uint8Array;
    /** Pruning spares the entries of expired keys. It needs peer revision 21. */
    readonly keepsExpired?: boolean;
    /** Replaces `MachineTime.wallOffsetMs`. */
    readonly wallOffsetMs?: number;
    /** Raises `Jumps.totalMs`. */
    readonly jumpedMs?: number;
    /** Restores some deadlines if any are waiting, and answers which (`expiry/restore_deadlines.ts`). */
    readonly restores?: boolean;
    /** Converts the records that have an old form: see `Follower.migrate`. */
    readonly migrates?: boolean;
    /** Merges some buffered changes of indexes: see `Follower.merge`. */
    readonly merges?: boolean;
    readonly indexedJson?: IndexedJson;
  };
}

/** Whether search indexes take only documents, or also strings that hold JSON: see `kinds/search/write/only_documents.ts`. */
export type IndexedJson = 'documents' | 'strings';

type Union<Fields> = { [Type in keyof Fields]: { readonly type: Type } & Fields[Type] }[keyof Fields];

/** With `visible`, a read sees only the keys that match one of these patterns. */
type Restricted = { readonly visible?: readonly Uint8Array[] };

export type PointWrite = Union<PointWrites>;
export type PointRead = Union<PointReads>;
export type Point = PointWrite | PointRead;
export type KeyScan = Union<KeyScans> & Restricted;
export type CollectionScan = Union<CollectionScans> & Restricted;
export type LongRead = KeyScan | CollectionScan;
export type LargeWrite = Union<LargeWrites>;
export type Transaction = Extract<LargeWrite, { type: 'transaction' }>;
/** A write that a session can deduplicate. */
export type OnceWrite = PointWrite | LargeWrite;
export type Write = OnceWrite | Union<OtherWrites>;

/** The place of a driver's script among its writes: see `kv/transactions/lanes.ts`. */
export interface ScriptLane {
  readonly session: number;
  readonly number: number;
  readonly openIndex: number;
  readonly lane: number;
  /** An earlier attempt may still be on its way. */
  readonly isRepeated: boolean;
}

export interface Script extends OfKeys {
  readonly type: 'script';
  readonly source: Uint8Array;
  readonly args: readonly Uint8Array[];
  readonly mode: 'read' | 'write';
  /** The user's access rules, which the script's commands obey. Without them it may do anything. */
  readonly rules?: readonly string[];
  /** The user who owns its scan cursors. See `script/script_cursors.ts`. */
  readonly user?: string | undefined;
  /** The SCAN cursors found among the script's keys and arguments, each with the key at which its scan continues. */
  readonly cursors?: readonly { readonly cursor: number; readonly key: Uint8Array }[];
  /** Nothing reads this and the next, but they have their places in the encoding. */
  readonly knowsForms?: boolean;
  readonly takesMessages?: boolean;
  /** Only between nodes: the script has that one of its batch's sources. See `shared_sources.ts`. */
  readonly sourceAt?: number;
  readonly once?: ScriptLane;
  /** The client caches, so the result names the keys that were touched: see `touched_keys.ts`. */
  readonly reportsKeys?: boolean;
}

/** A request that a script or a MULTI block may contain. */
export type Step =
  | Point
  | Exclude<KeyScan, { type: 'feed' }>
  | Extract<CollectionScan, OfKey | { type: 'search' | 'series-query' }>
  | Extract<LargeWrite, { type: 'drop-bucket' | 'search-define' }>
  | Script;

/** Requests that only the leader executes, replicating their writes. A `program` is a MULTI block with scripts or scans. */
export type Evaluated =
  | Script
  | {
      readonly type: 'program';
      readonly guards: readonly Guard[];
      readonly steps: readonly Step[];
      readonly once?: ScriptLane;
    };

/**
 * The consistency level of a read:
 * - `linearizable`, the default: a round of messages confirms that the leader still leads;
 * - `lease`: skips that round while the leader holds a lease. It is linearizable if clocks keep to the declared drift bound;
 * - `stale`: reads the local state of any node. It may miss recent writes, within a bound.
 */
export type ReadLevel = { readonly consistency: 'linearizable' | 'lease' } | StaleLevel;

/** A node refuses the read unless it can prove these bounds. */
export interface StaleLevel {
  readonly consistency: 'stale';
  /** The read sees every write that was acknowledged at least this long before it. At least 1. */
  readonly maxAgeMs: number;
  /** The read sees every write up to this revision, however recent. 0 sets no such bound. */
  readonly minRevision: number;
  /** The same bound in a sharded cluster. */
  readonly minPosition?: Position;
  /** `with-revision` puts the revision that the read saw before the answer. */
  readonly answer: 'plain' | 'with-revision';
}

export const DEFAULT_MAX_AGE_MS = 10_000;

/** A read without `readLevel` is linearizable. */
export type Read = (PointRead | LongRead) & { readonly readLevel?: ReadLevel };

/** Requests to the leader about the group. A change of members is a log entry, so its outcome can be unknown, as a write's can. */
export type Administration =
  /** Ends the script that the leader is running. Answers whether there was one. */
  | { readonly type: 'script-kill' }
  /** The results of the sender's batches with these numbers: see `replica/recent_results.ts`. Any replica answers it. */
  | { readonly type: 'recall'; readonly sender: number; readonly numbers: readonly number[] }
  /** A coordinator's next action in a shard that it has locked: see `kv/evaluation/locked_shard.ts`. */
  | {
      readonly type: 'txn-run';
      readonly txn: string;
      /** The number of its earlier actions there. */
      readonly sequence: number;
      readonly action: 'call' | 'undo' | 'keep' | 'discard' | 'lane';
      readonly step?: Step;
      readonly once?: ScriptLane;
    }
  | { readonly type: 'member-list' }
  /** A shard's members have the ids that the first group gave them. */
  | { readonly type: 'member-add'; readonly address: string; readonly identity: number; readonly id?: number }
  /** With `votersMin`, the leader refuses to leave fewer voters. */
  | { readonly type: 'member-remove'; readonly id: number; readonly votersMin?: number }
  | { readonly type: 'member-promote'; readonly id: number }
  | { readonly type: 'member-transfer'; readonly id: number };

export type Request = Write | Read | Administration | Evaluated;

/** A lookup, because filtering the union at each use makes the type check several times slower. */
type RequestsByType = { [Some in Request as Some['type']]: Some };

export type RequestOf<Type extends Request['type']> = RequestsByType[Type];

export function isMembershipChange({ type }: Administration): boolean {
  return type === 'member-add' || type === 'member-remove' || type === 'member-promote';
}

export function isEvaluated(request: Request): request is Evaluated {
  return request.type === 'script' || request.type === 'program';
}

/** The total bytes of the strings and byte strings in a request, or in a part of one. */
export function bytesOfFields(part: unknown): number {
  // Short strings are names. Skip encoding them: `COMMAND_OVERHEAD_BYTES` covers any undercount.
  if (typeof part === 'string') return part.length <= 16 ? part.length : utf8(part).length;
  if (typeof part !== 'object' || part === null) return 0;
  return ArrayBuffer.isView(part) ? (part as Uint8Array).length : bytesOfParts(part);
}

function bytesOfParts(parts: object): number {
  let bytes = 0;
  if (Array.isArray(parts))
    for (let at = 0; at < parts.length; at++) bytes += ITEM_BYTES + bytesOfFields(parts[at]);
  // No list of the values is made: a transaction may have 100,000 parts.
  else for (const name in parts) bytes += bytesOfFields((parts as Record<string, unknown>)[name]);
  return bytes;
}

export function sameReadLevel(a: ReadLevel | undefined, b: ReadLevel | undefined): boolean {
  if (a === b) return true;
  if (a?.consistency === 'stale' && b?.consistency === 'stale') {
    return (
      a.maxAgeMs === b.maxAgeMs &&
      a.minRevision === b.minRevision &&
      a.minPosition === b.minPosition &&
      a.answer === b.answer
    );
  }
  return (a?.consistency ?? 'linearizable') === (b?.consistency ?? 'linearizable');
}
