/** Corrupts a log only where it is known to be durable. Elsewhere, corruption is indistinguishable from a torn write. */
import { RECORD_HEADER_BYTES, RecordKind } from '../../../../src/log/record.ts';
import { RecordReader } from '../../../../src/log/record_reader.ts';
import { SEGMENT_HEADER_BYTES } from '../../../../src/log/segment_header.ts';
import type { SimDisk } from '../../../env/disk.ts';
import type { SimRandom } from '../../../env/random.ts';
import { LOG_DIRECTORY } from '../raft/damage_group.ts';

const SECTOR_BYTES = 512;
const LATE_ENTRIES = 12;
const TAIL_SECTORS = 6;
/** The chance of losing all durable bytes from a point to the end of its segment. */
const FROM_HERE_PERMILLE = 150;

interface FoundRecord {
  readonly path: string;
  readonly offset: number;
  readonly kind: number;
  readonly index: number;
  readonly payloadBytes: number;
}

/** The records of each segment, up to the first damaged header. */
function recordsIn(disk: SimDisk): FoundRecord[] {
  const found: FoundRecord[] = [];
  for (const path of segmentsOf(disk)) {
    const segment = Number.parseInt(path.slice(-10), 10);
    const reader = new RecordReader(disk.readRaw(path), segment, 0);
    for (let offset = SEGMENT_HEADER_BYTES; reader.readHeader(offset); offset += reader.bytes) {
      const { recordKind: kind, index, payloadBytes } = reader;
      found.push({ path, offset, kind, index, payloadBytes });
    }
  }
  return found;
}

/** Corrupts one payload byte in the newest record of the entry. Returns false if there is no such byte. */
export function rotEntry(disk: SimDisk, index: number): boolean {
  const record = recordsIn(disk).findLast((one) => one.kind === RecordKind.Entry && one.index === index);
  if (record === undefined || record.payloadBytes === 0) return false;
  disk.flipByte(record.path, record.offset + RECORD_HEADER_BYTES);
  return true;
}

/** As `rotEntry`, but corrupts the header, so the entry's index and term are lost too. */
export function rotHeader(disk: SimDisk, index: number): void {
  // Callers must go from the last entry to the first, because a damaged header hides the records after it.
  const record = recordsIn(disk).findLast((one) => one.kind === RecordKind.Entry && one.index === index);
  if (record !== undefined) disk.flipByte(record.path, record.offset + RECORD_HEADER_BYTES - 1);
}

/**
 * Corrupts up to three places that a marker record proves durable, and returns whether it changed anything.
 * @param durableIndex The durable index of an open log, or infinity for a closed one. A crash may undo a marker unless a
 * durable entry follows it.
 */
export function rotLog(
  disk: SimDisk,
  random: SimRandom,
  durableIndex: number = Number.POSITIVE_INFINITY,
): boolean {
  const places = durableExtents(disk, durableIndex);
  let done = false;
  for (let left = random.between(1, 3); left > 0 && places.length > 0; left--) {
    const { path, limit } = random.pick(places);
    if (limit === 0) continue;
    const at = random.below(limit);
    const sectorEnd = at - (at % SECTOR_BYTES) + SECTOR_BYTES;
    done = true;
    if (random.chance(FROM_HERE_PERMILLE)) loseBetween(disk, path, at, limit);
    else if (sectorEnd > limit || random.chance(600)) disk.flipByte(path, at);
    else disk.loseSector(path, at);
  }
  return done;
}

/** Zeroes the last whole sectors that are known to be durable. The log then knows that it lost entries, not which. */
export function loseTail(disk: SimDisk, random: SimRandom): void {
  const last = durableExtents(disk).at(-1);
  if (last !== undefined && last.limit > 0) {
    const from = Math.max(0, last.limit - 1 - random.below(TAIL_SECTORS * SECTOR_BYTES));
    loseBetween(disk, last.path, from, last.limit);
  }
}

/** Corrupts one of the last few entries that are known to be durable. */
export function rotLateEntry(disk: SimDisk, random: SimRandom): void {
  const last = durableExtents(disk).at(-1);
  const entries = recordsIn(disk).filter(
    ({ path, kind, offset, payloadBytes }) =>
      path === last?.path && kind === RecordKind.Entry && offset < last.limit && payloadBytes > 0,
  );
  if (entries.length === 0) return;
  const { path, offset } = random.pick(entries.slice(-LATE_ENTRIES));
  disk.flipByte(path, offset + RECORD_HEADER_BYTES);
}

/** How far each segment is known to have been durable. */
function durableExtents(
  disk: SimDisk,
  durableIndex: number = Number.POSITIVE_INFINITY,
): { readonly path: string; readonly limit: number }[] {
  let records = recordsIn(disk);
  let segments = segmentsOf(disk);
  if (durableIndex !== Number.POSITIVE_INFINITY) {
    const isDurable = ({ kind, index }: FoundRecord): boolean =>
      kind === RecordKind.Entry && index <= durableIndex;
    records = records.slice(0, records.findLastIndex(isDurable) + 1);
    const path = records.at(-1)?.path ?? '';
    segments = segments.filter((segment) => segment <= path);
  }
  const lastPath = segments.at(-1) ?? '';
  const marker = records.findLast(({ path, kind }) => path === lastPath && kind === RecordKind.Marker);
  const places = segments.slice(0, -1).map((path) => ({ path, limit: disk.sizeOf(path) }));
  if (marker !== undefined) places.push({ path: lastPath, limit: marker.offset });
  return places;
}

/** Zeroes whole sectors, including the record headers in them. */
function loseBetween(disk: SimDisk, path: string, at: number, limit: number): void {
  for (let sector = at - (at % SECTOR_BYTES); sector + SECTOR_BYTES <= limit; sector += SECTOR_BYTES) {
    disk.loseSector(path, sector);
  }
}

/** The paths of the log's segments, in order. */
export function segmentsOf(disk: SimDisk): string[] {
  return disk
    .files()
    .filter((path) => path.startsWith(`${LOG_DIRECTORY}/`) && path.endsWith('.log') && disk.sizeOf(path) > 0)
    .sort();
}
