/** Finds files that a stopped store should have removed. */
import { RecordKind } from '../../../../src/log/record.ts';
import { RecordReader } from '../../../../src/log/record_reader.ts';
import { SEGMENT_HEADER_BYTES } from '../../../../src/log/segment_header.ts';
import { readManifest } from '../../../../src/lsm/manifest.ts';
import { readCurrent } from '../../../../src/lsm/store_files.ts';
import type { SimDisk } from '../../../env/disk.ts';

const SPARE = 'spare.tmp';
/** The files that a stopped node may have besides its log and tables (`docs/formats.md`). A stop may interrupt a vector checkpoint. */
const OF_NODES =
  /^(vote-[ab]|identity-\d+|(identity|founder)\.json|odd|retired|peer-keys(\.new)?|vectors-\d+(\.new)?|reserve\.tmp)$/;

/**
 * Lists the useless files of a gracefully stopped node. Log segments are exempt, because a stop may interrupt their removal.
 * @param interruptedJobs Counts the flushes and compactions that the stop interrupted. The next start removes their tables.
 */
export function uselessFiles(disk: SimDisk, directory: string, interruptedJobs: number): string[] {
  const others = filesIn(disk, directory).filter((path) => {
    const name = path.slice(directory.length + 1);
    return !name.includes('/') && !OF_NODES.test(name);
  });
  return interruptedJobs > 0 ? others : [...uselessTables(disk, `${directory}/tables`), ...others];
}

/** Lists the files that the current manifest does not name. */
export function uselessTables(disk: SimDisk, directory: string): string[] {
  const there = filesIn(disk, directory);
  const current = `${directory}/CURRENT`;
  if (!there.includes(current)) return there;
  const number = readCurrent(disk.readRaw(current), current);
  const manifest = `${directory}/manifest-${number}`;
  const { tables } = readManifest(disk.readRaw(manifest), manifest, number);
  const needed = new Set([current, manifest, ...tables.map((table) => `${directory}/table-${table.number}`)]);
  return there.filter((path) => !needed.has(path));
}

/**
 * Lists the useless files in a log's directory: leading sealed segments that end before index `needed`, and non-segments.
 * @param isOpen An open log may keep a spare file for its next segment.
 */
export function uselessSegments(
  disk: SimDisk,
  directory: string,
  { needed, isOpen }: { readonly needed: number; readonly isOpen: boolean },
): string[] {
  const there = filesIn(disk, directory);
  const segments = there.filter((path) => /\/\d{6,}\.log$/.test(path));
  const others = there.filter((path) => !segments.includes(path) && !(isOpen && path.endsWith(SPARE)));
  const sealed = segments.slice(0, -1);
  // Only a prefix can be useless: a segment without entries must stay if it follows a needed one.
  const firstNeeded = sealed.findIndex((path) => lastIndexIn(disk, path) >= needed);
  return [...(firstNeeded < 0 ? sealed : sealed.slice(0, firstNeeded)), ...others];
}

/** The highest index in a segment, or infinity if part of it is unreadable. */
function lastIndexIn(disk: SimDisk, path: string): number {
  const bytes = disk.readRaw(path);
  const reader = new RecordReader(bytes, Number.parseInt(path.slice(path.lastIndexOf('/') + 1), 10), 0);
  let last = 0;
  let offset = SEGMENT_HEADER_BYTES;
  for (; reader.readHeader(offset); offset += reader.bytes) {
    if (reader.recordKind === RecordKind.Fence) return Number.POSITIVE_INFINITY;
    if (reader.recordKind !== RecordKind.Marker) last = Math.max(last, reader.index);
  }
  return offset < bytes.length ? Number.POSITIVE_INFINITY : last;
}

/** Sorted by name. */
function filesIn(disk: SimDisk, directory: string): string[] {
  return disk
    .files()
    .filter((path) => path.startsWith(`${directory}/`))
    .sort();
}
