/**
 * Writes value tables: sorted tables with one large value in each block. A flush fills new ones, and the collector
 * (`value_collector.ts`) copies the live values of old ones.
 */
import { compareBytes } from '../codec/bytes.ts';
import { crc32, crc32Combine } from '../codec/crc32.ts';
import type { AppendFile } from '../io/disk.ts';
import type { BlockReader } from './block_reader.ts';
import { recordCrc } from './block_writer.ts';
import { type Cursor, RecordKind } from './record.ts';
import { type TableFiles, TableOutputs, type TablesWriter, type TableWriting } from './table_outputs.ts';
import type { TableReader } from './table_reader.ts';
import { encodeReference, HEAD_BYTES } from './value_reference.ts';

/** The live blocks of value tables, ascending for each table. */
export interface KeptValues {
  /** The id of the new table. */
  readonly valueId: number;
  readonly kept: readonly { readonly reader: TableReader; readonly blocks: readonly number[] }[];
}

/** Adds the cursor's value to a value table, and returns the reference to it. It checksums the value only once. */
export function separateValue(records: Cursor, { writer, number }: TableWriting): Uint8Array {
  const { key, sequence, value } = records;
  const head = value.subarray(0, HEAD_BYTES);
  const tail = { length: value.length - HEAD_BYTES, crc: crc32(value.subarray(HEAD_BYTES)) };
  const headCrc = recordCrc(key, key.length, sequence, RecordKind.Put, head, 0, HEAD_BYTES);
  const crc = crc32Combine(headCrc, tail.crc, tail.length);
  // The new checksums must not hide that the record was corrupted in memory.
  if (crc !== records.crc) records.verify?.();
  writer.addInOwnBlock(key, sequence, value, crc, crc32Combine(crc32(head), tail.crc, tail.length));
  return encodeReference({ valueId: number, sequence, tail, head });
}

/** Copies live values into one table. It never reads a dead value, so damage to one does no harm. */
export class ValueCopier implements TablesWriter {
  readonly #outputs: TableOutputs;
  readonly #input: KeptValues;

  constructor(files: TableFiles, input: KeptValues) {
    this.#outputs = new TableOutputs(files);
    this.#input = input;
  }

  get numbers(): readonly number[] {
    return this.#outputs.numbers;
  }

  *steps(): Generator<AppendFile | null, void> {
    const sources = this.#input.kept.map(({ reader, blocks }) => recordsOf(reader, blocks));
    const current = sources.map((source) => source.next().value);
    let output: TableWriting | null = null;
    for (let at = firstOf(current); at >= 0; at = firstOf(current)) {
      // `firstOf` returns only the position of a record.
      const { key, sequence, value, crc } = current[at] as BlockReader;
      output ??= this.#outputs.beginValues(this.#input.valueId);
      // A repair may have written the same version again.
      if (!output.writer.endsWith(key, sequence))
        output.writer.add(key, sequence, RecordKind.Put, value, crc);
      if (this.#outputs.spend(value.length)) yield null;
      current[at] = sources[at].next().value;
    }
    if (output !== null) yield* this.#outputs.finish(output);
  }

  close(): void {
    this.#outputs.close();
  }
}

/** Each record is valid until the next. */
function* recordsOf(reader: TableReader, blocks: readonly number[]): Generator<BlockReader, undefined> {
  const buffer = new Uint8Array(blocks.reduce((most, block) => Math.max(most, reader.bytesOf(block)), 0));
  for (const block of blocks) {
    const record = reader.copyBlock(block, 'none', buffer);
    record.seekToFirst();
    yield record;
  }
}

/** The position of the record that sorts first, or -1 if there is none. */
function firstOf(records: readonly (BlockReader | undefined)[]): number {
  let first = -1;
  for (const [at, record] of records.entries()) {
    if (record === undefined) continue;
    const best = records[first];
    if (best === undefined || (compareBytes(record.key, best.key) || best.sequence - record.sequence) < 0)
      first = at;
  }
  return first;
}
