/**
 * Writes the tables of a run, and moves its large values into value tables.
 *
 * A table ends at the first new key after it has reached `tableBytes`. Range tombstones are split at that key. So all
 * versions of a key are in one table, and the tables of a run never overlap.
 */
import { sometimes } from '../base/rare.ts';
import { compareBytes } from '../codec/bytes.ts';
import type { AppendFile } from '../io/disk.ts';
import { clipTombstones, type RangeTombstone } from './range_tombstones.ts';
import { RecordKind } from './record.ts';
import type { RunInput } from './run_input.ts';
import { type TableFiles, TableOutputs, type TablesWriter, type TableWriting } from './table_outputs.ts';
import { type KeptValues, separateValue, ValueCopier } from './value_writers.ts';

const EMPTY = new Uint8Array(0);

export function writerOf(files: TableFiles, input: RunInput | KeptValues): TablesWriter {
  return 'kept' in input ? new ValueCopier(files, input) : new RunWriter(files, input);
}

class RunWriter implements TablesWriter {
  readonly #outputs: TableOutputs;
  readonly #input: RunInput;
  readonly #tableBytes: number;
  readonly #largeValueBytes: number;
  /** Null once the cut is made, or if none is wanted. */
  #cutAt: Uint8Array | null;
  #keys: TableWriting | null = null;
  #values: TableWriting | null = null;

  constructor(files: TableFiles, input: RunInput) {
    this.#outputs = new TableOutputs(files);
    this.#input = input;
    this.#tableBytes = files.options.tableBytes;
    this.#cutAt = files.options.cutAt ?? null;
    this.#largeValueBytes = files.options.largeValueBytes;
  }

  get numbers(): readonly number[] {
    return this.#outputs.numbers;
  }

  *steps(): Generator<AppendFile | null, void> {
    const { records, retention } = this.#input;
    const tombstones = retention.keptTombstones();
    let low: Uint8Array | null = null;
    for (records.seekToFirst(); records.isValid; records.next()) {
      let bytes = records.key.length;
      const kind = retention.kindKept(records);
      // Verify a record before dropping it or turning it into a tombstone, since corruption may have caused that decision.
      // Kept records carry their checksums along.
      if (kind !== records.kind && !retention.isSuperseded) records.verify?.();
      if (kind !== null) {
        if (this.#cutAt !== null && compareBytes(records.key, this.#cutAt) >= 0)
          low = yield* this.#cut(tombstones, low, this.#cutAt);
        if (this.#isFull(this.#keys) && compareBytes(records.key, this.#keys.writer.lastKey) !== 0) {
          sometimes('a run is cut into several tables');
          const bound = records.key.slice();
          yield* this.#finishKeys(clipTombstones(tombstones, low, bound));
          low = bound;
        }
        bytes += this.#add(kind);
        if (this.#isFull(this.#values)) yield* this.#finishValues();
      }
      if (this.#outputs.spend(bytes)) yield null;
    }
    yield* this.#finishValues();
    if (this.#cutAt !== null) low = yield* this.#cut(tombstones, low, this.#cutAt);
    const rest = clipTombstones(tombstones, low, null);
    if (this.#keys !== null || rest.length > 0) yield* this.#finishKeys(rest);
  }

  close(): void {
    this.#outputs.close();
  }

  /** Writes the current record as `kind`, and returns the length of its value. */
  #add(kind: RecordKind): number {
    const { records, retention } = this.#input;
    const { key, sequence } = records;
    this.#keys ??= this.#outputs.beginKeys();
    const { writer } = this.#keys;
    const value = kind === RecordKind.Tombstone ? EMPTY : records.value;
    if (kind === RecordKind.Put && value.length >= this.#largeValueBytes) {
      sometimes('a large value goes into a value table');
      this.#values ??= this.#outputs.beginValues(null);
      writer.add(key, sequence, RecordKind.Reference, separateValue(records, this.#values));
    } else writer.add(key, sequence, kind, value, kind === records.kind ? records.crc : undefined);
    if (kind !== RecordKind.Tombstone) writer.noteExpiry(retention.expiresAtMs);
    else if (records.kind !== kind) sometimes('an expired value becomes a tombstone');
    return value.length;
  }

  /** Ends the table that began at `low`, if it has anything, and returns where the next begins. */
  *#cut(
    tombstones: readonly RangeTombstone[],
    low: Uint8Array | null,
    at: Uint8Array,
  ): Generator<AppendFile | null, Uint8Array> {
    this.#cutAt = null;
    const clipped = clipTombstones(tombstones, low, at);
    if (this.#keys !== null || clipped.length > 0) yield* this.#finishKeys(clipped);
    return at;
  }

  #isFull(output: TableWriting | null): output is TableWriting {
    return output !== null && output.writer.sizeBytes >= this.#tableBytes;
  }

  *#finishKeys(tombstones: readonly RangeTombstone[]): Generator<AppendFile | null, void> {
    const output = this.#keys ?? this.#outputs.beginKeys();
    this.#keys = null;
    output.writer.setRangeTombstones(tombstones);
    yield* this.#outputs.finish(output);
  }

  *#finishValues(): Generator<AppendFile | null, void> {
    const output = this.#values;
    this.#values = null;
    if (output !== null) yield* this.#outputs.finish(output);
  }
}
