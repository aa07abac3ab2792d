/**
 * Writes the tables of a run, as a generator. The caller schedules the steps and syncs the finished files.
 *
 * A table ends at the first new key after it has reached `tableBytes`. Range tombstones are split at that key. So all
 * versions of a key are in one table, and the tables of a run never overlap.
 */
import { sometimes } from '../base/rare.ts';
import { compareBytes } from '../codec/bytes.ts';
import type { AppendFile, Disk } from '../io/disk.ts';
import { clipTombstones, type RangeTombstone } from './range_tombstones.ts';
import { RecordKind } from './record.ts';
import type { RunInput } from './run_input.ts';
import { tablePath } from './store_files.ts';
import { TableWriter, type TableWriterOptions } from './table_writer.ts';

export interface RunWriterOptions extends TableWriterOptions {
  readonly directory: string;
  /** A new table is started once the current one has this many bytes of data. */
  readonly tableBytes: number;
  /** How many bytes of records the writer processes before it yields. */
  readonly stepBytes: number;
}

const EMPTY = new Uint8Array(0);

interface Output {
  readonly number: number;
  readonly file: AppendFile;
  readonly writer: TableWriter;
}

export class RunWriter {
  readonly numbers: number[] = [];
  readonly #disk: Disk;
  readonly #options: RunWriterOptions;
  readonly #input: RunInput;
  readonly #nextNumber: () => number;
  #file: AppendFile | null = null;

  /** @param nextNumber Returns an unused file number. */
  constructor(disk: Disk, options: RunWriterOptions, input: RunInput, nextNumber: () => number) {
    this.#disk = disk;
    this.#options = options;
    this.#input = input;
    this.#nextNumber = nextNumber;
  }

  /**
   * Yields null between steps, and yields each finished file. The caller must sync and close it before the next step.
   * @throws CorruptionError, DiskError
   */
  *steps(): Generator<AppendFile | null, void> {
    const { records, retention } = this.#input;
    const { tableBytes, stepBytes } = this.#options;
    const tombstones = retention.keptTombstones();
    let low: Uint8Array | null = null;
    let output: Output | null = null;
    let bytes = 0;
    for (records.seekToFirst(); records.isValid; records.next()) {
      let { key } = records;
      let recordBytes = key.length;
      const kind = retention.kindKept(records);
      // Verify a record before dropping it or turning it into a tombstone, since corruption may have caused that decision.
      // Kept records carry their checksums along.
      if (kind !== records.kind && !retention.isSuperseded) records.verify?.();
      if (kind !== null) {
        if (output !== null && output.writer.sizeBytes >= tableBytes) {
          if (compareBytes(key, output.writer.lastKey) !== 0) {
            sometimes('a run is cut into several tables');
            const bound = key.slice();
            yield* finishOutput(output, clipTombstones(tombstones, low, bound));
            output = null;
            low = bound;
            key = records.key;
          }
        }
        output ??= this.#begin();
        const value = kind === RecordKind.Put ? records.value : EMPTY;
        const crc = kind === records.kind ? records.crc : undefined;
        output.writer.add(key, records.sequence, kind, value, crc);
        if (kind === RecordKind.Put) output.writer.noteExpiry(retention.expiresAtMs);
        else if (records.kind === RecordKind.Put) sometimes('an expired value becomes a tombstone');
        recordBytes += value.length;
      }
      bytes += recordBytes;
      if (bytes >= stepBytes) {
        bytes = 0;
        yield null;
      }
    }
    const rest = clipTombstones(tombstones, low, null);
    if (output === null && rest.length > 0) output = this.#begin();
    if (output !== null) yield* finishOutput(output, rest);
  }

  close(): void {
    this.#file?.close();
  }

  #begin(): Output {
    const number = this.#nextNumber();
    this.numbers.push(number);
    const file = this.#disk.create(tablePath(this.#options.directory, number));
    this.#file = file;
    return { number, file, writer: new TableWriter(file, number, this.#options) };
  }
}

function* finishOutput(
  { writer, file }: Output,
  tombstones: readonly RangeTombstone[],
): Generator<AppendFile | null, void> {
  writer.setRangeTombstones(tombstones);
  for (const _step of writer.finish()) yield null;
  yield file;
}
