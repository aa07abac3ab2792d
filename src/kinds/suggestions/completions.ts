/**
 * Finds the best suggestions for a prefix, by branch and bound. A block's peaks give the exact best score below it, so the search
 * enters the blocks in that order and stops at the first that cannot beat what it has. Its cost follows the number of results, and not
 * the number of suggestions with the prefix.
 *
 * The score is that of Redis: the weight, divided by the root of one plus the difference in length, and much less after a typing
 * mistake. Equal scores come in the order of their keys.
 */

import { type ByteText, bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { utf8 } from '../../codec/bytes.ts';
import { Refused } from '../../kv/records/live_keys.ts';
import { answerTooLong } from '../../kv/requests/answers.ts';
import { ANSWER_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Work } from '../../kv/work.ts';
import { decodedText } from '../search/define/text.ts';
import { folded } from '../search/folding.ts';
import { Best } from '../search/match/best.ts';
import { BLOCK_ITEMS, type Dictionary, type Span } from './dictionary.ts';
import { AFTER_ALL, charactersIn, eachPeak, keyOf } from './entry.ts';

export interface Completion {
  readonly key: ByteText;
  readonly score: number;
}

export interface Wanted {
  readonly prefix: ByteText;
  readonly count: number;
  /** The prefix may have one character too many, too few, or wrong. */
  readonly isFuzzy: boolean;
}

/** Keys that all have the prefix, or all have it with one mistake. */
interface Range extends Span {
  readonly factor: number;
}

/** It takes the place of the weight of a suggestion that is the whole prefix in lower case. */
const WHOLE_WEIGHT = 2 ** 31;
/** e to the power of -2. `Math.exp` may differ between the versions of Node. */
const MISTAKE_FACTOR = 0.1353352832366127;
/** The memory of a completion, besides its key. */
const COMPLETION_BYTES = 128;

/** The best first. @throws Refused if they are too many for an answer. */
export function* completions(dictionary: Dictionary, { prefix, count, isFuzzy }: Wanted): Work<Completion[]> {
  const start = folded(prefix);
  const search = new Search(dictionary, prefix.length, count);
  // The two differ for a final sigma and a sharp s.
  for (const text of new Set([start, byteTextOf(utf8(decodedText(prefix).toLowerCase()))]))
    search.addWhole(text);
  yield* search.walk({ start, end: start + AFTER_ALL, factor: 1 });
  for (const span of isFuzzy ? mistakenSpans(dictionary, start) : []) {
    if (span !== null) yield* search.walk({ ...span, factor: MISTAKE_FACTOR });
    else yield dictionary.takeCost();
  }
  return yield* search.best.sorted();
}

class Search {
  readonly best: Best<Completion>;
  readonly #dictionary: Dictionary;
  readonly #prefixBytes: number;
  /** The keys that `addWhole` has taken. */
  readonly #whole = new Set<ByteText>();
  #heldBytes = 0;

  constructor(dictionary: Dictionary, prefixBytes: number, count: number) {
    this.best = new Best(count, compare);
    this.#dictionary = dictionary;
    this.#prefixBytes = prefixBytes;
  }

  /** Redis compares a suggestion's characters with the prefix's bytes, and rounds each step to 32 bits. */
  #scoreOf(length: number, weight: number, factor: number): number {
    return Math.fround(Math.fround(weight * factor) / Math.sqrt(1 + Math.abs(length - this.#prefixBytes)));
  }

  /** Puts the suggestion with this text first, if there is one. */
  addWhole(text: ByteText): void {
    const key = keyOf(bytesOfText(text));
    if (this.#dictionary.weightOf(key) === null) return;
    this.#whole.add(key);
    this.#add({ key, score: this.#scoreOf(charactersIn(text).length, WHOLE_WEIGHT, 1) });
  }

  #add(completion: Completion): void {
    const dropped = this.best.add(completion);
    this.#heldBytes += completion.key.length - (dropped?.key.length ?? -COMPLETION_BYTES);
    if (this.#heldBytes > ANSWER_BYTES_MAX) throw new Refused(answerTooLong());
  }

  walk(range: Range): Work<void> {
    const dictionary = this.#dictionary;
    return dictionary.countIn(0, range) <= 2 * BLOCK_ITEMS.value
      ? this.#enter(0, range, range)
      : this.#enter(dictionary.height, { start: '', end: AFTER_ALL }, range);
  }

  /** Visits a level's items in a span, the best first. */
  *#enter(level: number, span: Span, range: Range): Work<void> {
    const items = this.#dictionary.itemsIn(level, span);
    const reached: (Completion & Span)[] = [];
    for (const [at, { start, peaks }] of items.entries()) {
      const end = items[at + 1]?.start ?? span.end;
      if (start >= range.end || (level === 0 ? start < range.start : end <= range.start)) continue;
      let score = Number.NEGATIVE_INFINITY;
      eachPeak(peaks, (length, weight) => {
        score = Math.max(score, this.#scoreOf(length, weight, range.factor));
      });
      reached.push({ key: start, score, start, end });
    }
    yield this.#dictionary.takeCost() + reached.length;
    for (const item of reached.sort(compare)) {
      const { worst } = this.best;
      if (worst !== undefined && compare(item, worst) >= 0) return;
      if (level > 0) yield* this.#enter(level - 1, item, range);
      else if (!this.#whole.has(item.key)) this.#add({ key: item.key, score: item.score });
    }
  }
}

function compare(one: Completion, other: Completion): number {
  if (one.score !== other.score) return one.score > other.score ? -1 : 1;
  return Number(one.key > other.key) - Number(one.key < other.key);
}

/**
 * The keys that have the prefix only after one edit. The edit can always be put at the first character in which a key differs, so the
 * spans do not overlap. Only the characters that the dictionary has at that place are tried. Null stands for a pause.
 */
function* mistakenSpans(dictionary: Dictionary, prefix: ByteText): Generator<Span | null> {
  let same = '';
  for (const own of charactersIn(prefix)) {
    const rest = prefix.slice(same.length + own.length);
    if (rest === '') {
      yield { start: same, end: prefix };
      yield { start: prefix + AFTER_ALL, end: same + AFTER_ALL };
      return;
    }
    for (let key = dictionary.keyFrom(`${same}\x01`); key < same + AFTER_ALL;) {
      const [other] = charactersIn(key.slice(same.length, same.length + 4));
      // The key has another character, one more, or one less.
      const tails =
        other === own ? [] : [other + rest, other + own + rest, ...(rest.startsWith(other) ? [rest] : [])];
      for (const tail of new Set(tails))
        if (!tails.some((shorter) => shorter !== tail && tail.startsWith(shorter)))
          yield { start: same + tail, end: same + tail + AFTER_ALL };
      yield null;
      key = dictionary.keyFrom(same + other + AFTER_ALL);
    }
    same += own;
  }
}
