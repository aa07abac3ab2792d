/**
 * An operation is all that generic code knows about one type of request: its fields in the log and between nodes, its traits, and
 * how to execute it. Operations are defined next to their commands, and `kinds/index.ts` installs them when it is loaded. The
 * table is one for the process, as the log format is.
 */

import { assert } from '../../base/assert.ts';
import { maybe } from '../../base/rare.ts';
import type { Journal } from '../changes/journal.ts';
import { eventRecorderOf, runWithEvents } from '../changes/key_events.ts';
import { type Recorder, recorderOf } from '../changes/recorder.ts';
import type { KeyRange, KeyValueStore } from '../records/key_value_store.ts';
import type { LiveKeys, MachineState } from '../records/live_keys.ts';
import { wrongTypeResult } from '../records/live_keys.ts';
import type { Holder } from '../records/read_memory.ts';
import type { Reading, SteppedRead, Steps } from '../records/reading.ts';
import type { RecordCounts } from '../records/record_counts.ts';
import type { Upkeep } from '../records/upkeep.ts';
import type { Division, Grouping } from '../requests/division.ts';
import type { FieldCodecs, FieldList } from '../requests/field_codecs.ts';
import { fieldList } from '../requests/field_codecs.ts';
import type {
  Administration,
  CollectionScan,
  Evaluated,
  KeyScan,
  LargeWrite,
  LongRead,
  OfKey,
  OnceWrite,
  Point,
  PointRead,
  PointWrite,
  Request,
  RequestOf,
  Script,
  Step,
  Write,
} from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import type { ResultOrWork } from '../slices.ts';
import { isWork } from '../slices.ts';
import { cancel, type Work } from '../work.ts';

/** The parts of the state machine that a write of many keys works with. */
export interface ApplyContext {
  readonly keys: LiveKeys;
  readonly store: Upkeep;
  readonly journal: Journal;
  /** False if nobody reads the result. The write must have the same effect then. */
  readonly isResultWanted: boolean;
  /** Makes all feeds start over, after a change whose keys the journal cannot list. */
  restartJournal(): void;
}

/** The state that a scan of keys reads. */
export interface ScanContext {
  readonly store: KeyValueStore;
  readonly state: MachineState;
  /** A draft has none. */
  readonly counts?: RecordCounts | null;
}

/** What a search reads in one state of a shard. */
export interface ScanSources {
  /** The store keys on which its result depends, besides the definitions of indexes. */
  readonly ranges: readonly Required<KeyRange>[];
  /** Any recent state of these keys will do, once no transaction is about to write one. */
  readonly needsNoInstant?: true;
  /** Whether the derived indexes still serve that state. They wait for the search until `release`. */
  isIntact(): boolean;
  release(): void;
}

/** How a request is executed. A point request must do all checks before it writes, so that an error changes nothing. */
export type Execution<R> = R extends PointRead
  ? { readonly is: 'point-read'; run(keys: LiveKeys, read: R): ResultOrWork }
  : R extends PointWrite
    ? { readonly is: 'point-write'; run(keys: LiveKeys, write: R): ResultOrWork }
    : R extends Write
      ? {
          readonly is: R extends LargeWrite ? 'large-write' : 'other-write';
          apply(applying: ApplyContext, write: R): ResultOrWork;
        }
      : R extends CollectionScan
        ? { readonly is: 'collection-scan'; scan(reading: Reading, read: R): Steps<Result> }
        : R extends Exclude<KeyScan, { type: 'feed' }>
          ? { readonly is: 'key-scan'; start(scanning: ScanContext, read: R): SteppedRead }
          : {
              readonly is: R extends KeyScan
                ? 'key-scan'
                : R extends Evaluated
                  ? 'evaluated'
                  : 'administration';
            };

/** The result of a scan of all shards, or another scan that they must answer first. */
export type Combined =
  | Result
  | {
      readonly again: LongRead;
      /** Takes their answers to it in place of the operation's own, and so keeps what it has made of the earlier ones. */
      readonly combine?: Combine;
    };

export type Combine = (read: LongRead, results: readonly Result[], holder: Holder) => Work<Combined>;

export interface Anchor {
  readonly read: PointRead;
  bind(result: Result): Point;
}

