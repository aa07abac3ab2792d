/**
 * Work on a whole collection, whatever its kind: its size, a copy, and a dump that takes it to another shard. A collection's records
 * refer to each other by numbers alone, so they are copied without being understood.
 *
 * A dump is four varints (tag, expiry, length of the head, flags) and the head. Each record follows as two
 * varints (the lengths of its key after the id, and of its value), that key and the value. If the source's time has an offset
 * (`wall_time.ts`), its size is a fifth varint.
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { VarintReader } from '../../codec/varint.ts';
import { Draft } from '../../kv/drafts/draft.ts';
import { shiftTime } from '../../kv/operations/conditions.ts';
import { BUILT_BITMAP_BYTES_MAX } from '../../kv/records/chunked_strings.ts';
import {
  leadingVarint,
  memberKey,
  memberRange,
  newCollectionId,
  pack,
} from '../../kv/records/collections.ts';
import { movedStamp } from '../../kv/records/deadline_stamp.ts';
import { loadFixedOffset } from '../../kv/records/fixed_deadlines.ts';
import { kindOfValue, type Members, type ValueKind } from '../../kv/records/kind.ts';
import { LiveKeys, Refused, WrongType } from '../../kv/records/live_keys.ts';
import { memberTimesOf, TIMED_TAG } from '../../kv/records/member_times.ts';
import { type Head, NEVER, PLAIN, type StoredValue, storedTag } from '../../kv/records/stored_value.ts';
import { type OfKey, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { chunkedFormOf } from './collection_head.ts';
import { BUILT_BYTES_MAX, isCollectionTag, LAYOUTS, storedBytes } from './stored_collection.ts';

/** The iterator passes at most this many tombstones between two yields. */
const STEP_RECORDS = size('collection-step-records', 16, 2);

const Flag = { HasId: 1, IsAhead: 2, IsBehind: 4, HasStamp: 8, MayHaveFixed: 16 } as const;

const MEMBERS: Members = {
  *size(keys, key) {
    yield 0;
    return bytesOf(keys, key);
  },
  copy: copyRecords,
  copiedBytes: bytesOf,
};

/** COPY passes its request as the key. */
type Copied = OfKey & { readonly isLong?: boolean };

/** These kinds lie in chunks, which are much cheaper to copy than as many bytes of members. See `string/long_bitmaps.ts`. */
const IN_CHUNKS: ReadonlySet<keyof typeof LAYOUTS> = new Set([
  'bitmap',
  'MBbloom--',
  'MBbloomCF',
  'CMSk-TYPE',
  'TopK-TYPE',
  'TSDB-TYPE',
] as const);

const CHUNKS: Members = {
  ...MEMBERS,
  copy: (keys, copy: Copied) => copyRecords(keys, copy, copiedBytesMax(copy)),
  // A transaction has room for the longest copy.
  copiedBytes: (keys, copy: Copied) => bytesOf(keys, copy) * (BUILT_BYTES_MAX / copiedBytesMax(copy)),
};

function copiedBytesMax({ isLong }: Copied): number {
  return isLong === true ? BUILT_BITMAP_BYTES_MAX : BUILT_BYTES_MAX;
}

/** @param encodings What OBJECT ENCODING answers while the collection fits into its key's record, and afterwards. */
export function collectionKind(name: keyof typeof LAYOUTS, encodings: readonly [string, string]): ValueKind {
  return {
    tag: LAYOUTS[name].tag,
    name,
    size: (_keys, _key, found) => storedBytes(found),
    encoding: (found) => encodings[storedBytes(found) === found.length ? 0 : 1],
    // The head begins with the number of records that it has had. A drop leaves an empty one.
    sweptKeys: ({ value }) => (value.length === 0 ? 4 : 1 + Math.floor(leadingVarint(value) / 16)),
    members: IN_CHUNKS.has(name) ? CHUNKS : MEMBERS,
  };
}

