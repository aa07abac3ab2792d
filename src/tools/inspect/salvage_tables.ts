/** Reads the surviving records of a store's tables in key order, ignoring levels and skipping damaged blocks. */

import { CorruptionError } from '../../base/errors.ts';
import { compareBytes } from '../../codec/bytes.ts';
import type { Compression } from '../../io/compression.ts';
import type { Disk } from '../../io/disk.ts';
import type { Index } from '../../log/entry.ts';
import type { BlockReader } from '../../lsm/block_reader.ts';
import { type TableEntry, VALUE_LEVEL } from '../../lsm/manifest.ts';
import type { RangeTombstone } from '../../lsm/range_tombstones.ts';
import type { Cursor, RecordKind } from '../../lsm/record.ts';
import { causeOf } from './item.ts';
import { ANY_KEY, type KeySpan, type Loss } from './loss.ts';
import { type BlockPart, openParts, type TableParts } from './table_parts.ts';

const EMPTY = new Uint8Array(0);
const RECORDS_ARE_LOST =
  'what was written to these keys may be lost, and older values of them, deleted ones too, may have come back';
const RANGES_ARE_LOST = 'what it deleted by ranges may have come back';
export const LOSSES_REPORTED_PER_VALUE = 'each large value that is lost with it is reported separately';

export interface SurveyedTable {
  readonly number: number;
  readonly path: string;
  readonly sizeBytes: number;
  /** The id of a value table, or 0. A table whose id is lost counts as a table of keys. */
  readonly valueId: number;
  /** The id of its compression, or 0. */
  readonly compression: number;
  /** A lower bound of the table's keys, or null if unknown. */
  readonly lowKey: Uint8Array | null;
  /** The sequence range of the readable records and range tombstones. */
  readonly minSequence: Index;
  readonly maxSequence: Index;
  readonly ranges: readonly RangeTombstone[];
  /** Losses outside the data blocks. Damaged data blocks are reported when they are read. */
  readonly losses: readonly Loss[];
  /** The key range that the table may affect. */
  readonly span: KeySpan;
}

/**
 * @param entry The table's manifest entry, or null if there is none.
 * @throws DiskError
 */
export function surveyTable(
  disk: Disk,
  path: string,
  number: number,
  entry: TableEntry | null,
  compressions: readonly Compression[],
): SurveyedTable {
  const table = openParts(disk, path, number, compressions);
  try {
    const { properties, ranges } = table;
    const known = properties.ok ? properties.value : null;
    const span = entry === null ? ANY_KEY : { from: entry.low, to: entry.end };
    const { minSequence, maxSequence } = known ?? sequencesIn(table);
    const lowKey = entry?.low ?? (known !== null && known.records > 0 ? known.minKey : null);
    const valueId = entry?.level === VALUE_LEVEL ? entry.run : (known?.valueId ?? 0);
    return {
      number,
      path,
      sizeBytes: table.sizeBytes,
      valueId,
      compression: table.footer.ok ? table.footer.value.compression : 0,
      lowKey,
      minSequence,
      maxSequence,
      ranges: ranges.ok ? ranges.value : [],
      losses: lossesOf(table, valueId === 0 ? span : null),
      span,
    };
  } finally {
    table.close();
  }
}

/** @param span Null for a value table, which has no range tombstones. */
function lossesOf(table: TableParts, span: KeySpan | null): Loss[] {
  const { footer, properties, filter, index, ranges } = table;
  const lossOf = (damage: CorruptionError, effect: string, keys: KeySpan | null): Loss => {
    const what = causeOf(damage);
    return { path: damage.path, offset: damage.offset, what, effect, keys };
  };
  if (!footer.ok)
    return [lossOf(footer.damage, span === null ? LOSSES_REPORTED_PER_VALUE : RANGES_ARE_LOST, span)];
  const losses: Loss[] = [];
  for (const part of [properties, filter, index]) {
    if (!part.ok) losses.push(lossOf(part.damage, 'it was made again, nothing is lost', null));
  }
  if (!ranges.ok) {
    const hadNone = span === null || (properties.ok && properties.value.rangeTombstones === 0);
    if (hadNone) losses.push(lossOf(ranges.damage, 'it held none, nothing is lost', null));
    else losses.push(lossOf(ranges.damage, RANGES_ARE_LOST, span));
  }
  return losses;
}

/** Computes the sequence range from the records, for a table whose properties are damaged. */
function sequencesIn(table: TableParts): { minSequence: Index; maxSequence: Index } {
  let minSequence = Number.MAX_SAFE_INTEGER;
  let maxSequence = 0;
  const take = (sequence: Index): void => {
    minSequence = Math.min(minSequence, sequence);
    maxSequence = Math.max(maxSequence, sequence);
  };
  if (table.ranges.ok) for (const { sequence } of table.ranges.value) take(sequence);
  for (const { records } of table.blocks()) {
    if (records === null) continue;
    for (records.seekToFirst(); records.isValid; records.next()) take(records.sequence);
  }
  return maxSequence === 0 ? { minSequence: 0, maxSequence: 0 } : { minSequence, maxSequence };
}

export interface SalvageOptions {
  readonly disk: Disk;
  /** Codecs for reading compressed blocks. */
  readonly compressions: readonly Compression[];
  /** Records of these keys are left out. */
  readonly isUnwanted: (key: Uint8Array) => boolean;
  readonly onLoss: (loss: Loss) => void;
  /** Called with the size of each block read. */
  readonly onBytes: (bytes: number) => void;
}

/**
 * Merges the records of all tables: keys ascending, and the newest version of a key first. A table is opened only when the
 * cursor reaches its first key, so few are open at a time.
 */
