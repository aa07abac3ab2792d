/** Gathers the items of a long answer from its sources, and encodes them. KEYS has one in each shard, and their sorted items are merged. */

import { joinInSlab } from '../../../codec/slab.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { PIECE_BYTES } from '../../../kv/reads/long_answer.ts';
import { compareValues } from '../../../kv/requests/division.ts';
import { ITEM_BYTES } from '../../../kv/requests/request.ts';
import type { ListShape, PieceSource, PiecesResult, Result } from '../../../kv/requests/result.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import type { Reply } from '../../../protocol/reply.ts';
import { CRLF, type Protocol, writeListItems } from '../../../protocol/reply_writer.ts';
import type { Patience, PieceExchange } from '../../cluster/piece_exchange.ts';

/** Many sources share the bytes of a piece, but each gets at least this part. */
const SOURCE_SHARE_MIN = 1 / 32;

type Exchange = Pick<PieceExchange, 'fetch' | 'touch' | 'close'>;

interface Input {
  /** Null once it has no further piece. */
  source: PieceSource | null;
  /** Received, and not yet passed on. */
  items: Result[];
  pieces: number;
}

/** What follows the first bytes of a long answer. */
export interface LongAnswerRest {
  /** The memory of the items that came with the result. */
  readonly knownBytes: number;
  /** The memory that it keeps beyond that. So many bytes may wait in the connection, since sending them frees more. */
  readonly aheadBytes: number;
  readonly isDone: boolean;
  /** Calls `done` with the next bytes, possibly before returning, or with null if the answer has ended early. */
  next(done: (bytes: Uint8Array | null) => void, patience?: Patience): void;
  /** Keeps its sources from lapsing. */
  touch(): void;
  close(): void;
}

export class LongList implements LongAnswerRest {
  readonly knownBytes: number;
  readonly aheadBytes = 0;
  readonly #exchange: Exchange;
  readonly #inputs: Input[];
  readonly #pieceBytes: number;
  readonly #form: Exclude<ListShape['form'], 'bytes'>;
  readonly #protocol: Protocol;
  /** The items that are still to come. */
  #left: number;
  /** The bytes that are still to come of a string that is sent in parts. */
  #stringBytes: number;

  constructor({ sources, items, form, length }: PiecesResult, protocol: Protocol, exchange: Exchange) {
    this.knownBytes = answerBytes({ type: 'list', items });
    this.#exchange = exchange;
    this.#inputs = sources.map((source) => ({ source, items: [], pieces: 0 }));
    if (items.length > 0) this.#inputs.push({ source: null, items: [...items], pieces: 0 });
    this.#pieceBytes = Math.ceil(PIECE_BYTES.value * Math.max(1 / sources.length, SOURCE_SHARE_MIN));
    this.#form = form === 'bytes' ? 'array' : form;
    this.#protocol = protocol;
    [this.#left, this.#stringBytes] = form === 'bytes' ? [0, length] : [length, 0];
  }

  get isDone(): boolean {
    return this.#left === 0 && this.#stringBytes === 0;
  }

  next(done: (bytes: Uint8Array | null) => void, patience: Patience = 'all-attempts'): void {
    const empty = this.#inputs.find(({ source, items }) => source !== null && items.length === 0);
    if (empty === undefined || empty.source === null) {
      const items = this.#merge();
      const bytes = this.#encode(items);
      // The client was told the length. More or fewer items would shift all its later replies.
      done(items.length === 0 || this.#left < 0 || this.#stringBytes < 0 ? null : bytes);
      return;
    }
    const { source } = empty;
    this.#exchange.fetch(source, ++empty.pieces, this.#pieceBytes, patience, (piece) => {
      if (piece === null) return done(null);
      empty.items = [...piece.items];
      if (piece.isLast) {
        this.#exchange.close(source);
        empty.source = null;
      }
      this.next(done, patience);
    });
  }

  touch(): void {
    for (const { source } of this.#inputs) if (source !== null) this.#exchange.touch(source);
  }

  close(): void {
    for (const { source } of this.#inputs.splice(0)) if (source !== null) this.#exchange.close(source);
  }

  #encode(items: readonly Result[]): Uint8Array {
    const output: Uint8Array[] = [];
    const whole: Reply[] = [];
    const writeWhole = (): void => {
      this.#left -= whole.length;
      if (whole.length > 0) output.push(writeListItems(this.#form, whole.splice(0), this.#protocol));
    };
    for (const item of items) {
      if (this.#stringBytes > 0 && item.type === 'value' && item.value !== null) {
        writeWhole();
        output.push(item.value);
        this.#stringBytes -= item.value.length;
        if (this.#stringBytes === 0) output.push(CRLF);
      } else {
        whole.push(plainAnswer(item));
        if (item.type === 'pieces') this.#stringBytes = item.length;
      }
    }
    writeWhole();
    return joinInSlab(output);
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
