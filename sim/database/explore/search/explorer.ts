/**
 * Searches for the code that no short scenario has tried, as AFL does: it keeps each scenario that reaches new cases, and makes
 * further ones from those. Each way of making them gets a fixed share of the time.
 */

import { SimRandom } from '../../../env/random.ts';
import type { Failure } from '../../world/result.ts';
import { decodeShortScenario, encodeShortScenario } from '../scenario_file.ts';
import type { ShortScenario } from '../short_scenario.ts';
import { Corpus } from './corpus.ts';
import type { Explored, ExploreOrder } from './explore_worker.ts';
import { trimmed } from './smaller.ts';

const SHARES = { recovery: 50, fast: 12, full: 7, talks: 5, mutate: 12, trim: 14 };
type Way = keyof typeof SHARES;

export type Play = (order: ExploreOrder) => Promise<Explored>;

export class Explorer {
  readonly corpus: Corpus<Explored>;
  runs = 0;
  operations = 0;
  /** The operations of the runs at the fast speed. */
  fastOperations = 0;
  readonly spentMs: Record<Way, number> = {
    recovery: 0,
    fast: 0,
    full: 0,
    talks: 0,
    mutate: 0,
    trim: 0,
  };
  readonly #random: SimRandom;
  readonly #onFailure: (text: string, failure: Failure) => void;
  /** How often each has been trimmed in vain. */
  readonly #trims = new WeakMap<Explored, number>();
  /** Each way counts its own, so that a seed draws the same new scenarios however the time is shared. */
  readonly #orders: Partial<Record<Way, number>> = {};

  constructor(worths: Uint16Array, seed: string, onFailure: (text: string, failure: Failure) => void) {
    this.corpus = new Corpus(worths);
    this.#random = new SimRandom(seed);
    this.#onFailure = onFailure;
  }

  async replay(text: string, play: Play): Promise<void> {
    const run = await play({ replay: text });
    if (this.#holds(run)) this.corpus.add(run);
  }

  /** Makes and runs one scenario. Several threads may each be in a step. */
  async step(play: Play): Promise<void> {
    const { corpus, spentMs } = this;
    const usedOf = (way: Way): number => spentMs[way] / SHARES[way];
    const way =
      corpus.cases === 0
        ? 'fast'
        : (Object.keys(SHARES) as Way[]).reduce((one, other) => (usedOf(other) < usedOf(one) ? other : one));
    const startedAt = performance.now();
    const run = await play(this.#orderOf(way));
    spentMs[way] += performance.now() - startedAt;
    if (way === 'fast') this.fastOperations += run.operations;
    if (this.#holds(run)) corpus.offer(run);
  }

  #orderOf(way: Way): ExploreOrder {
    const [corpus, random] = [this.corpus, this.#random];
    this.#orders[way] = (this.#orders[way] ?? 0) + 1;
    const seed = `${random.seed}/${way}/${this.#orders[way]}`;
    if (way === 'recovery' || way === 'fast' || way === 'full' || way === 'talks') return { draw: way, seed };
    if (way === 'trim') return { replay: encodeShortScenario(this.#nextTrimmed()) };
    const parent = corpus.pick(random);
    return { mutate: parent.text, focus: this.#focusOf(parent), other: corpus.pick(random).text, seed };
  }

  /** For each step, the worth of the scenario's own cases that it reaches first, less its cost. */
  #profitsOf({ hits, readings }: Explored): number[] {
    return readings.slice(1).map((after, at) => {
      const before = readings[at];
      return this.corpus.ownWorthAmong(hits.subarray(before.hits, after.hits)) - (after.cost - before.cost);
    });
  }

  /** One of the steps for which the scenario is kept. */
  #focusOf(run: Explored): number {
    const useful = this.#profitsOf(run).flatMap((profit, at) => (profit > 0 ? at : []));
    return useful.length > 0 ? this.#random.pick(useful) : Math.max(0, run.readings.length - 2);
  }

  #nextTrimmed(): ShortScenario {
    const hopeOf = (run: Explored): number => run.cost / 3 ** (this.#trims.get(run) ?? 0);
    const dearest = this.corpus.kept.reduce((one, other) => (hopeOf(other) > hopeOf(one) ? other : one));
    this.#trims.set(dearest, (this.#trims.get(dearest) ?? 0) + 1);
    return trimmed(decodeShortScenario(dearest.text), this.#profitsOf(dearest), this.#random);
  }

  #holds(run: Explored): boolean {
    this.runs++;
    this.operations += run.operations;
    if (run.failure !== null) this.#onFailure(run.text, run.failure);
    return run.failure === null;
  }
}
