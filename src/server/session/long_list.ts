/** Gathers the items of a long answer from its sources. KEYS has one in each shard, and their sorted items are merged. */

import { PIECE_BYTES } from '../../kv/reads/long_answer.ts';
import { ITEM_BYTES } from '../../kv/requests/request.ts';
import type { PieceSource, PiecesResult, Result } from '../../kv/requests/result.ts';
import { compareValues } from '../../kv/shard/division.ts';
import type { PieceExchange } from './piece_exchange.ts';

/** Many sources share the bytes of a piece, but each gets at least this part. */
const SOURCE_SHARE_MIN = 1 / 32;

interface Input {
  /** Null once it has no further piece. */
  source: PieceSource | null;
  /** Received, and not yet passed on. */
  items: Result[];
  pieces: number;
}

export class LongList {
  readonly #exchange: PieceExchange;
  readonly #inputs: Input[];
  readonly #pieceBytes: number;
  /** The items that are still to come. */
  #left: number;

  constructor({ sources, items, length }: PiecesResult, exchange: PieceExchange) {
    this.#exchange = exchange;
    this.#inputs = sources.map((source) => ({ source, items: [], pieces: 0 }));
    if (items.length > 0) this.#inputs.push({ source: null, items: [...items], pieces: 0 });
    this.#pieceBytes = Math.ceil(PIECE_BYTES.value * Math.max(1 / sources.length, SOURCE_SHARE_MIN));
    this.#left = length;
  }

  get isDone(): boolean {
    return this.#left === 0;
  }

  /** Calls `done` with the next items, possibly before returning, or with null if a source has ended early. */
  next(done: (items: Result[] | null) => void): void {
    const empty = this.#inputs.find(({ source, items }) => source !== null && items.length === 0);
    if (empty === undefined || empty.source === null) {
      const items = this.#merge();
      this.#left -= items.length;
      // The client was told the length. More or fewer items would shift all its later replies.
      done(items.length === 0 || this.#left < 0 ? null : items);
      return;
    }
    const { source } = empty;
    this.#exchange.fetch(source, ++empty.pieces, this.#pieceBytes, (piece) => {
      if (piece === null) return done(null);
      empty.items = [...piece.items];
      if (piece.isLast) {
        this.#exchange.close(source);
        empty.source = null;
      }
      this.next(done);
    });
  }

  touch(): void {
    for (const { source } of this.#inputs) if (source !== null) this.#exchange.touch(source);
  }

  close(): void {
    for (const { source } of this.#inputs.splice(0)) if (source !== null) this.#exchange.close(source);
  }

  /** Takes items in order until an input runs out, since its next piece may come before the others' items. */
  #merge(): Result[] {
    const inputs = this.#inputs.filter(({ items }) => items.length > 0);
    if (inputs.length <= 1) return inputs[0]?.items.splice(0) ?? [];
    // Items that came whole may be many, so no input gives more than a piece.
    const most = Math.ceil(this.#pieceBytes / ITEM_BYTES);
    const bound = inputs
      .map(({ items }) => items[Math.min(most, items.length) - 1])
      .reduce((least, last) => (compareValues(last, least) < 0 ? last : least));
    const taken = inputs.flatMap(({ items }) => {
      const end = items.findIndex((item) => compareValues(item, bound) > 0);
      return items.splice(0, end < 0 ? items.length : end);
    });
    return taken.sort(compareValues);
  }
}