export interface Traits<R> {
  /** Its name in the log and between nodes, if that is not its type. A tag keeps its meaning for ever. */
  readonly tag?: string;
  /** The first peer revision that understands the request, if the last release does not. */
  readonly peerRevision?: number | ((request: R) => number);
  /** The answer may be as long as a value, or longer. */
  readonly answersValues?: boolean | ((request: R) => boolean);
  /** The keys that the request names, if they are not just its `key` or `keys`. */
  readonly keys?: (request: R) => OfKey[];
  /** The write only reads its first key, so that key needs no write permission. */
  readonly onlyReadsFirstKey?: boolean;
  /** The write only reads the keys after its first. */
  readonly onlyWritesFirstKey?: boolean;
  /**
   * For a blocking read whose request means something else at each attempt, such as "after the stream's last id": a read to make
   * once, and the request that its result fixes. Null if this request needs none.
   */
  readonly anchor?: (request: R) => Anchor | null;
  /** The answer reveals nothing about stored data, so the write needs no read permission. */
  readonly isBlind?: (request: R) => boolean;
  /** The point write removes data or leads to its removal, so it may use the reserve of a full disk. */
  readonly freesSpace?: boolean;
  /** The answer counts keys that a user may not see, so the read needs permission for all keys. */
  readonly countsAllKeys?: boolean;
  /** The point request reads keys that it does not name, so it needs permission to read all keys. */
  readonly readsUnnamedKeys?: (request: R) => boolean;
  /** The point request may read or write keys that it does not name, through `transactions/reach.ts`. */
  readonly mayReach?: (request: R) => boolean;
  /** Bytes of the value that the request rewrites or parses as a whole: see `TRANSACTION_VALUE_BYTES_MAX`. */
  readonly wholeValueBytes?: (keys: LiveKeys, request: R) => number;
  /** The read parses the value, which costs much more than copying it. */
  readonly parsesValue?: boolean;
  /** In a script the scan must not pause, because it uses working memory that all such scans share. */
  readonly cannotPause?: boolean | ((request: R) => boolean);
  /** It reads or defines an index, and may be a step. The indexes must first learn of the earlier steps' writes. */
  readonly usesIndexes?: boolean;
  /** For such a write: the steps that take its place, in that state. @throws Refused */
  readonly asSteps?: (store: Upkeep, write: R) => Work<Exclude<Step, Script>[]>;
  /** The error that a script gets for the request, if that is not the usual one. */
  readonly scriptRefusal?: string;
  /**
   * Executes the read when it may answer in pieces. Its request has the field `IN_PIECES`: see `long_answer.ts`. For a write it reads
   * the old value, from the state before the write.
   */
  readonly list?: (keys: LiveKeys, read: R) => Work<Result>;
  /** Required of a point request whose keys may lie in several shards. */
  readonly divide?: (request: R, group: Grouping) => Division;
  /** Parts that a round executes one by one, each with its follow-ups, if the write answers `leaves-shard` even apart. */
  readonly divideInOrder?: (request: R) => Division;
  /** Required of a scan without a key: combines the results of two sets of shards. */
  readonly merge?: (request: R, one: Result, other: Result) => Result;
  /** Takes the place of `merge`, `narrow` and `finish` where the work is long, or needs the results of all shards. */
  readonly combine?: (request: R, results: readonly Result[], holder: Holder) => Work<Combined>;
  /** Required of a scan of an index that shows one instant of all shards. */
  readonly sources?: (reading: Reading, request: R) => ScanSources;
  /** Restricts the scan, for the remaining shards, to the keys that can still change the merged result. */
  readonly narrow?: (request: R, merged: Result) => R;
  /** Turns the merged result of all shards into the client's. */
  readonly finish?: (request: R, merged: Result) => Result;
  /** How long the read is sent again while it is refused as `index-behind`. */
  readonly indexWaitMs?: (request: R) => number;
  /** Its name in error messages, if that is not its type. */
  readonly label?: string;
}

/** The order of `fields` is their order in the log and between nodes. Optional fields come last. */
export type OperationSpec<R> = { readonly fields: FieldCodecs<R> } & Traits<R> & Execution<R>;

