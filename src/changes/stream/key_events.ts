/**
 * Makes the events of one key from two states of the store.
 *
 * To the stream a key exists until its record is deleted or dropped, even after its expiry: a prepared transaction may still write
 * it, as of an earlier time. So a command that finds it expired first gives its `delete`.
 */

import { EnvelopeError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import type { ByteText } from '../../codec/byte_text.ts';
import { KINDS } from '../../kinds/index.ts';
import { redisTypeOf } from '../../kinds/json/document_type.ts';
import type { Cells } from '../../kv/records/key_value_store.ts';
import { LiveKeys, type MachineState } from '../../kv/records/live_keys.ts';
import { hasEnded, memberTimesOf, TIMED_TAG } from '../../kv/records/member_times.ts';
import { isDocument, NEVER, PLAIN, type StoredValue } from '../../kv/records/stored_value.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { recordCost, UNREPORTED_COST } from '../../kv/slices.ts';
import { DONE, type Work } from '../../kv/work.ts';
import type {
  Comparison,
  KindChanges,
  MemberChange,
  MemberFields,
  ValueVersion,
} from '../../protocol/kind_changes.ts';
import type { ChangePosition, KeyEvent } from './event.ts';
import { type EventBatch, NO_MEMBERS } from './event_batch.ts';

/** An event ends after so many members or bytes. Both decide the ids of events, so their normal values must never change. */
const EVENT_MEMBERS = size('change-event-members', 256, 2);
const EVENT_BYTES = 256 * 1024;
/** What a member's objects count as. */
const MEMBER_BYTES = 64;

/** What the events of one command share. */
export interface Origin {
  readonly position: ChangePosition;
  readonly timeMs: number;
  readonly transaction: string;
  /** The ids begin with it. */
  readonly id: string;
}

/** One command's view of the store. */
export interface Versions {
  readonly before: LiveKeys | null;
  readonly after: LiveKeys | null;
  /** The time as of which the command was executed. */
  readonly nowMs: number;
  /** `tick`: what it removes has expired, and what else it changes is due to corrected clocks. */
  readonly cause: KeyEvent['cause'] | 'tick';
  touchedIn(collection: number): readonly ByteText[];
}

/** A view in which nothing has expired. */
export function timeless(cells: Cells, state: MachineState): LiveKeys {
  return new LiveKeys(cells, { ...state, nowMs: 0 });
}

export function isExpired(found: StoredValue, nowMs: number): boolean {
  if (found.expiresAtMs !== NEVER && found.expiresAtMs <= nowMs) return true;
  return found.tag === TIMED_TAG && hasEnded(memberTimesOf(found), nowMs);
}

/** Adds the key's events to the batch. The work waits whenever that is full. @param ordinal See `event_id.ts`. */
export function addEventsOfKey(
  batch: EventBatch,
  origin: Origin,
  ordinal: number,
  key: OfKey,
  versions: Versions,
): Work<void> {
  const before = versionOf(versions.before, key);
  const after = versionOf(versions.after, key);
  const events = new KeyEvents(batch, origin, ordinal, key, versions.cause);
  const hasExpired = before !== null && isExpired(before.found, versions.nowMs);
  if (before === null || (after !== null && !hasExpired)) return addWrite(events, before, after, versions);
  return addDeletionAndWrite(events, before, hasExpired, versions);
}

function* addDeletionAndWrite(
  events: KeyEvents,
  before: ValueVersion,
  hasExpired: boolean,
  versions: Versions,
): Work<void> {
  yield* events.addDeletion(before, hasExpired);
  // A record must be looked up anew after a pause.
  if (hasExpired) yield* addWrite(events, null, versionOf(versions.after, before.key), versions);
}

function addWrite(
  events: KeyEvents,
  before: ValueVersion | null,
  after: ValueVersion | null,
  versions: Versions,
): Work<void> {
  if (after === null) return DONE;
  const isUpdate = before !== null && continues(before, after);
  events.describe(before, after, isUpdate);
  if (after.found.tag === PLAIN.tag) {
    events.add(NO_MEMBERS, 0, 'last');
    return DONE;
  }
  const { collection } = after.found;
  const touched = isUpdate && before?.found.collection === collection ? versions.touchedIn(collection) : null;
  return events.addMembers({ before: isUpdate ? before : null, after, touched });
}

class KeyEvents {
  readonly #batch: EventBatch;
  readonly #origin: Origin;
  readonly #ordinal: number;
  readonly #key: OfKey;
  readonly #cause: Versions['cause'];
  #pieces = 0;
  // The fields of the next event.
  #op: KeyEvent['op'] = 'update';
  #type = '';
  #before: Uint8Array | null = null;
  #after: Uint8Array | null = null;
  #expiresBeforeMs: number | null = null;
  #expiresAtMs: number | null = null;

  constructor(batch: EventBatch, origin: Origin, ordinal: number, key: OfKey, cause: Versions['cause']) {
    this.#batch = batch;
    this.#origin = origin;
    this.#ordinal = ordinal;
    this.#key = key;
    this.#cause = cause;
  }

  describe(before: ValueVersion | null, after: ValueVersion | null, isUpdate: boolean): void {
    const isSnapshot = this.#cause === 'snapshot';
    this.#op = after === null ? 'delete' : isUpdate ? 'update' : isSnapshot ? 'snapshot' : 'create';
    this.#type = redisTypeOf(((after ?? before) as ValueVersion).found);
    this.#before = before?.found.tag === PLAIN.tag ? before.found.copy() : null;
    this.#after = after?.found.tag === PLAIN.tag ? after.found.copy() : null;
    this.#expiresBeforeMs = expiryOf(before);
    this.#expiresAtMs = expiryOf(after);
  }

  /** The event has the members only if all fit into it. Those that it has read count for the batch anyway, which brings a pause. */
  *addDeletion(before: ValueVersion, hasExpired: boolean): Work<void> {
    this.describe(before, null, false);
    const cause = hasExpired || this.#cause === 'tick' ? 'expiry' : this.#cause;
    const members: MemberChange[] = [];
    let bytes = 0;
    if (before.found.tag !== PLAIN.tag)
      for (const change of changesOf(before.found).compare({ before, after: null, touched: null })) {
        if (typeof change === 'number') {
          yield change;
          continue;
        }
        if (isEventFull(members, bytes)) {
          members.length = 0;
          break;
        }
        members.push(change);
        bytes += bytesOfChange(change);
      }
    this.add(members, bytes, 'last', cause);
  }

  *addMembers(comparison: Comparison & { readonly after: ValueVersion }): Work<void> {
    const { before, after } = comparison;
    let members: MemberChange[] = [];
    let [bytes, cost] = [0, 0];
    for (const change of changesOf(after.found).compare(comparison)) {
      // These reads have no limit, unlike a command's.
      after.keys.touchedBytes = 0;
      if (before !== null) before.keys.touchedBytes = 0;
      if (typeof change === 'number') cost += change;
      else {
        if (isEventFull(members, bytes)) {
          this.add(members, bytes, 'continued');
          [members, bytes] = [[], 0];
          if (this.#batch.isFull) yield 'wait';
        }
        const changeBytes = bytesOfChange(change);
        members.push(change);
        bytes += changeBytes;
        cost += recordCost(0, changeBytes);
      }
      if (cost < UNREPORTED_COST.value) continue;
      yield cost;
      cost = 0;
    }
    this.add(members, bytes, 'last');
    yield cost;
  }

  add(
    members: readonly MemberChange[],
    bytes: number,
    piece: 'continued' | 'last',
    cause = this.#causeOf(members),
  ): void {
    const [before, after] = [this.#before, this.#after];
    const isInternal = cause === 'clock' && this.#pieces === 0 && this.#op === 'update';
    if (isInternal && members.length === 0 && this.#expiresBeforeMs === this.#expiresAtMs) return;
    const { id, position, timeMs, transaction } = this.#origin;
    const { bucket, key } = this.#key;
    const event: KeyEvent = {
      id: `${id}:${this.#ordinal}:${this.#pieces++}`,
      position,
      timeMs,
      transaction,
      op: this.#op,
      cause,
      bucket,
      key,
      type: this.#type,
      before,
      after,
      members,
      expiresBeforeMs: this.#expiresBeforeMs,
      expiresAtMs: this.#expiresAtMs,
      continues: piece === 'continued',
    };
    this.#batch.add(event, bytes + key.length + (before?.length ?? 0) + (after?.length ?? 0));
    this.#op = 'update';
    this.#before = null;
  }

  #causeOf(members: readonly MemberChange[]): KeyEvent['cause'] {
    if (this.#cause !== 'tick') return this.#cause;
    return members.some(({ after }) => after === null) ? 'expiry' : 'clock';
  }
}

function versionOf(keys: LiveKeys | null, key: OfKey): ValueVersion | null {
  if (keys === null) return null;
  keys.touchedBytes = 0;
  const found = keys.find(key.bucket, key.key);
  // A string is copied into its event before any pause.
  return found && { keys, key, found: found.tag === PLAIN.tag ? found : found.detached() };
}

/** Whether the event is an update. A collection with another id has replaced the old one, so that is no update. */
function continues(before: ValueVersion, after: ValueVersion): boolean {
  const [old, now] = [before.found, after.found];
  if (old.tag === PLAIN.tag || now.tag === PLAIN.tag)
    return old.tag === now.tag && isDocument(old) === isDocument(now);
  const changes = changesOf(now);
  if (changes !== changesOf(old)) return false;
  return old.collection === 0
    ? (changes.canUpdate?.(before, after) ?? true)
    : old.collection === now.collection;
}

function changesOf(found: StoredValue): KindChanges {
  for (const { value, changes } of KINDS)
    if (value?.tag === found.tag && changes !== undefined) return changes;
  throw new EnvelopeError(
    'UNSUPPORTED',
    `the change stream cannot describe the type '${redisTypeOf(found)}'`,
  );
}

function expiryOf(version: ValueVersion | null): number | null {
  if (version === null || version.found.expiresAtMs === NEVER) return null;
  return version.keys.pointOf(version.key, version.found.expiresAtMs);
}

function isEventFull(members: readonly MemberChange[], bytes: number): boolean {
  return members.length >= EVENT_MEMBERS.value || bytes >= EVENT_BYTES;
}

function bytesOfChange({ before, after }: MemberChange): number {
  return MEMBER_BYTES + bytesOfFields(before) + bytesOfFields(after);
}

function bytesOfFields(fields: MemberFields | null): number {
  let bytes = 0;
  for (const name in fields) {
    const field = fields[name];
    if (ArrayBuffer.isView(field)) bytes += field.byteLength;
    else if (typeof field === 'object') for (const word of field) bytes += MEMBER_BYTES + word.length;
  }
  return bytes;
}
