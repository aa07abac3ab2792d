/** Puts large values back in place of their references, as far as the value tables can still be read. */
import { CorruptionError } from '../../base/errors.ts';
import { equalBytes } from '../../codec/bytes.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import type { Index } from '../../log/entry.ts';
import { BlockReader } from '../../lsm/block_reader.ts';
import { LargeValue } from '../../lsm/large_value.ts';
import { unpackBlock } from '../../lsm/packed_block.ts';
import { type RangeTombstone, RangeTombstones } from '../../lsm/range_tombstones.ts';
import { ALL_VISIBLE, type Cursor, RecordKind } from '../../lsm/record.ts';
import { placeSeed } from '../../lsm/table_format.ts';
import { decodeReference, type ValueReference } from '../../lsm/value_reference.ts';
import { causeOf } from './item.ts';
import { readDespiteBadSectors, withFile } from './read_around.ts';
import { LOSSES_REPORTED_PER_VALUE, type SalvageOptions, type SurveyedTable } from './salvage_tables.ts';
import { openParts } from './table_parts.ts';

const EMPTY = new Uint8Array(0);

interface ValueBlock {
  readonly offset: number;
  readonly length: number;
}

interface ValueTable {
  readonly survey: SurveyedTable;
  /** The readable blocks, by `versionName`. */
  readonly blocks: Map<string, ValueBlock>;
  /** Where the first damage begins, or 0. */
  damagedAt: number;
}

/** The readable values of a store. It keeps only their places in memory. */
export class SalvagedValues {
  readonly #options: SalvageOptions;
  /** By descending id. */
  readonly #tables: ValueTable[] = [];
  readonly #isKeyLost: (key: Uint8Array) => boolean;

  /** @param isKeyLost Whether the key was in a damaged block of keys, which has been reported. */
  constructor(options: SalvageOptions, isKeyLost: (key: Uint8Array) => boolean) {
    this.#options = options;
    this.#isKeyLost = isKeyLost;
  }

  /** Reads the tables once, and yields after each block. */
  *scan(surveys: readonly SurveyedTable[]): Generator<null, void> {
    for (const survey of surveys.toSorted((a, b) => b.valueId - a.valueId)) {
      const table: ValueTable = { survey, blocks: new Map(), damagedAt: 0 };
      this.#tables.push(table);
      const parts = openParts(this.#options.disk, survey.path, survey.number, this.#options.compressions);
      try {
        for (const { offset, length, damage, records } of parts.blocks()) {
          this.#options.onBytes(length);
          try {
            if (records === null) throw damage;
            records.seekToFirst();
            table.blocks.set(versionName(records.key, records.sequence), { offset, length });
          } catch (error) {
            if (!(error instanceof CorruptionError)) throw error;
            table.damagedAt ||= error.offset;
            const effect = LOSSES_REPORTED_PER_VALUE;
            this.#options.onLoss({
              path: error.path,
              offset: error.offset,
              what: causeOf(error),
              effect,
              keys: null,
            });
          }
          yield null;
        }
      } finally {
        parts.close();
      }
    }
  }

  /** Returns null, and reports the loss, if the value is gone. */
  read(key: Uint8Array, { valueId, sequence, head, tail }: ValueReference): Uint8Array | null {
    // Without a manifest, replaced tables may stand beside the one that has inherited the id.
    const first = this.#firstUpTo(valueId);
    for (let at = first; at < this.#tables.length; at++) {
      const { survey, blocks } = this.#tables[at];
      const block = blocks.get(versionName(key, sequence));
      const stored = block === undefined ? null : this.#valueIn(survey, block);
      if (stored !== null) return new LargeValue(head, tail, () => stored).read();
    }
    // An old reference comes back if the record that replaced it is lost. Its value may have been collected.
    if (this.#isKeyLost(key)) return null;
    const nearest = this.#tables.at(first);
    const ownKey = key.slice();
    this.#options.onLoss({
      path: nearest?.survey.path ?? `value table ${valueId}`,
      offset: nearest?.damagedAt ?? 0,
      what: 'a large value cannot be read',
      effect: 'its key is deleted',
      keys: { from: ownKey, to: ownKey },
    });
    return null;
  }

  /** The position of the first table whose id is at most `valueId`. */
  #firstUpTo(valueId: number): number {
    let low = 0;
    for (let high = this.#tables.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.#tables[middle].survey.valueId > valueId) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #valueIn(survey: SurveyedTable, { offset, length }: ValueBlock): Uint8Array | null {
    const { path, number, compression } = survey;
    const bytes = withFile(this.#options.disk, path, (file) => readDespiteBadSectors(file, offset, length));
    const codec = this.#options.compressions.find(({ id }) => id === compression) ?? null;
    const place = { path, offset, seed: placeSeed(number, offset), form: 'plain' } as const;
    try {
      const record = new BlockReader(compression === 0 ? bytes : unpackBlock(bytes, codec, place), place);
      record.seekToFirst();
      return record.value;
    } catch (error) {
      if (error instanceof CorruptionError) return null;
      throw error;
    }
  }
}

function versionName(key: Uint8Array, sequence: Index): string {
  return `${sequence} ${nameOf(key)}`;
}

/** Turns each live reference into its value. A reference that is dead, or whose value is lost, becomes a tombstone. */
export class ResolvingCursor implements Cursor {
  readonly #records: Cursor;
  readonly #values: SalvagedValues;
  readonly #covers: RangeTombstones | null;
  kind: RecordKind = RecordKind.Put;
  value: Uint8Array = EMPTY;

  constructor(records: Cursor, values: SalvagedValues, tombstones: readonly RangeTombstone[]) {
    this.#records = records;
    this.#values = values;
    this.#covers = RangeTombstones.of(tombstones);
  }

  get isValid(): boolean {
    return this.#records.isValid;
  }

  get key(): Uint8Array {
    return this.#records.key;
  }

  get sequence(): Index {
    return this.#records.sequence;
  }

  next(): void {
    const keyBefore = this.key.slice();
    this.#records.next();
    this.#resolve(keyBefore);
  }

  seekToFirst(): void {
    this.#records.seekToFirst();
    this.#resolve(null);
  }

  seek(key: Uint8Array): void {
    this.#records.seek(key);
    this.#resolve(null);
  }

  #resolve(keyBefore: Uint8Array | null): void {
    if (!this.isValid) return;
    const { key, sequence, kind, value } = this.#records;
    this.kind = kind;
    this.value = value;
    if (kind !== RecordKind.Reference) return;
    const isSuperseded = keyBefore !== null && equalBytes(keyBefore, key);
    const isDead = isSuperseded || (this.#covers?.coverAt(key, ALL_VISIBLE) ?? 0) > sequence;
    const large = isDead ? null : this.#values.read(key, decodeReference(value));
    this.kind = large === null ? RecordKind.Tombstone : RecordKind.Put;
    this.value = large ?? EMPTY;
  }
}