const DEFAULTS = {
  is: 'administration' as Execution<Request>['is'],
  peerRevision: 0 as Required<Traits<Request>>['peerRevision'],
  answersValues: false as Required<Traits<Request>>['answersValues'],
  keys: (request: Point | Script): OfKey[] =>
    'keys' in request ? request.keys.map((key) => ({ bucket: request.bucket, key })) : [request],
  onlyReadsFirstKey: false,
  onlyWritesFirstKey: false,
  anchor: (_point: Point): Anchor | null => null,
  isBlind: (_point: Point): boolean => false,
  freesSpace: false,
  countsAllKeys: false,
  readsUnnamedKeys: (_point: Point): boolean => false,
  mayReach: (_point: Point): boolean => false,
  wholeValueBytes: (_keys: LiveKeys, _point: Point): number => 0,
  parsesValue: false,
  cannotPause: false as Required<Traits<Request>>['cannotPause'],
  usesIndexes: false,
  asSteps: null as ((store: Upkeep, write: Write) => Work<Exclude<Step, Script>[]>) | null,
  scriptRefusal: null as string | null,
  list: null as ((keys: LiveKeys, read: Request) => Work<Result>) | null,
  divide: null as ((point: Point, group: Grouping) => Division) | null,
  divideInOrder: null as ((point: Point) => Division) | null,
  merge: null as ((read: LongRead, one: Result, other: Result) => Result) | null,
  combine: null as Combine | null,
  sources: null as ((reading: Reading, read: CollectionScan) => ScanSources) | null,
  indexWaitMs: (_read: Request): number => 0,
  narrow: (read: LongRead, _merged: Result): LongRead => read,
  finish: (_read: LongRead, merged: Result): Result => merged,
  run: throwWrongExecution as (keys: LiveKeys, point: Point) => ResultOrWork,
  apply: throwWrongExecution as (applying: ApplyContext, write: Write) => ResultOrWork,
  scan: throwWrongExecution as (reading: Reading, read: CollectionScan) => Steps<Result>,
  start: throwWrongExecution as (scanning: ScanContext, read: KeyScan) => SteppedRead,
};

function throwWrongExecution(_context: unknown, { type }: Request): never {
  throw new TypeError(`the request '${type}' cannot be executed this way`);
}

export type Operation = Readonly<
  typeof DEFAULTS & { type: Request['type']; tag: string; label: string; fields: FieldList }
>;

/** What an old form may do differently. These are read through `formOf`. */
export type OldTraits = 'run' | 'apply' | 'wholeValueBytes';

/** Builds an operation with defaults for omitted traits. All get the same object shape, which keeps V8's lookups fast. */
export function operation<Type extends Request['type']>(
  type: Type,
  spec: NoInfer<OperationSpec<RequestOf<Type>>>,
): Operation {
  const traits: object = spec;
  // The compiler does not check the names in an object that is spread into the spec.
  for (const name of Object.keys(traits))
    assert(
      name in DEFAULTS || ['fields', 'tag', 'label'].includes(name),
      'an operation has only known traits',
      { type, name },
    );
  return { type, tag: type, label: type, ...DEFAULTS, ...traits, fields: fieldList(spec.fields) };
}

const OPERATIONS = new Map<unknown, Operation>();

export function installOperation(added: Operation): void {
  assert(!OPERATIONS.has(added.type), 'each request type has one operation', { type: added.type });
  OPERATIONS.set(added.type, added);
  installTag(added.tag, { operation: added, oldForm: null });
}

/** What a tag decodes to. */
export interface Tagged {
  readonly operation: Operation;
  /** Returns the operation of a decoded request if it is in an old form, else null. Only `src/migrate` sets it. */
  oldForm: ((request: Request) => Operation | null) | null;
}

const TAGS = new Map<unknown, Tagged>();

export function installTag(tag: string, tagged: Tagged): void {
  assert(!TAGS.has(tag), 'each tag has one operation', { tag });
  TAGS.set(tag, tagged);
}

/** Looks up an untrusted tag. */
export function findTag(tag: unknown): Tagged | undefined {
  assert(TAGS.size > 0, 'the program has imported kinds/index.ts');
  return TAGS.get(tag);
}

/** A request in an old form has today's type, and under this key the operation that encodes and executes it instead. */
export const OLD_FORM = Symbol('old form');

export type InAnyForm = Request & { [OLD_FORM]?: Operation };

/** Looks up the operation for an untrusted request type. Returns undefined if there is none. */
export function findOperation(type: unknown): Operation | undefined {
  assert(OPERATIONS.size > 0, 'the program has imported kinds/index.ts');
  return OPERATIONS.get(type);
}

/** A request is looked up about ten times on its way, and its neighbours in a pipeline often have its type. */
let lastFound: Operation | undefined;

/** The operation that encodes and executes the request. */
export function formOf(request: InAnyForm): Operation {
  return request[OLD_FORM] ?? operationOf(request);
}

/** The operation of the request's type. All its forms have the same traits, but for those of `OldTraits`. */
export function operationOf({ type }: Request): Operation {
  if (lastFound?.type === type) return lastFound;
  const found = OPERATIONS.get(type);
  if (found === undefined) throw new TypeError(`no operation '${type}' is installed: import kinds/index.ts`);
  lastFound = found;
  return found;
}

export function isRequestType(type: string): type is Request['type'] {
  return lastFound?.type === type || findOperation(type) !== undefined;
}

/** Whether the request may change something, so that its outcome is unknown if the answer is lost. */
export function isWrite(request: Request): request is Write | Administration | Evaluated {
  const { is } = operationOf(request);
  return is !== 'point-read' && is !== 'key-scan' && is !== 'collection-scan';
}