function bytesOf(keys: LiveKeys, key: OfKey): number {
  return storedBytes(existing(keys, key));
}

function* copyRecords(keys: LiveKeys, key: OfKey, bytesMax = BUILT_BYTES_MAX): Work<Head> {
  const found = existing(keys, key);
  if (storedBytes(found) > bytesMax)
    throw new Refused(`the value has more than ${bytesMax} bytes (max built collection bytes)`);
  const records = yield* packRecords(keys, found.collection);
  return { tag: found.tag, collection: yield* restoreRecords(keys, records, found.collection !== 0) };
}

/** Null if the key is missing. @throws Refused if the value is too large, WrongType for a kind that has no dump. */
export function* dumpValue(keys: LiveKeys, { bucket, key }: OfKey): Work<Uint8Array | null> {
  const stored = keys.find(bucket, key);
  if (stored === null) return null;
  // The chunks of the longest texts take more bytes than a value may have.
  const isJoined = chunkedFormOf(stored) === 'text' && storedBytes(stored) > VALUE_BYTES_MAX;
  const found = isJoined ? (keys.asString(stored) ?? stored) : stored;
  const { tag, expiresAtMs } = found;
  if (tag !== PLAIN.tag && !isCollectionTag(tag)) throw new WrongType();
  if (tag !== PLAIN.tag && storedBytes(found) > VALUE_BYTES_MAX) {
    throw new Refused(
      `a value of more than ${VALUE_BYTES_MAX} bytes cannot go to another shard (max moved bytes): give the keys the same {tag}`,
    );
  }
  if (hasExpiredMembers(keys, found))
    return yield* dumpValue(yield* swept(keys, { bucket, key }), { bucket, key });
  const { wallOffsetMs } = keys.state;
  const offset = wallOffsetMs === 0 ? [] : [Math.abs(wallOffsetMs)];
  const jumpedMs = keys.state.catalogue.jumps?.totalMs ?? 0;
  const stamp = keys.stampOf({ bucket, key }, expiresAtMs);
  const stamped = jumpedMs === 0 && stamp.length === 0 ? [] : [jumpedMs, stamp.length];
  const flags =
    (stamped.length === 0 ? 0 : Flag.HasStamp) |
    (found.collection === 0 ? 0 : Flag.HasId) |
    (tag === TIMED_TAG && loadFixedOffset(keys.cells) !== null ? Flag.MayHaveFixed : 0) |
    (wallOffsetMs > 0 ? Flag.IsAhead : 0) |
    (wallOffsetMs < 0 ? Flag.IsBehind : 0);
  const head = pack(
    [storedTag(found), expiresAtMs, found.length, flags, ...offset, ...stamped],
    stamp,
    found.value,
  );
  return concatBytes([head, ...(yield* packRecords(keys, found.collection))]);
}

function hasExpiredMembers({ state }: LiveKeys, found: StoredValue): boolean {
  return found.tag === TIMED_TAG && memberTimesOf(found).dueAtMs <= state.nowMs;
}

/** A draft in which the key lacks its expired members. Another shard's time may be behind, and they would come back there. */
function* swept(keys: LiveKeys, key: OfKey): Work<LiveKeys> {
  const drafted = new LiveKeys(new Draft(keys.cells), { ...keys.state });
  for (let found = existing(drafted, key); hasExpiredMembers(drafted, found); found = existing(drafted, key))
    yield 8 * (kindOfValue(found).sweepMembers?.(drafted, key, found, STEP_RECORDS.value) ?? 0);
  return drafted;
}

