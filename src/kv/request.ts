/**
 * What a client may ask of the state machine, and what it answers: the words that sessions, routers and nodes
 * exchange, free of any dialect. `Write`s travel through the Raft log, `Read`s run behind a read barrier.
 *
 * A result is final: whatever a client chose about the form of its answer (seconds or milliseconds, the old value or a
 * status) is part of the request, so that the results of a transaction need no second look.
 */

import { utf8 } from '../codec/bytes.ts';
import type {
  IndexScan,
  IndexWrite,
  SetScan,
  VectorRead,
  VectorWrite,
} from '../kinds/vector_set/requests.ts';

/** Bucket names are 1 to 255 bytes of UTF-8 without NUL, space and control characters. */
export const DEFAULT_BUCKET = 'default';
/** Holds the users. No client can name it, and it is neither listed nor dropped. */
export const SYSTEM_BUCKET = ' system';
export const BUCKET_BYTES_MAX = 255;
/** What a value may grow to; the same on every replica, whatever a node accepts on its connections. */
export const VALUE_BYTES_MAX = 16 * 1024 * 1024;
/**
 * Bytes of the values that the commands of one transaction change or look into as a whole, each time that they do. Later
 * writes wait meanwhile.
 */
export const TRANSACTION_VALUE_BYTES_MAX = 2 * VALUE_BYTES_MAX;
/**
 * Bytes of the values that one command may meet, whatever it asks of them: each is read through, since its checksum is
 * checked.
 */
export const MET_BYTES_MAX = 16 * VALUE_BYTES_MAX;
/** Bytes of one answer: of its values, and so many more for each. */
export const ANSWER_BYTES_MAX = 24 * 1024 * 1024;
export const ITEM_BYTES = 16;
/** Counted for each command and watched key of a transaction, beside its bytes. */
export const COMMAND_OVERHEAD_BYTES = 128;
/** Points in time are milliseconds since the Unix epoch, below this (in the year 5138). */
export const TIME_MS_MAX = 1e14;

/** What a write does about the time at which its key expires. */
export type Expiry =
  | { readonly type: 'never' }
  /** As it was. */
  | { readonly type: 'keep' }
  | ExpiryTime;

export type ExpiryTime =
  /** From the time of the log entry on. */
  { readonly type: 'after'; readonly ms: number } | { readonly type: 'at'; readonly ms: number };

/** What must hold for a write to happen. A key without a value has revision 0. */
export type Condition =
  | { readonly type: 'always' }
  | { readonly type: 'absent' }
  | { readonly type: 'present' }
  | { readonly type: 'value'; readonly value: Uint8Array }
  | { readonly type: 'revision'; readonly revision: number };

/** A comparison that a transaction begins with. A missing key has no value: every comparison of it is false but `!=`. */
export type Guard =
  | ({ readonly type: 'value'; readonly is: '=' | '!='; readonly value: Uint8Array } & OfKey)
  | ({
      readonly type: 'revision';
      readonly is: '=' | '!=' | '<' | '>';
      readonly revision: number;
    } & OfKey);

export interface OfKey {
  readonly bucket: string;
  readonly key: Uint8Array;
}

export interface OfKeys {
  readonly bucket: string;
  readonly keys: readonly Uint8Array[];
}

/** Writes of named keys, each of which does all or nothing. */
export type PointWrite =
  | VectorWrite
  | ({ readonly type: 'set'; readonly value: Uint8Array } & OfKey)
  /** Deletes keys; the result counts those that were there. */
  | ({ readonly type: 'delete' } & OfKeys)
  | ({
      readonly type: 'set-if';
      readonly value: Uint8Array;
      readonly condition: Condition;
      readonly expiry: Expiry;
      /**
       * `status`: OK, or no value when the condition did not hold; `flag`: 1 or 0; `old`: the value before, whether or not
       * it was replaced; `revision`: the revision written, or no value.
       */
      readonly answer: 'status' | 'flag' | 'old' | 'revision';
    } & OfKey)
  | ({ readonly type: 'get-delete' } & OfKey)
  /** Reads a value and changes only when it expires. */
  | ({ readonly type: 'get-expire'; readonly expiry: Expiry } & OfKey)
  /** Adds to a decimal integer of 64 bits, signed. A missing key counts as 0. */
  | ({ readonly type: 'add'; readonly by: bigint } & OfKey)
  | ({ readonly type: 'append'; readonly value: Uint8Array } & OfKey)
  /** `keys[i]` gets `values[i]`. */
  | ({
      readonly type: 'set-many';
      readonly values: readonly Uint8Array[];
      readonly condition: 'always' | 'all-absent';
    } & OfKeys)
  | ({
      readonly type: 'expire';
      readonly expiry: ExpiryTime;
      readonly when: 'always' | 'never-expires' | 'expires' | 'later' | 'sooner' | 'expires-and-sooner';
    } & OfKey)
  | ({ readonly type: 'persist' } & OfKey)
  /** Overwrites from `offset` on; a gap is filled with zeros. */
  | ({ readonly type: 'set-range'; readonly offset: number; readonly value: Uint8Array } & OfKey)
  /** See `decimal.ts`. */
  | ({ readonly type: 'add-decimal'; readonly by: Uint8Array } & OfKey)
  /** The key `to` gets value and expiry. */
  | ({ readonly type: 'rename'; readonly to: Uint8Array; readonly target: 'any' | 'absent' } & OfKey)
  | ({
      readonly type: 'copy';
      readonly toBucket: string;
      readonly to: Uint8Array;
      readonly target: 'any' | 'absent';
    } & OfKey)
  | ({ readonly type: 'json-set'; readonly path: string; readonly json: string } & OfKey)
  | ({ readonly type: 'json-delete'; readonly path: string } & OfKey)
  /** `by` is a JSON number. */
  | ({ readonly type: 'json-add'; readonly path: string; readonly by: string } & OfKey);

