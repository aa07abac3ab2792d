/**
 * Collects the writes of an evaluation, and makes the log entry. That is a plain transaction, unless the writes are
 * many or would exceed the limits that every replica checks in a transaction. Then they are packed (`packed_writes.ts`).
 *
 * The entry needs no guards: it can commit only after exactly the entries that the evaluation has seen (`replica/forecast.ts`).
 */

import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import {
  ANSWER_BYTES_MAX,
  bytesOfFields,
  COMMAND_OVERHEAD_BYTES,
  MET_BYTES_MAX,
  type PointWrite,
  type Transaction,
  VALUE_BYTES_MAX,
} from '../requests/request.ts';
import { recordCost } from '../slices.ts';
import type { Work } from '../work.ts';
import { type PackedWrites, WritePacker } from './packed_writes.ts';
import { TooLarge } from './script_limits.ts';
import type { WriteSequence } from './write_sequence.ts';

export type EffectsEntry = Transaction | PackedWrites | WriteSequence;

export const NO_EFFECTS: Transaction = { type: 'transaction', guards: [], success: [], failure: [] };

const MIB = 1024 * 1024;
/** A transaction is encoded in one turn. Each of its writes counts as `COMMAND_OVERHEAD_BYTES` more. */
const TRANSACTION_BYTES_MAX = VALUE_BYTES_MAX + 2 * MIB;
/** Well below what replicas allow a transaction to look up. */
const TOUCHED_BYTES_MAX = 0.75 * MET_BYTES_MAX;
/** An entry travels in one frame, and is copied in one turn. */
const PACKED_BYTES_MAX = 24 * MIB;
/** From this many writes on, a script is large. */
const LARGE_WRITES = size('large-script-writes', 1024, 2);
/** Deletes are merged up to this many keys, because one command is decoded without a pause. */
const MERGED_KEYS_MAX = size('script-merged-deletes', 1024, 2);

export class ScriptEffects {
  /** The writes that are not packed. */
  #writes: PointWrite[] = [];
  #packer: WritePacker | null = null;
  /** The keys of the last delete among the writes. */
  #deletedKeys: Uint8Array[] = [];
  #count = 0;
  /** What the entry would cost as a transaction: its size, the values that it looks up, and its results. */
  #writeBytes = 0;
  #touchedBytes = 0;
  #answerBytes = 0;

  /** The size of the entry as a transaction, and of its results. */
  get bytes(): number {
    return this.#writeBytes + this.#answerBytes;
  }

  /** About its size in the log. */
  get entryBytes(): number {
    return this.#packer?.bytes ?? this.#writeBytes;
  }

  /** The writes outgrow a transaction, so `pack` must follow. */
  get mustPack(): boolean {
    if (this.#packer !== null) return false;
    const fits =
      this.#writeBytes <= TRANSACTION_BYTES_MAX &&
      this.#touchedBytes <= TOUCHED_BYTES_MAX &&
      this.#answerBytes <= ANSWER_BYTES_MAX;
    return !fits || this.#count === LARGE_WRITES.value;
  }

  /** @throws TooLarge */
  addWrite(
    write: PointWrite,
    cost: Readonly<Record<'bytes' | 'touchedBytes' | 'answerBytes', number>>,
  ): void {
    this.#count++;
    this.#writeBytes += cost.bytes;
    this.#touchedBytes += cost.touchedBytes;
    this.#answerBytes += cost.answerBytes;
    if (this.#packer !== null) {
      this.#addPacked(this.#packer, write);
      return;
    }
    // Deletes in a row become one, which makes the transaction of a clean-up script much smaller.
    const last = this.#writes.at(-1);
    const isInRow = write.type === 'delete' && last?.type === 'delete' && last.bucket === write.bucket;
    if (isInRow && this.#deletedKeys.length + write.keys.length <= MERGED_KEYS_MAX.value) {
      this.#deletedKeys.push(...write.keys);
      return;
    }
    this.#writeBytes += COMMAND_OVERHEAD_BYTES;
    if (write.type === 'delete') this.#deletedKeys = write.keys.slice();
    this.#writes.push(write.type === 'delete' ? { ...write, keys: this.#deletedKeys } : write);
  }

  /** Packs the writes so far, and all later ones. @throws TooLarge */
  *pack(): Work<void> {
    sometimes('the writes of a script are packed');
    const packer = new WritePacker();
    for (const write of this.#writes) {
      this.#addPacked(packer, write);
      yield 2 * recordCost(0, bytesOfFields(write));
    }
    this.#packer = packer;
    this.#writes = [];
  }

  /** Null if nothing was written. */
  toEntry(): Transaction | PackedWrites | null {
    if (this.#packer !== null) return this.#packer.finish();
    if (this.#writes.length === 0) return null;
    return { type: 'transaction', guards: [], success: this.#writes, failure: [] };
  }

  #addPacked(packer: WritePacker, write: PointWrite): void {
    packer.add(write);
    checkEntryBytes(packer.bytes);
  }
}

/** @throws TooLarge */
export function checkEntryBytes(bytes: number): void {
  if (bytes <= PACKED_BYTES_MAX) return;
  throw new TooLarge(
    `the writes take more than ${PACKED_BYTES_MAX} bytes in the log (max script write bytes): use several scripts`,
  );
}
