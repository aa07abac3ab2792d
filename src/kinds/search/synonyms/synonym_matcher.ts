/**
 * Matches any synonym of a word, the word included. All count as rare as the most common of them, as in Lucene. The query's own word
 * scores once more beside this, so a rare synonym never beats it.
 */

import type { WordMatcher } from '../match/list_matchers.ts';
import { Union } from '../match/matchers.ts';
import type { Scorer } from '../match/scorer.ts';

export class SynonymMatcher extends Union {
  /** Empty once they have the same rarity. */
  #uneven: readonly WordMatcher[];

  /** @param words Also those that this shard lacks, since another may have them. */
  constructor(words: readonly WordMatcher[]) {
    super(words);
    this.#uneven = words;
  }

  override score(scorer: Scorer): number {
    if (this.#uneven.length > 0) {
      const least = Math.min(...this.#uneven.map(({ rarity }) => rarity));
      for (const word of this.#uneven) word.rarity = least;
      this.#uneven = [];
    }
    return super.score(scorer);
  }
}