/** @param expiry Replaces the dump's own. */
export function* restoreValue(
  keys: LiveKeys,
  { bucket, key }: OfKey,
  dump: Uint8Array,
  expiry?: number,
): Work<void> {
  const reader = new VarintReader(dump);
  const [tag, expiresAtMs, length, flags] = [reader.read(), reader.read(), reader.read(), reader.read()];
  const sourceOffsetMs = flags & Flag.IsAhead ? reader.read() : flags & Flag.IsBehind ? -reader.read() : 0;
  const [sourceJumpedMs, stampBytes] = flags & Flag.HasStamp ? [reader.read(), reader.read()] : [0, 0];
  const headStart = reader.offset + stampBytes;
  const headEnd = headStart + length;
  const collection = yield* restoreRecords(keys, [dump.subarray(headEnd)], (flags & Flag.HasId) !== 0);
  const byMs = keys.state.wallOffsetMs - sourceOffsetMs;
  const shiftedMs = byMs === 0 || expiresAtMs === NEVER ? expiresAtMs : shiftTime(expiresAtMs, byMs);
  keys.put(bucket, key, dump.subarray(headStart, headEnd), expiry ?? shiftedMs, { tag, collection });
  const jumpedMs = (keys.state.catalogue.jumps?.totalMs ?? 0) - sourceJumpedMs;
  const stamp = movedStamp(dump.subarray(reader.offset, headStart), { jumpedMs, wallOffsetMs: byMs });
  if (expiry === undefined) keys.setStamp({ bucket, key }, shiftedMs, stamp);
  if (byMs !== 0 || (jumpedMs !== 0 && tag === TIMED_TAG) || flags & Flag.MayHaveFixed)
    yield* shiftMembers(keys, { bucket, key }, byMs, jumpedMs);
}

function* shiftMembers(keys: LiveKeys, key: OfKey, byMs: number, jumpedMs: number): Work<void> {
  // Until their times are shifted, members may look expired.
  const timeless = new LiveKeys(keys.cells, { ...keys.state, nowMs: 0 });
  timeless.revision = keys.revision;
  const found = timeless.find(key.bucket, key.key);
  const shiftTimes = found && kindOfValue(found).shiftTimes;
  if (shiftTimes) yield* shiftTimes(timeless, key, byMs, jumpedMs);
  keys.state.nextDueMs = Math.min(keys.state.nextDueMs, timeless.state.nextDueMs);
}

function* packRecords({ cells }: LiveKeys, id: number): Work<Uint8Array[]> {
  const packed: Uint8Array[] = [];
  if (id === 0) return packed;
  const range = memberRange(id);
  if (cells.prepareIterator !== undefined) yield* cells.prepareIterator();
  const iterator = cells.iterator(range);
  try {
    for (
      let state = iterator.nextWithin(STEP_RECORDS.value);
      state !== 'end';
      state = iterator.nextWithin(STEP_RECORDS.value)
    ) {
      let bytes = 0;
      if (state === 'key') {
        const [name, value] = [iterator.key().subarray(range.gte.length), iterator.value()];
        packed.push(pack([name.length, value.length], name, value));
        bytes = value.length;
      }
      yield STEP_RECORDS.value + recordCost(0, 2 * bytes);
    }
  } finally {
    iterator.close();
  }
  return packed;
}

/** Writes packed records under a new id, and returns it. Each part holds whole records. */
function* restoreRecords({ cells }: LiveKeys, parts: readonly Uint8Array[], needsId: boolean): Work<number> {
  const id = needsId ? newCollectionId(cells) : 0;
  for (const part of parts) {
    for (const reader = new VarintReader(part); reader.offset < part.length;) {
      const [nameLength, valueLength] = [reader.read(), reader.read()];
      assert(nameLength >= 0 && valueLength >= 0, 'a dump holds whole records');
      const valueStart = reader.offset + nameLength;
      const name = memberKey(id, part.subarray(reader.offset, valueStart));
      reader.offset = valueStart + valueLength;
      cells.put(name, part.subarray(valueStart, reader.offset));
      yield 2 * recordCost(name.length, valueLength);
    }
  }
  return id;
}

function existing(keys: LiveKeys, { bucket, key }: OfKey): StoredValue {
  const found = keys.find(bucket, key);
  assert(found !== null, 'the caller has found the collection');
  return found;
}