export function isAdministration(request: Request): request is Administration {
  return operationOf(request).is === 'administration';
}

export function isLongRead(request: Request): request is LongRead {
  const { is } = operationOf(request);
  return is === 'key-scan' || is === 'collection-scan';
}

export function isCollectionScan(request: Request): request is CollectionScan {
  return operationOf(request).is === 'collection-scan';
}

export function isPoint(request: Request): request is Point {
  const { is } = operationOf(request);
  return is === 'point-read' || is === 'point-write';
}

export function isPointWrite(request: Request): request is PointWrite {
  return operationOf(request).is === 'point-write';
}

export function isOnceWrite(request: Request): request is OnceWrite {
  const { is } = operationOf(request);
  return is === 'point-write' || is === 'large-write';
}

export function isStep(request: Request): request is Step {
  if (isPoint(request)) return true;
  if (usesIndexes(request)) return true;
  if (isCollectionScan(request)) return 'key' in request;
  if (isLongRead(request)) return request.type !== 'feed';
  return request.type === 'script' || request.type === 'drop-bucket';
}

export function usesIndexes(request: Request): boolean {
  return operationOf(request).usesIndexes;
}

/** Whether the answer may be as long as a value, or longer. */
export function answersValues(request: Request): boolean {
  const trait = operationOf(request).answersValues;
  return typeof trait === 'boolean' ? trait : trait(request);
}

/** A node with a lower peer revision would refuse the request, or ignore a part of it. */
export function peerRevisionNeeded(request: Request): number {
  const { peerRevision } = operationOf(request);
  return typeof peerRevision === 'number' ? peerRevision : peerRevision(request);
}

export function highestPeerRevision(parts: readonly Request[]): number {
  return parts.reduce((highest, part) => Math.max(highest, peerRevisionNeeded(part)), 0);
}

/** All keys that a request names. */
export function keysOf(request: Point | Script): OfKey[] {
  return operationOf(request).keys(request);
}

/** The most items that the answer to a scan can have. */
export function maxItemsOfScan(scan: CollectionScan): number {
  if ('limit' in scan) return scan.limit;
  return 'count' in scan ? Math.abs(scan.count ?? 1) : 1;
}

/** Commands run without a pause until they have cost this much together. */
const SHORT_COST = 256;

/**
 * Executes a point request. Work that it returns has begun, so the caller must take its first step at once.
 * @throws CorruptionError, DiskError: a replica that cannot read a key must not continue.
 */
export function runPoint(keys: LiveKeys, point: Point): ResultOrWork {
  try {
    const recorder = eventRecorderOf(keys);
    const started = recorder === null ? formOf(point).run(keys, point) : runNotifying(recorder, keys, point);
    return isWork(started) ? runWhileShort(keys, started) : started;
  } catch (error) {
    return wrongTypeResult(error);
  }
}

function runNotifying(recorder: Recorder, keys: LiveKeys, point: Point): ResultOrWork {
  if (!isPointWrite(point)) return formOf(point).run(keys, point);
  return runWithEvents(recorder, keys, point, keysOf(point), runIfShort);
}

function runIfShort(keys: LiveKeys, point: Point): ResultOrWork {
  const begun = formOf(point).run(keys, point);
  return isWork(begun) ? runWhileShort(keys, begun) : begun;
}

/** Most commands end here, so that their callers need no generators. */
function runWhileShort(keys: LiveKeys, work: Work<Result>): ResultOrWork {
  for (;;) {
    const next = work.next();
    if (next.done === true) return next.value;
    if (next.value === 'wait') return runRest(work, next.value);
    keys.unreportedCost += next.value;
    if (keys.unreportedCost >= SHORT_COST || maybe('short-slice')) return runRest(work, keys.takeCost());
  }
}

function* runRest(work: Work<Result>, yielded: number | 'wait'): Work<Result> {
  try {
    yield yielded;
    return yield* work;
  } catch (error) {
    return wrongTypeResult(error);
  } finally {
    cancel(work);
  }
}

/** Executes any write, as one command or as the wrapper of some. @throws as `runPoint` */
export function* runWrite(applying: ApplyContext, write: Write): Work<Result> {
  const { keys } = applying;
  const recorder = recorderOf(keys);
  recorder?.beginCommand(keys);
  const started = isPointWrite(write) ? runPoint(keys, write) : formOf(write).apply(applying, write);
  const result = isWork(started) ? yield* started : started;
  if (recorder?.values) yield* recorder.endCommand(keys, write);
  return result;
}

export function indexWaitMsOf(request: Request): number {
  return operationOf(request).indexWaitMs(request);
}
