/**
 * Scans a group's log, which may be damaged, and finds out which entries survive and which are lost.
 *
 * As in `log/recovery.ts`, damage counts as a torn tail if no later record proves that it was durable: those entries were
 * never acknowledged. Other damage is skipped, and the entries between its intact neighbours are lost.
 */

import { lastNonZero } from '../../codec/zeros.ts';
import type { Disk } from '../../io/disk.ts';
import type { EntryKind, GroupId, Index, Term } from '../../log/entry.ts';
import { RECORD_ALIGNMENT_BYTES, RECORD_HEADER_BYTES, RecordKind, termMark } from '../../log/record.ts';
import { RecordReader } from '../../log/record_reader.ts';
import {
  readSegmentHeader,
  SEGMENT_HEADER_BYTES,
  segmentNumbers,
  segmentPath,
} from '../../log/segment_header.ts';
import { SegmentScan } from '../../log/segment_scan.ts';
import { isReadableFrom, readDespiteBadSectors, readWhole, withFile } from './read_around.ts';

/** An entry that jumps further ahead than this cannot belong to the same log. */
const GAP_MAX = 1 << 24;

/** An inclusive range of lost entries. `to` is null if the end is unknown. */
export interface LostEntries {
  readonly from: Index;
  readonly to: Index | null;
  readonly path: string;
  readonly offset: number;
  readonly what: string;
}

interface Place {
  readonly segment: number;
  readonly offset: number;
  readonly kind: EntryKind;
  readonly term: Term;
  readonly payloadBytes: number;
}

interface DamagedRegion {
  readonly path: string;
  readonly offset: number;
  readonly what: string;
}

export interface LogSalvage {
  /** The log's first index, or 0 if it is empty. Earlier entries were truncated or replaced by a snapshot. */
  readonly firstIndex: Index;
  /** 0 if the log is empty. */
  readonly lastIndex: Index;
  readonly lost: readonly LostEntries[];
  /** Damage that cost no entry: in markers, in other groups' records, or in superseded or refetched entries. */
  readonly harmless: readonly DamagedRegion[];
  /**
   * Returns a copy of the entry, or null if it is lost.
   * @throws DiskError
   */
  readonly entry: (index: Index) => { readonly kind: EntryKind; readonly payload: Uint8Array } | null;
  /** The number of segment files. An intact log has at least one. */
  readonly segments: number;
}

/** @throws EnvelopeError `LOG_FORMAT` if a later version wrote the log; DiskError */
export function salvageLog(disk: Disk, directory: string, group: GroupId): LogSalvage {
  return new Salvage(disk, directory, group).run();
}

class Salvage {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #group: GroupId;
  readonly #places = new Map<Index, Place>();
  #lost: LostEntries[] = [];
  readonly #harmless: DamagedRegion[] = [];
  /** The latest damage. The next entry's index will show whether it cost any entries. */
  #pendingDamage: DamagedRegion | null = null;
  /** Entries may be missing at the end until one of a later term follows, as in `LogDamage.isFenced`. */
  #fence: { readonly term: Term; readonly region: DamagedRegion } | null = null;
  #firstIndex: Index = 0;
  #lastIndex: Index = 0;
  /** Caches the last segment read, since entries are read in order. */
  #open: { readonly segment: number; readonly bytes: Uint8Array } | null = null;

  constructor(disk: Disk, directory: string, group: GroupId) {
    this.#disk = disk;
    this.#directory = directory;
    this.#group = group;
  }

  run(): LogSalvage {
    const names = this.#disk.exists(this.#directory) ? this.#disk.list(this.#directory) : [];
    const numbers = segmentNumbers(names);
    let expected = numbers[0] ?? 0;
    for (const number of numbers) {
      if (number !== expected) this.#note(this.#path(expected), 0, 'a segment of the log is missing');
      this.#readSegment(number, numbers[0], number === numbers.at(-1), numbers.includes(number + 1));
      expected = number + 1;
    }
    const atEnd = this.#pendingDamage ?? this.#fence?.region;
    if (atEnd !== undefined) this.#lost.push({ from: this.#lastIndex + 1, to: null, ...atEnd });
    return {
      firstIndex: this.#firstIndex,
      lastIndex: this.#lastIndex,
      lost: this.#lost,
      harmless: this.#harmless,
      entry: (index) => this.#entry(index),
      segments: numbers.length,
    };
  }