/** Reads of named keys: cheap, and answered at once. */
export type PointRead =
  | VectorRead
  | ({ readonly type: 'get' } & OfKey)
  | ({ readonly type: 'json-get'; readonly path: string } & OfKey)
  /** Counts the given keys that exist; one named twice counts twice, as in Redis. */
  | ({ readonly type: 'exists' } & OfKeys)
  | ({ readonly type: 'get-many' } & OfKeys)
  /** Revision and value; nothing when there is no such key. */
  | ({ readonly type: 'get-revision' } & OfKey)
  /** The revisions of keys, 0 for a missing one. */
  | ({ readonly type: 'revisions' } & OfKeys)
  | ({ readonly type: 'length' } & OfKey)
  /** Both ends are included; negative ones count from the end of the value. */
  | ({ readonly type: 'get-range'; readonly start: number; readonly end: number } & OfKey)
  /** The encoding that Redis would choose, or the bytes of key and value; no value when there is no such key. */
  | ({ readonly type: 'describe'; readonly aspect: 'encoding' | 'bytes' } & OfKey)
  /** The answer of TYPE: `string`, `vectorset` or `none`. */
  | ({ readonly type: 'kind' } & OfKey)
  /** When a key expires; -1: never, -2: there is no such key. */
  | ({ readonly type: 'expiry'; readonly from: 'now' | 'epoch'; readonly unit: 's' | 'ms' } & OfKey);

/** Reads that may pass over many keys: done in steps. With `visible` they see only keys that match one of these patterns. */
export type LongRead = UnrestrictedLongRead & { readonly visible?: readonly Uint8Array[] };

export type VectorScan = SetScan | IndexScan;

type UnrestrictedLongRead =
  | VectorScan
  /** `buckets`: only those that match one of these patterns. */
  | { readonly type: 'list-buckets'; readonly buckets?: readonly Uint8Array[] }
  /** For each bucket a list: its name, its keys, and how many of them expire. */
  | { readonly type: 'census' }
  | { readonly type: 'random-key'; readonly bucket: string; readonly seed: number }
  /** Counts the keys of a bucket. */
  | { readonly type: 'count'; readonly bucket: string }
  /** All keys that begin with `prefix`, and match the pattern if there is one. */
  | {
      readonly type: 'keys';
      readonly bucket: string;
      readonly prefix: Uint8Array;
      readonly match?: Uint8Array;
    }
  /**
   * A page of keys or entries that are not below `from`, and below `to` (null: no end), in order: the key to go on at
   * (null: that was all), and the page. That key is the next `from`; of a descending page, which begins at the end, it is
   * the next `to`.
   */
  | {
      readonly type: 'range';
      readonly bucket: string;
      readonly from: Uint8Array;
      readonly to: Uint8Array | null;
      readonly prefix: Uint8Array;
      readonly limit: number;
      readonly answer: 'keys' | 'entries';
      readonly order: 'ascending' | 'descending';
      /** Keys that do not match this pattern are left out, but count towards the limit. */
      readonly match?: Uint8Array;
      /** So are keys of another kind. */
      readonly kind?: 'string' | 'vectorset';
    }
  /** What has changed behind the revision `since` (null: the last one) among the keys that begin with `prefix`. */
  | {
      readonly type: 'feed';
      readonly bucket: string;
      readonly since: number | null;
      readonly prefix: Uint8Array;
      readonly limit: number;
    };

