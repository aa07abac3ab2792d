/**
 * The union of many words or tags, read one list after another into a set. It needs a bit for each document, and its score if that
 * is wanted, but nothing for each list. It takes only documents that the view shows.
 */

import type { Holder } from '../../../kv/records/read_memory.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import { billShown, holdShown, memoryOfSets } from './hidden.ts';
import { IdNumbers, IdSet, LISTED_ID_BYTES, LISTED_NUMBER_BYTES, PAGE_IDS } from './id_set.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';
import type { ListMatcher } from './list_matchers.ts';
import { END, type Matcher, type Positions } from './matchers.ts';
import type { Scorer } from './scorer.ts';

const POSTING_WORK = 30;
const SCORE_WORK = 100;
const POSITIONS_BYTES = 200;
const POSITION_BYTES = 12;

export class Expansion implements Matcher {
  readonly #view: IndexView;
  readonly #scorer: Scorer | null;
  readonly #ids: IdSet;
  readonly #scores: IdNumbers;
  /** By page and by id, those of each word. Null if nothing compares positions. */
  readonly #positions: Map<number, Map<number, Positions[]>> | null;
  #id = 0;

  constructor(view: IndexView, scorer: Scorer | null, positions: 'kept' | 'unused') {
    const memory: Holder = memoryOfSets(view);
    this.#view = view;
    this.#scorer = scorer;
    this.#ids = new IdSet(memory);
    this.#scores = new IdNumbers(memory);
    this.#positions = positions === 'kept' ? new Map() : null;
  }

  get size(): number {
    return Math.min(this.#ids.size, this.#view.counts.documents);
  }

  get inner(): readonly Positions[] | undefined {
    return this.#positions?.get(Math.floor(this.#id / PAGE_IDS))?.get(this.#id);
  }

  /** Reads the list, and closes it. The order of the lists is that of the sum of their scores. */
  *add(list: ListMatcher): Steps<void> {
    const view = this.#view;
    const scorer = this.#scorer;
    for (let id = list.candidate(1); id !== END; id = list.candidate(id + 1)) {
      if (list.matches(id) && view.shows(id)) {
        this.#ids.add(id);
        if (scorer !== null)
          this.#scores.set(id, scorer.unite(this.#scores.get(id) ?? 0, list.score(scorer)));
        if (this.#positions !== null) this.#keep(this.#positions, id, list.positions());
        billShown(view, LOOKUP_WORK);
        holdShown(view, LISTED_ID_BYTES + (scorer === null ? 0 : LISTED_NUMBER_BYTES));
      }
      if (view.reading.spend(scorer === null ? POSTING_WORK : SCORE_WORK)) yield;
    }
    list.close();
  }

  candidate(from: number): number {
    return this.#ids.candidate(from);
  }

  matches(id: number): boolean {
    this.#id = id;
    return this.#ids.matches(id);
  }

  score(): number {
    return this.#scores.get(this.#id) ?? 0;
  }

  #keep(pages: Map<number, Map<number, Positions[]>>, id: number, positions: Positions): void {
    const number = Math.floor(id / PAGE_IDS);
    const page = pages.get(number) ?? new Map<number, Positions[]>();
    const words = page.get(id);
    if (words !== undefined) words.push(positions.slice());
    else pages.set(number, page.set(id, [positions.slice()]));
    this.#view.reading.hold(POSITIONS_BYTES + POSITION_BYTES * positions.length);
  }
}
