/**
 * Searches for the code that no short scenario has tried, as AFL does: it keeps each scenario that reaches a new place, and makes
 * further ones from those. Each way of making them gets a fixed share of the time.
 */

import { SimRandom } from '../../env/random.ts';
import type { Failure } from '../../world/result.ts';
import { decodeShortScenario, encodeShortScenario } from '../scenario_file.ts';
import type { ShortScenario } from '../short_scenario.ts';
import { Corpus, type Kept } from './corpus.ts';
import type { Explored, ExploreOrder } from './explore_worker.ts';
import { everyMishap } from './mutate.ts';

const SHARES = { fast: 20, full: 15, mutate: 40, trim: 15, sweep: 10 };
type Way = keyof typeof SHARES;

/** A sweep replays its scenario for each mishap at each point, so that must be short. */
const SWEPT_EVENTS_MAX = 1500;
const SWEPT_POINTS_MAX = 40;
const PRUNE_EVERY_RUNS = 200;

export type Play = (order: ExploreOrder) => Promise<Explored>;

export class Explorer {
  readonly corpus: Corpus;
  runs = 0;
  operations = 0;
  /** The operations of the runs at the fast speed. */
  fastOperations = 0;
  readonly spentMs: Record<Way, number> = { fast: 0, full: 0, mutate: 0, trim: 0, sweep: 0 };
  readonly #random: SimRandom;
  readonly #onFailure: (text: string, failure: Failure) => void;
  readonly #trimmed = new WeakSet<Kept>();
  #sweep: Iterator<ShortScenario> = [].values();
  #orders = 0;

  constructor(places: number, seed: string, onFailure: (text: string, failure: Failure) => void) {
    this.corpus = new Corpus(places);
    this.#random = new SimRandom(seed);
    this.#onFailure = onFailure;
  }

  async replay(text: string, play: Play): Promise<void> {
    this.#take(await play({ replay: text }));
  }

  /** Makes and runs one scenario. Several threads may each be in a step. */
  async step(play: Play): Promise<void> {
    const { corpus, spentMs } = this;
    const usedOf = (way: Way): number => spentMs[way] / SHARES[way];
    const way =
      corpus.kept.size === 0
        ? 'fast'
        : (Object.keys(SHARES) as Way[]).reduce((one, other) => (usedOf(other) < usedOf(one) ? other : one));
    const startedAt = performance.now();
    const [order, parent] = this.#orderOf(way);
    const run = await play(order);
    spentMs[way] += performance.now() - startedAt;
    if (way === 'fast') this.fastOperations += run.operations;
    // One that has shrunk much may shrink further.
    if ('trim' in order && 3 * run.text.length > 2 * order.trim.length) this.#trimmed.add(run);
    this.#take(run, parent);
    if (this.runs % PRUNE_EVERY_RUNS === 0) corpus.prune();
  }

  #orderOf(way: Way): [order: ExploreOrder, parent?: Kept] {
    const [corpus, random] = [this.corpus, this.#random];
    const seed = `${random.seed}/${++this.#orders}`;
    if (way === 'fast' || way === 'full') return [{ draw: way, seed }];
    const swept = way === 'sweep' ? this.#nextSwept() : undefined;
    if (swept !== undefined) return [{ replay: encodeShortScenario(swept) }];
    const [longest] =
      way === 'trim'
        ? [...corpus.kept]
            .filter((one) => !this.#trimmed.has(one))
            .sort((a, b) => b.text.length - a.text.length)
        : [];
    if (longest !== undefined) {
      this.#trimmed.add(longest);
      return [{ trim: longest.text, places: corpus.ownPlacesOf(longest) }, longest];
    }
    const parent = corpus.pick(random);
    return [{ mutate: parent.text, other: corpus.pick(random).text, seed }, parent];
  }

  #nextSwept(): ShortScenario | undefined {
    const next = this.#sweep.next();
    if (next.done !== true) return next.value;
    const { text, events, points } = this.corpus.pick(this.#random) as Explored;
    const steps = [...points.keys()].filter((at) => points[at] > 0 && points[at] <= SWEPT_POINTS_MAX);
    if (events <= SWEPT_EVENTS_MAX && steps.length > 0)
      this.#sweep = everyMishap({ scenario: decodeShortScenario(text), points }, this.#random.pick(steps));
    return undefined;
  }

  #take(run: Explored, parent?: Kept): void {
    this.runs++;
    this.operations += run.operations;
    if (run.failure === null) this.corpus.offer(run, parent);
    else this.#onFailure(run.text, run.failure);
  }
}