export type Point = PointWrite | PointRead;

export interface Transaction {
  readonly type: 'transaction';
  readonly guards: readonly Guard[];
  /** Done when all guards hold; else `failure` is. */
  readonly success: readonly Point[];
  readonly failure: readonly Point[];
}

/** What a session may ask to have done once. */
export type OnceWrite = PointWrite | Transaction | DropBucket | IndexWrite | { readonly type: 'drop-all' };

interface DropBucket {
  readonly type: 'drop-bucket';
  readonly bucket: string;
}

export interface Script extends OfKeys {
  readonly type: 'script';
  readonly source: Uint8Array;
  readonly args: readonly Uint8Array[];
  readonly mode: 'read' | 'write';
  /** The rules of the user, which the script's commands obey; left out: it may do anything. */
  readonly rules?: readonly string[];
  /** The user who owns its scan cursors. Nodes before peer revision 6 leave it out: see `script/script_cursors.ts`. */
  readonly user?: string;
  /** The remembered cursors that its words name. */
  readonly cursors?: readonly { readonly cursor: number; readonly key: Uint8Array }[];
}

export type Step = Point | Exclude<LongRead, { type: 'feed' } | IndexScan> | DropBucket | Script;

/** The leader runs these and replicates their effects: see `evaluation.ts`. A `program` answers as a transaction does. */
export type Evaluated =
  | Script
  | { readonly type: 'program'; readonly guards: readonly Guard[]; readonly steps: readonly Step[] };

export type Write =
  | OnceWrite
  /** Answers the number of a new session, which is gone when it has not been used for `idleMs`. Only its `owner`, a user, can use it. */
  | { readonly type: 'session-open'; readonly idleMs: number; readonly owner?: string }
  | { readonly type: 'session-close'; readonly session: number; readonly owner?: string }
  /** Carried out once, however often it comes: a repetition gets the answer of the first. */
  | {
      readonly type: 'session-write';
      readonly session: number;
      readonly number: number;
      readonly write: OnceWrite;
      readonly owner?: string;
    }
  /**
   * Deletes the keys that are not below `from`, and below `to` (null: no end): all or none, and whatever their number by one
   * record.
   */
  | {
      readonly type: 'delete-range';
      readonly bucket: string;
      readonly from: Uint8Array;
      readonly to: Uint8Array | null;
    }
  /** Puts and deletes keys of any buckets, in order, whatever is there: all or none. `edits`: see `batch.ts`. */
  | { readonly type: 'batch'; readonly edits: Uint8Array }
  /** A batch with writes of vector sets, which come first. */
  | { readonly type: 'vector-batch'; readonly writes: readonly Point[]; readonly edits: Uint8Array }
  /**
   * Moves the time of the state machine on and sweeps some of what has expired or was dropped. Leaders ask for it. In an
   * erasing entry it also prunes the expiry index from `pruneFrom` on, and answers where to continue.
   */
  | { readonly type: 'tick'; readonly pruneFrom?: Uint8Array };

/**
 * What a read may rest on:
 * - `linearizable`, the default: a round of messages confirms that the leader still leads;
 * - `lease`: the same promise, without the round while the leader holds a lease; as good as the declared bound on how
 *   much clocks drift;
 * - `stale`: what the node that was asked has applied. It may miss the latest writes, but none that is older than a bound.
 */
export type ReadTerms = { readonly consistency: 'linearizable' | 'lease' } | StaleTerms;

/** A node that cannot prove that it keeps to these refuses the read. */
export interface StaleTerms {
  readonly consistency: 'stale';
  /** Everything that was acknowledged so long before the read was asked for is in its answer; from 1. */
  readonly maxAgeMs: number;
  /** What was written up to this revision is in the answer, however new it is; 0: nothing in particular. */
  readonly minRevision: number;
  /** Whether the answer is preceded by the revision that it was read at: all that was written up to there is in it. */
  readonly answer: 'plain' | 'with-revision';
}

export const DEFAULT_MAX_AGE_MS = 10_000;

/** Without terms it is linearizable. */
export type Read = (PointRead | LongRead) & { readonly terms?: ReadTerms };

/**
 * Asked of whoever leads the group, about the group itself. A change is decided when it is committed, and as final, and as
 * uncertain, as a write.
 */
export type Administration =
  | { readonly type: 'member-list' }
  | { readonly type: 'member-add'; readonly address: string; readonly identity: number }
  | { readonly type: 'member-remove'; readonly id: number }
  | { readonly type: 'member-promote'; readonly id: number }
  | { readonly type: 'member-transfer'; readonly id: number };

