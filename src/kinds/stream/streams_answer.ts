/**
 * The answer of XREAD and XREADGROUP: the entries of several streams, as many as fit. A stream for which no space is left is omitted,
 * since an empty list would tell a consumer that nothing is pending.
 */

import { answerBytes } from '../../kv/operations/request_batch.ts';
import { wrongTypeResult } from '../../kv/records/live_keys.ts';
import { ZERO } from '../../kv/requests/answers.ts';
import { type Division, itemsOf, settled } from '../../kv/requests/division.ts';
import { ITEM_BYTES, type Point, type RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import {
  AnswerList,
  AnswerSpace,
  FITTING_BYTES_MAX,
  listResult,
  NOTHING,
  valueResult,
} from '../collection/answer_list.ts';

type Reading = RequestOf<'stream-read' | 'stream-deliver'>;

/** What a part of a command across shards answers if its first entry is longer than its share. */
const NO_SPACE = ZERO;
/** A stream's part of a result, and the result around it, besides the key and the entries. */
const STREAM_OVERHEAD_BYTES = 6 * ITEM_BYTES;

export type Streams = Pick<StreamsAnswer, keyof StreamsAnswer>;

export class StreamsAnswer {
  readonly #space: AnswerSpace;
  readonly #streams: Result[] = [];
  #key: Uint8Array = new Uint8Array(0);
  #entries = new AnswerList();

  constructor(request: Reading) {
    this.#space = new AnswerSpace(request.share);
  }

  /** The following entries are of that stream. */
  begin(key: Uint8Array): void {
    this.#key = key;
    this.#entries = new AnswerList();
  }

  wantsMore(count: number): boolean {
    return this.#entries.items.length < count && !this.#space.isFull;
  }

  /** Returns whether the entry fits. */
  add(entry: Result): boolean {
    const overheadBytes = this.#entries.items.length === 0 ? STREAM_OVERHEAD_BYTES + this.#key.length : 0;
    return this.#entries.addIfFits(entry, this.#space, overheadBytes);
  }

  end(listed: 'if-any' | 'even-empty'): void {
    const isEmpty = this.#entries.items.length === 0;
    if (isEmpty && (listed === 'if-any' || this.#space.isFull)) return;
    // The key is a view of the log entry, and an answer must own its bytes.
    const pair = listResult([valueResult(new Uint8Array(this.#key)), this.#entries.result()]);
    this.#streams.push(pair);
  }

  result(): Result {
    if (this.#streams.length > 0) return listResult(this.#streams, 'pair-map');
    return this.#space.isFull ? NO_SPACE : NOTHING;
  }
}

/**
 * One part for each key, since the answer keeps the order of the keys and a key may be named twice. The parts get equal shares of the
 * answer. If an entry is longer than its share, a second round gives its stream all the space that is left.
 */
export function divideByKey(request: Reading): Division {
  const parts = request.keys.map(
    (key, at): Reading => ({
      ...request,
      keys: [key],
      after: [request.after[at]],
      ...('fromLast' in request && { fromLast: [request.fromLast?.[at] === true] }),
    }),
  );
  const withShare = (part: Reading, share: number): Point => ({ ...part, share });
  return {
    parts: parts.map((part) => withShare(part, Math.floor(FITTING_BYTES_MAX / parts.length))),
    areIndependent: true,
    next(results) {
      const at = results.findIndex(({ type }) => type === NO_SPACE.type);
      if (at < 0) return settled(joinStreams(results));
      const hasEntries = results.flatMap(pairsOf).some((pair) => itemsOf(itemsOf(pair)[1]).length > 0);
      const left = results.reduce((bytes, result) => bytes - answerBytes(result), FITTING_BYTES_MAX);
      return {
        parts: [hasEntries ? withShare(parts[at], left) : parts[at]],
        join: ([again]) => joinStreams(results.with(at, again)),
      };
    },
  };
}

function joinStreams(results: readonly Result[]): Result {
  const streams = new AnswerList();
  try {
    for (const pair of results.flatMap(pairsOf)) streams.add(pair);
  } catch (error) {
    return wrongTypeResult(error);
  }
  return streams.items.length === 0 ? NOTHING : streams.result('pair-map');
}

/** The second item of a form is its list. */
function pairsOf(result: Result): readonly Result[] {
  return itemsOf(itemsOf(result)[1]);
}