  #readSegment(number: number, first: number, isLast: boolean, hasNext: boolean): void {
    const path = this.#path(number);
    const bytes = readWhole(this.#disk, path);
    const scan = new SegmentScan(path, number, bytes);
    const header = readSegmentHeader(path, bytes);
    if (header === null) {
      // A last segment that was still being created holds nothing durable. See `recovery.ts`.
      const isDurable = !isLast || (number > 1 && number === first);
      if (!isDurable && scan.findAttestation(SEGMENT_HEADER_BYTES, 0) === null) {
        this.#noteEnd(path, 0);
        return;
      }
      this.#harmless.push({ path, offset: 0, what: 'the segment header is not intact' });
    }
    const nextHeader = hasNext ? this.#headerOf(number + 1) : null;
    const end = nextHeader?.previousEnd ?? bytes.length;
    this.#readRecords(scan, bytes, isLast, Math.min(end, bytes.length), nextHeader !== null);
    if (end > bytes.length) this.#note(path, bytes.length, 'the end of the segment is missing');
  }

  /** @param isEndKnown Whether the next segment's header gives this segment's end. */
  #readRecords(
    scan: SegmentScan,
    bytes: Uint8Array,
    isLast: boolean,
    end: number,
    isEndKnown: boolean,
  ): void {
    const reader = new RecordReader(bytes, scan.segment, 0);
    let offset = SEGMENT_HEADER_BYTES;
    while (offset < end) {
      const result = reader.read(offset);
      // The records end at a torn tail, or where only zeros follow.
      const isEnd =
        result !== 'intact' &&
        ((isLast && scan.findAttestation(offset, offset) === null) ||
          (!isEndKnown && lastNonZero(bytes, offset) === offset));
      if (isEnd) {
        this.#noteEnd(scan.path, offset);
        return;
      }
      if (result === 'header') {
        this.#note(scan.path, offset, 'a record of the log is not intact');
        const next = nextRecord(bytes, reader, offset + RECORD_ALIGNMENT_BYTES, end);
        if (next === null) return;
        offset = next;
        continue;
      }
      reader.assertUnderstood(scan.path, offset);
      this.#take(reader, scan, offset, result === 'intact');
      offset += reader.bytes;
    }
  }

  #take(reader: RecordReader, scan: SegmentScan, offset: number, isIntact: boolean): void {
    const { recordKind, index, term, termBefore, payloadBytes } = reader;
    const bad = {
      path: scan.path,
      offset,
      what: `the payload of entry ${index} does not match its checksum`,
    };
    if (reader.group !== this.#group || recordKind === RecordKind.Marker) {
      if (!isIntact) this.#harmless.push(bad);
      return;
    }
    if (term > (this.#fence?.term ?? term)) this.#fence = null;
    if (recordKind === RecordKind.Reset) {
      this.#places.clear();
      this.#lost = [];
      this.#dismissDamage();
      this.#firstIndex = index + 1;
      this.#lastIndex = index;
      return;
    }
    if (recordKind === RecordKind.Fence) {
      // A shard that returns to a node begins with a fence at index 0.
      if (index > 0)
        this.#fence = { term, region: { ...bad, what: 'the node has found damage here before' } };
      return;
    }
    const place = { segment: scan.segment, offset, kind: reader.entryKind as EntryKind, term, payloadBytes };
    if (recordKind === RecordKind.Refetch) {
      if (isIntact) this.#restore(index, place);
      else this.#harmless.push(bad);
      return;
    }
    if (this.#firstIndex === 0) this.#begin(scan.segment, index);
    if (index > this.#lastIndex + GAP_MAX || index < 1) {
      this.#note(scan.path, offset, `entry ${index} cannot follow entry ${this.#lastIndex}`);
      return;
    }
    if (index <= this.#lastIndex) this.#supersede(index);
    const before = this.#places.get(index - 1);
    if (index > this.#lastIndex + 1) this.#lose(this.#lastIndex + 1, index - 1);
    else if (before !== undefined && termBefore !== 0 && termBefore !== termMark(before.term)) {
      // The damage hides an entry that had replaced this one.
      this.#places.delete(index - 1);
      this.#lose(index - 1, index - 1);
    } else this.#dismissDamage();
    if (isIntact) this.#places.set(index, place);
    else this.#lost.push({ from: index, to: index, ...bad });
    this.#lastIndex = index;
  }

  /** Takes the good copy of an entry that the node has fetched from a peer. It supersedes no other entry. */
  #restore(index: Index, place: Place): void {
    if (this.#firstIndex === 0 || index < this.#firstIndex || index > this.#lastIndex + 1) return;
    this.#lastIndex = Math.max(this.#lastIndex, index);
    this.#places.set(index, place);
    this.#lost = this.#lost.flatMap((lost) => {
      const { from, to, path, offset, what } = lost;
      if (to === null || index < from || index > to) return lost;
      if (from === to) this.#harmless.push({ path, offset, what });
      return [
        ...(from < index ? [{ ...lost, to: index - 1 }] : []),
        ...(index < to ? [{ ...lost, from: index + 1 }] : []),
      ];
    });
  }

  /** Handles the first entry found. A truncated log may start at any index. */
  #begin(segment: number, index: Index): void {
    this.#firstIndex = segment === 1 ? 1 : index;
    this.#lastIndex = this.#firstIndex - 1;
  }

  /** Discards the entries from `index` on, which a later append has overwritten. */
  #supersede(index: Index): void {
    // Iterate over the smaller set: the discarded range, or the known entries.
    if (this.#lastIndex - index < this.#places.size) {
      for (let at = index; at <= this.#lastIndex; at++) this.#places.delete(at);
    } else for (const at of this.#places.keys()) if (at >= index) this.#places.delete(at);
    this.#lost = this.#lost
      .filter(({ from }) => from < index)
      .map((lost) => ({ ...lost, to: lost.to && Math.min(lost.to, index - 1) }));
    this.#firstIndex = Math.min(this.#firstIndex, index);
  }

  #lose(from: Index, to: Index): void {
    const bad = this.#pendingDamage ?? {
      path: this.#directory,
      offset: 0,
      what: 'entries of the log are missing',
    };
    this.#lost.push({ from, to, ...bad });
    this.#pendingDamage = null;
  }

  /** Records damage. Of several damaged regions with no entry between them, only the first is reported. */
  #note(path: string, offset: number, what: string): void {
    this.#pendingDamage ??= { path, offset, what };
  }

  /** The records seem to end here. A bad sector looks like a torn tail, but may have held more. */
  #noteEnd(path: string, offset: number): void {
    if (!isReadableFrom(this.#disk, path, offset))
      this.#note(path, offset, 'the end of the log cannot be read');
  }

  /** Records the latest damage as harmless. The entries around it are consecutive, so none was lost. */
  #dismissDamage(): void {
    if (this.#pendingDamage !== null) this.#harmless.push(this.#pendingDamage);
    this.#pendingDamage = null;
  }

  #entry(index: Index): { readonly kind: EntryKind; readonly payload: Uint8Array } | null {
    const place = this.#places.get(index);
    if (place === undefined) return null;
    const { segment, offset, kind, payloadBytes } = place;
    if (this.#open?.segment !== segment)
      this.#open = { segment, bytes: readWhole(this.#disk, this.#path(segment)) };
    const start = offset + RECORD_HEADER_BYTES;
    return { kind, payload: this.#open.bytes.slice(start, start + payloadBytes) };
  }

  #headerOf(number: number): { readonly previousEnd: number } | null {
    const path = this.#path(number);
    return withFile(this.#disk, path, (file) => {
      return readSegmentHeader(
        path,
        readDespiteBadSectors(file, 0, Math.min(file.size, SEGMENT_HEADER_BYTES)),
      );
    });
  }

  #path(number: number): string {
    return segmentPath(this.#directory, number);
  }
}

/** Offset of the first intact record header from `from` on, or null if there is none before `end`. */
export function nextRecord(
  bytes: Uint8Array,
  reader: RecordReader,
  from: number,
  end: number,
): number | null {
  for (let at = from; at + RECORD_HEADER_BYTES <= end; at += RECORD_ALIGNMENT_BYTES) {
    if (bytes[at] !== 0 && reader.readHeader(at)) return at;
  }
  return null;
}