export type Request = Write | Read | Administration | Evaluated;

interface Traits {
  readonly is:
    | 'point-read'
    | 'long-read'
    | 'vector-scan'
    | 'point-write'
    /** Of many keys; a session may ask for it once. */
    | 'large-write'
    | 'other-write'
    | 'evaluated'
    | 'administration';
  /** Nodes before this peer revision do not know it. */
  readonly revision?: 4 | 5;
  /** The answer may be as long as a value, or longer, and there may be many in one. */
  readonly answersValues?: true;
}

/** What there is to know of each request, whoever asks it. */
const REQUESTS: Readonly<Record<Request['type'], Traits>> = {
  get: { is: 'point-read', answersValues: true },
  'json-get': { is: 'point-read', answersValues: true },
  'get-many': { is: 'point-read', answersValues: true },
  'get-revision': { is: 'point-read', answersValues: true },
  exists: { is: 'point-read' },
  revisions: { is: 'point-read' },
  length: { is: 'point-read' },
  kind: { is: 'point-read' },
  expiry: { is: 'point-read' },
  'get-range': { is: 'point-read', answersValues: true, revision: 4 },
  describe: { is: 'point-read', revision: 4 },
  census: { is: 'long-read' },
  'random-key': { is: 'long-read', revision: 4 },
  'list-buckets': { is: 'long-read' },
  count: { is: 'long-read' },
  keys: { is: 'long-read' },
  range: { is: 'long-read' },
  feed: { is: 'long-read' },
  set: { is: 'point-write' },
  delete: { is: 'point-write' },
  'set-if': { is: 'point-write' },
  'set-many': { is: 'point-write' },
  'get-delete': { is: 'point-write', answersValues: true },
  'get-expire': { is: 'point-write', answersValues: true },
  add: { is: 'point-write' },
  append: { is: 'point-write' },
  expire: { is: 'point-write' },
  persist: { is: 'point-write' },
  'json-set': { is: 'point-write' },
  'json-delete': { is: 'point-write' },
  'json-add': { is: 'point-write' },
  'set-range': { is: 'point-write', revision: 4 },
  'add-decimal': { is: 'point-write', revision: 4 },
  rename: { is: 'point-write', revision: 4 },
  copy: { is: 'point-write', revision: 4 },
  script: { is: 'evaluated', answersValues: true, revision: 4 },
  program: { is: 'evaluated', answersValues: true, revision: 4 },
  'drop-all': { is: 'large-write', revision: 4 },
  transaction: { is: 'large-write', answersValues: true },
  'drop-bucket': { is: 'large-write' },
  'session-open': { is: 'other-write' },
  'session-close': { is: 'other-write' },
  'session-write': { is: 'other-write' },
  'delete-range': { is: 'other-write' },
  batch: { is: 'other-write' },
  tick: { is: 'other-write' },
  'vector-add': { is: 'point-write', revision: 5 },
  'vector-remove': { is: 'point-write', revision: 5 },
  'vector-set-attributes': { is: 'point-write', revision: 5 },
  'vector-set': { is: 'point-read', revision: 5 },
  'vector-element': { is: 'point-read', revision: 5, answersValues: true },
  'vector-search': { is: 'vector-scan', revision: 5, answersValues: true },
  'vector-info': { is: 'vector-scan', revision: 5 },
  'vector-links': { is: 'vector-scan', revision: 5, answersValues: true },
  'vector-random': { is: 'vector-scan', revision: 5, answersValues: true },
  'vector-range': { is: 'vector-scan', revision: 5, answersValues: true },
  'index-search': { is: 'vector-scan', revision: 5, answersValues: true },
  'index-info': { is: 'vector-scan', revision: 5, answersValues: true },
  'index-list': { is: 'vector-scan', revision: 5 },
  'index-create': { is: 'large-write', revision: 5 },
  'index-drop': { is: 'large-write', revision: 5 },
  'vector-batch': { is: 'other-write', revision: 5 },
  'member-list': { is: 'administration' },
  'member-add': { is: 'administration' },
  'member-remove': { is: 'administration' },
  'member-promote': { is: 'administration' },
  'member-transfer': { is: 'administration' },
};

/** Of each request several of these are asked on its way: a set answers sooner than the table. */
function typesThat(has: (traits: Traits) => boolean): ReadonlySet<string> {
  return new Set(Object.entries<Traits>(REQUESTS).flatMap(([type, traits]) => (has(traits) ? [type] : [])));
}

