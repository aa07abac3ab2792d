/** Estimates what a write stores beyond the bytes of its log entry, so that it cannot jump over a disk's reserve. */

import { CorruptionError, DiskError } from '../../base/errors.ts';
import { PACKED_TALLIES } from '../operations/needs_space.ts';
import { keysOf } from '../operations/operation.ts';
import {
  BUILT_BITMAP_BYTES_MAX,
  CHUNKED_TAG,
  PLAIN_BITMAP_BYTES_MAX,
  stringLength,
} from '../records/chunked_strings.ts';
import { kindOfValue } from '../records/kind.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { stagedKey } from '../records/shard_state.ts';
import type { OfKey, Point, PointWrite, RequestOf, Write } from '../requests/request.ts';
import type { StateMachine } from '../state_machine.ts';

/** These build a value from other keys. Each has the position of its destination among its keys. */
const BUILDING: ReadonlyMap<string, number> = new Map<PointWrite['type'], number>([
  ['copy', 1],
  ['set-store', 0],
  ['zset-store-combined', 0],
  ['zset-store-range', 0],
  ['sort-store', 0],
  ['geo-store', 0],
  ['bit-combine', 0],
  ['bit-select', 0],
]);

/** Up to this offset a write is assumed to create its value, which saves a lookup. */
const UNCHECKED_PADDING_BYTES = 1024;
/** The lookups cannot pause, so a write with more sources is assumed to build the largest value. */
const CHECKED_SOURCES_MAX = 4096;

/** Whether `builtBytes` can be above 0 for these effects of an evaluation, in any state. */
export function mayBuild(effects: Write): boolean {
  if (effects.type !== 'transaction')
    return effects.type === 'packed-writes' || effects.type === 'write-sequence';
  return effects.success.some(
    ({ type }) => BUILDING.has(type) || type === 'set-range' || type.startsWith('bit-'),
  );
}

/** Sources count as the applied state has them. */
export function builtBytes(write: Write | Point, machine: StateMachine): number {
  switch (write.type) {
    case 'set':
      return 0;
    case 'packed-writes':
      return PACKED_TALLIES.get(write.chunks)?.growingBytes ?? 0;
    case 'transaction':
      return builtBytesOfAll(write.success, machine);
    case 'session-write':
    case 'shard-session-write':
    case 'lane-write':
      return builtBytes(write.write, machine);
    case 'txn-write':
    case 'write-sequence':
      return builtBytesOfAll(write.writes, machine);
    case 'txn-prepare':
    case 'txn-continue':
      return builtBytesOfAll(write.points, machine);
    case 'bitmap-build':
      return stagedBytes(write, machine);
    case 'set-range':
      return paddingBytes(write, write.offset, machine);
    case 'bit-set':
      return paddingBytes(write, write.offset / 8, machine);
    case 'bit-fields-change':
      return paddingBytes(write, lastChangedByte(write), machine);
    case 'bit-combine':
      return write.operator === 'not' ? invertedBytes(write, machine) : bytesOfSources(write, machine);
    default:
      return BUILDING.has(write.type) ? bytesOfSources(write as Point, machine) : 0;
  }
}

function builtBytesOfAll(writes: readonly (Write | Point)[], machine: StateMachine): number {
  let bytes = 0;
  for (const write of writes) bytes += builtBytes(write, machine);
  return bytes;
}

function lastChangedByte({ accesses }: Pick<RequestOf<'bit-fields-change'>, 'accesses'>): number {
  return accesses.reduce((end, { type, offset }) => (type === 'get' ? end : Math.max(end, offset)), 0) / 8;
}

/** The zeros that fill the gap between the end of a value and an offset. */
function paddingBytes({ bucket, key }: OfKey, offset: number, machine: StateMachine): number {
  // A longer string is stored in chunks, without its zeros.
  if (offset >= PLAIN_BITMAP_BYTES_MAX.value) return 0;
  if (offset <= UNCHECKED_PADDING_BYTES) return Math.ceil(offset);
  return readBytes(machine, (keys) => {
    const found = keys.find(bucket, key);
    return found?.tag === CHUNKED_TAG ? 0 : Math.max(0, Math.ceil(offset) - (found?.length ?? 0));
  });
}

/** The zeros that chunks leave out become ones. */
function invertedBytes({ bucket, keys: names }: RequestOf<'bit-combine'>, machine: StateMachine): number {
  return readBytes(machine, (keys) => {
    const found = keys.find(bucket, names[1]);
    return found === null ? 0 : stringLength(found);
  });
}

function stagedBytes({ txn, first, end }: RequestOf<'bitmap-build'>, machine: StateMachine): number {
  return readBytes(machine, ({ cells }) => {
    let bytes = 0;
    for (let step = first; step < end; step++) bytes += cells.peek(stagedKey(txn, step))?.length ?? 0;
    return bytes;
  });
}

function bytesOfSources(point: Point, machine: StateMachine): number {
  const sources = keysOf(point).filter((_key, at) => at !== BUILDING.get(point.type));
  if (sources.length > CHECKED_SOURCES_MAX) return BUILT_BITMAP_BYTES_MAX;
  return readBytes(machine, (keys) =>
    sources.reduce((sum, { bucket, key }) => sum + bytesOfKey(keys, bucket, key), 0),
  );
}

function readBytes(machine: StateMachine, count: (keys: LiveKeys) => number): number {
  const { keys, view } = machine.reading();
  try {
    return Math.min(count(keys), BUILT_BITMAP_BYTES_MAX);
  } catch (error) {
    // Applying the write meets the same damage, and has it repaired.
    if (error instanceof CorruptionError || error instanceof DiskError) return 0;
    throw error;
  } finally {
    view.release();
  }
}

function bytesOfKey(keys: LiveKeys, bucket: string, key: Uint8Array): number {
  const found = keys.find(bucket, key);
  if (found === null) return 0;
  return kindOfValue(found).members?.copiedBytes(keys, { bucket, key }) ?? found.length;
}