export class SalvageCursor implements Cursor {
  readonly #options: SalvageOptions;
  readonly #tables: readonly SurveyedTable[];
  /** Tables not opened yet, by descending first key. */
  #waiting: SurveyedTable[] = [];
  /** Sorted by their current records. */
  readonly #openTables: TableRecords[] = [];

  constructor(tables: readonly SurveyedTable[], options: SalvageOptions) {
    this.#tables = tables;
    this.#options = options;
  }

  get isValid(): boolean {
    return this.#openTables.length > 0;
  }

  get key(): Uint8Array {
    return this.#openTables[0]?.key ?? EMPTY;
  }

  get sequence(): Index {
    return this.#top().sequence;
  }

  get kind(): RecordKind {
    return this.#top().kind;
  }

  get value(): Uint8Array {
    return this.#top().value;
  }

  seekToFirst(): void {
    this.close();
    this.#waiting = [...this.#tables].sort((a, b) => compareBytes(b.lowKey ?? EMPTY, a.lowKey ?? EMPTY));
    this.#settle();
  }

  next(): void {
    this.#advance();
    this.#settle();
  }

  /** O(records): callers are expected to scan from start to end. */
  seek(key: Uint8Array): void {
    for (this.seekToFirst(); this.isValid && compareBytes(this.key, key) < 0;) this.next();
  }

  close(): void {
    for (const table of this.#openTables) table.close();
    this.#openTables.length = 0;
    this.#waiting = [];
  }

  /** Opens the tables whose first key the cursor has reached, and skips unwanted records. */
  #settle(): void {
    for (;;) {
      this.#openDue();
      if (this.#openTables.length === 0 || !this.#options.isUnwanted(this.key)) return;
      this.#advance();
    }
  }

  #openDue(): void {
    for (;;) {
      const table = this.#waiting.at(-1);
      if (table === undefined) return;
      if (this.#openTables.length > 0 && compareBytes(table.lowKey ?? EMPTY, this.key) > 0) return;
      this.#waiting.pop();
      this.#insert(new TableRecords(table, this.#options));
    }
  }

  #advance(): void {
    const top = this.#top();
    top.next();
    this.#openTables.shift();
    this.#insert(top);
  }

  /** Inserts the table among the open ones in key order, or closes it if it has no records left. */
  #insert(records: TableRecords): void {
    if (!records.isValid) {
      records.close();
      return;
    }
    const at = this.#openTables.findIndex((other) => !isBefore(other, records));
    this.#openTables.splice(at < 0 ? this.#openTables.length : at, 0, records);
  }

  #top(): TableRecords {
    const [top] = this.#openTables;
    if (top === undefined) throw new RangeError('the cursor is past the last record');
    return top;
  }
}

function isBefore(a: TableRecords, b: TableRecords): boolean {
  const order = compareBytes(a.key, b.key);
  return order === 0 ? a.sequence > b.sequence : order < 0;
}

/** Damage whose key range ends at the next readable key, which is not known yet. */
interface OpenLoss {
  readonly damage: CorruptionError;
  readonly from: Uint8Array | null;
}

/** Iterates over one table's records. Damaged blocks are reported and skipped. */
class TableRecords {
  readonly #survey: SurveyedTable;
  readonly #options: SalvageOptions;
  readonly #table: TableParts;
  readonly #blocks: Iterator<BlockPart>;
  #records: BlockReader | null = null;
  /** The last known key before the current block. */
  #lastKey: Uint8Array | null;
  #open: OpenLoss | null = null;

  constructor(survey: SurveyedTable, options: SalvageOptions) {
    this.#survey = survey;
    this.#options = options;
    this.#lastKey = survey.lowKey ?? survey.span.from;
    this.#table = openParts(options.disk, survey.path, survey.number, options.compressions);
    this.#blocks = this.#table.blocks();
    this.#nextBlock();
  }

  get isValid(): boolean {
    return this.#records !== null;
  }

  get key(): Uint8Array {
    return this.#records?.key ?? EMPTY;
  }

  get sequence(): Index {
    return this.#records?.sequence ?? 0;
  }

  get kind(): RecordKind {
    return (this.#records as BlockReader).kind;
  }

  get value(): Uint8Array {
    return this.#records?.value ?? EMPTY;
  }

  next(): void {
    const records = this.#records;
    if (records === null) return;
    this.#move(records, () => records.next());
    if (!records.isValid) this.#nextBlock();
  }

  close(): void {
    this.#table.close();
  }

  #nextBlock(): void {
    if (this.#records !== null) this.#lastKey = this.#records.key.slice();
    this.#records = null;
    for (;;) {
      const { done, value: block } = this.#blocks.next();
      if (done === true) {
        this.#reportLoss(this.#survey.span.to);
        return;
      }
      this.#options.onBytes(block.length);
      if (block.damage !== null) {
        this.#open ??= { damage: block.damage, from: this.#lastKey };
        if (block.lastKey === null) continue;
        this.#reportLoss(block.lastKey);
        this.#lastKey = block.lastKey;
        continue;
      }
      const { records } = block;
      if (records === null) continue;
      this.#move(records, () => records.seekToFirst());
      if (!records.isValid) continue;
      this.#reportLoss(records.key.slice());
      this.#records = records;
      return;
    }
  }

  /** Runs a cursor move. A damaged record ends its block, even if the block's checksum matched. */
  #move(records: BlockReader, move: () => void): void {
    try {
      move();
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.#open = { damage: error, from: this.#lastKey };
      records.isValid = false;
    }
  }

  #reportLoss(to: Uint8Array | null): void {
    if (this.#open === null) return;
    const { damage, from } = this.#open;
    this.#open = null;
    const what = causeOf(damage);
    const keys = { from, to };
    this.#options.onLoss({ path: damage.path, offset: damage.offset, what, effect: RECORDS_ARE_LOST, keys });
  }
}