const ALL = typesThat(() => true);
const READS = typesThat(({ is }) => is === 'point-read' || is === 'long-read' || is === 'vector-scan');
const LONG_READS = typesThat(({ is }) => is === 'long-read' || is === 'vector-scan');
const POINTS = typesThat(({ is }) => is === 'point-read' || is === 'point-write');
const ONCE_WRITES = typesThat(({ is }) => is === 'point-write' || is === 'large-write');
const ADMINISTRATION = typesThat(({ is }) => is === 'administration');
const ANSWERING_VALUES = typesThat(({ answersValues }) => answersValues === true);

export function isRequestType(type: string): type is Request['type'] {
  return ALL.has(type);
}

/** Whether it may change something: if its answer is lost, its outcome is not known. */
export function isWrite(request: Request): request is Write | Administration | Evaluated {
  return !READS.has(request.type);
}

export function isAdministration(request: Request): request is Administration {
  return ADMINISTRATION.has(request.type);
}

export function isMembershipChange({ type }: Administration): boolean {
  return type !== 'member-list' && type !== 'member-transfer';
}

export function isLongRead(request: Request): request is LongRead {
  return LONG_READS.has(request.type);
}

export function isVectorScan(request: Request): request is VectorScan {
  return REQUESTS[request.type].is === 'vector-scan';
}

export function isPoint(request: Request): request is Point {
  return POINTS.has(request.type);
}

export function isPointWrite(request: Request): request is PointWrite {
  return REQUESTS[request.type].is === 'point-write';
}

export function isOnceWrite(request: Request): request is OnceWrite {
  return ONCE_WRITES.has(request.type);
}

/** Whether the answer may be as long as a value, or longer. */
export function answersValues(request: Request): boolean {
  if (request.type === 'session-write') return answersValues(request.write);
  if (request.type === 'set-if') return request.answer === 'old';
  return ANSWERING_VALUES.has(request.type);
}

export function isEvaluated(request: Request): request is Evaluated {
  return request.type === 'script' || request.type === 'program';
}

export function isStep(request: Request): request is Step {
  // An index follows the keys when an entry ends, so it would miss the earlier steps.
  if (isVectorScan(request)) return 'key' in request;
  if (isLongRead(request)) return request.type !== 'feed';
  return isPoint(request) || request.type === 'script' || request.type === 'drop-bucket';
}

/** A node of an earlier peer revision than this would refuse the request, or miss a part of its meaning. */
export function revisionNeeded(request: Request): number {
  const hasLaterField = ['visible', 'buckets', 'match', 'owner'].some((field) => field in request);
  const own = REQUESTS[request.type].revision ?? (hasLaterField ? 4 : 0);
  const withAll = (parts: readonly Request[]): number =>
    parts.reduce((most, part) => Math.max(most, revisionNeeded(part)), own);
  switch (request.type) {
    case 'transaction':
      return withAll([...request.success, ...request.failure]);
    case 'program':
      return withAll(request.steps);
    case 'session-write':
      return withAll([request.write]);
    // An earlier node ignores `kind`, and holds only strings.
    case 'range':
      return request.kind === 'vectorset' ? 5 : own;
    case 'expire':
      return request.when === 'expires-and-sooner' ? 4 : 0;
    case 'set-if':
      return request.bucket === SYSTEM_BUCKET ? 4 : 0;
    default:
      return own;
  }
}

/** All keys that a request names. */
export function keysOf(point: Point | Script): OfKey[] {
  const { bucket } = point;
  if ('keys' in point) return point.keys.map((key) => ({ bucket, key }));
  if (!('to' in point)) return [point];
  return [point, { bucket: point.type === 'copy' ? point.toBucket : bucket, key: point.to }];
}

/** Bytes of the byte strings and texts in a request, or in a part of one. */
export function bytesOfFields(part: unknown): number {
  if (part instanceof Uint8Array) return part.length;
  // Short texts are names, for which the overhead of a command has room.
  if (typeof part === 'string') return part.length <= 16 ? part.length : utf8(part).length;
  if (typeof part !== 'object' || part === null) return 0;
  let bytes = 0;
  if (Array.isArray(part)) for (const item of part) bytes += ITEM_BYTES + bytesOfFields(item);
  // No list of the values is made: a transaction may have 100,000 parts.
  else for (const name in part) bytes += bytesOfFields((part as Record<string, unknown>)[name]);
  return bytes;
}

export function sameTerms(a: ReadTerms | undefined, b: ReadTerms | undefined): boolean {
  if (a === b) return true;
  if (a?.consistency === 'stale' && b?.consistency === 'stale') {
    return a.maxAgeMs === b.maxAgeMs && a.minRevision === b.minRevision && a.answer === b.answer;
  }
  return (a?.consistency ?? 'linearizable') === (b?.consistency ?? 'linearizable');
}
