/** Collects the answer to a query by labels, within the limit of an answer and the memory of reads. */

import { size } from '../../../base/sizes.ts';
import { concatBytes } from '../../../codec/bytes.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { Refused } from '../../../kv/records/live_keys.ts';
import type { Holder } from '../../../kv/records/read_memory.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Work } from '../../../kv/work.ts';
import { noSamples, type Samples } from '../series/samples.ts';
import { type PackedRows, packBlock, packPlain } from './packed_rows.ts';
import type { Query } from './query.ts';

/**
 * Rows are compressed once an answer has this many bytes. A short answer saves that work, and a long one still looks long to the
 * code that ends a batch of reads by the bytes of its results.
 */
const PLAIN_BYTES = size('series-plain-bytes', 1024 * 1024, 64);
/** A block has about so many values, and a series with fewer than a 64th of that gets none. */
const BLOCK_VALUES = size('series-block-values', 2048, 3);
const VALUE_COST = 0.1;
/** The memory of a key in a list besides its bytes. A series takes four of these. */
export const KEY_BYTES = 150;

export class Answer {
  readonly items: Result[] = [];
  /** The memory of the items. */
  heldBytes = 0;
  readonly #holder: Holder;
  readonly #plainBytes: number;
  #bytes = 0;
  /** The rows of the item that is being made. */
  #rowBytes = 0;

  /** @param share The part of all slots that it answers for. */
  constructor({ isCompact }: Query, holder: Holder, share = 1) {
    this.#holder = holder;
    this.#plainBytes = isCompact === true ? share * PLAIN_BYTES.value : Number.POSITIVE_INFINITY;
  }

  /** @throws Refused */
  add(item: Result): void {
    this.#count(answerBytes(item) - this.#rowBytes, heldBytesOf(item) - this.#rowBytes);
    this.#rowBytes = 0;
    this.items.push(item);
  }

  /**
   * Packs the rows of the next item.
   * @param takeCost The cost of making the batches since its last call.
   * @throws Refused
   */
  *pack(batches: Iterable<Samples>, takeCost = (): number => 0): Work<PackedRows> {
    const [plain, blocks]: Uint8Array[][] = [[], []];
    const keep = (list: Uint8Array[], bytes: Uint8Array): void => {
      list.push(bytes);
      this.#rowBytes += bytes.length;
      this.#count(bytes.length, bytes.length);
    };
    let pending = noSamples();
    for (const rows of batches) {
      if (this.#bytes >= this.#plainBytes) {
        for (const ms of rows.times) pending.times.push(ms);
        for (const value of rows.values) pending.values.push(value);
      } else if (rows.times.length > 0) keep(plain, packPlain(rows));
      if (pending.values.length >= BLOCK_VALUES.value) {
        keep(blocks, packBlock(pending));
        pending = noSamples();
      }
      yield takeCost() + VALUE_COST * rows.values.length;
    }
    if (pending.times.length > 0) {
      if (blocks.length === 0 && pending.times.length < BLOCK_VALUES.value / 64)
        keep(plain, packPlain(pending));
      else keep(blocks, packBlock(pending));
    }
    return { plain: plain.length === 1 ? plain[0] : concatBytes(plain), blocks };
  }

  #count(bytes: number, heldBytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
    this.heldBytes += heldBytes;
    this.#holder.hold(heldBytes);
  }
}

export function heldBytesOf(item: Result): number {
  return answerBytes(item) + (item.type === 'list' ? 4 * KEY_BYTES : KEY_BYTES);
}
