/** The short scenarios that are worth keeping: each is the only one to reach some place of `src`. */
import type { SimRandom } from '../../env/random.ts';

export const CORPUS_BYTES_MAX = 1_900_000;

export interface Kept {
  /** Its line in the file. */
  readonly text: string;
  /** The places that it reaches. */
  readonly hits: Uint32Array;
  /** The events of its run, as a measure of its time that is the same on every machine. */
  readonly events: number;
}

/** What starting a cluster costs, and an event, in bytes of the file. */
const [START_COST, EVENT_COST] = [1500, 4];

export function costOf({ text, events }: Kept): number {
  return START_COST + text.length + EVENT_COST * events;
}

export class Corpus {
  /** In the order in which they were added. */
  readonly kept = new Set<Kept>();
  /** For each place, how many of the kept scenarios reach it, and how many runs have. */
  readonly #holders: Uint32Array;
  readonly #runs: Uint32Array;

  constructor(places: number) {
    this.#holders = new Uint32Array(places);
    this.#runs = new Uint32Array(places);
  }

  get bytes(): number {
    return [...this.kept].reduce((sum, { text }) => sum + Buffer.byteLength(text), 0);
  }

  readonly reaches = (place: number): boolean => this.#holders[place] > 0;

  /** Keeps the scenario if it reaches a new place, or if it is cheaper than its parent and can replace it. */
  offer(run: Kept, parent?: Kept): boolean {
    let isNew = false;
    for (const place of run.hits) {
      this.#runs[place]++;
      isNew ||= this.#holders[place] === 0;
    }
    const replaces =
      parent !== undefined &&
      this.kept.has(parent) &&
      costOf(run) < costOf(parent) &&
      this.ownPlacesOf(parent).every((place) => run.hits.includes(place));
    if (!isNew && !replaces) return false;
    this.kept.add(run);
    for (const place of run.hits) this.#holders[place]++;
    if (replaces) this.#remove(parent);
    return true;
  }

  /** The places that no other reaches. */
  ownPlacesOf({ hits }: Kept): number[] {
    const own: number[] = [];
    for (const place of hits) if (this.#holders[place] === 1) own.push(place);
    return own;
  }

  /** Drops those that add nothing, the dearest first. */
  prune(): void {
    for (const one of [...this.kept].sort((a, b) => costOf(b) - costOf(a)))
      if (this.ownPlacesOf(one).length === 0) this.#remove(one);
  }

  /** Drops those that add the least for their length, until the rest fit. */
  limit(bytesMax: number, worthOf: (place: number) => number): void {
    const yieldOf = (one: Kept): number =>
      this.ownPlacesOf(one).reduce((sum, place) => sum + worthOf(place), 0) / one.text.length;
    this.prune();
    while (this.bytes > bytesMax) {
      const rated = Array.from(this.kept, (one) => ({ one, rate: yieldOf(one) }));
      this.#remove(rated.reduce((worst, other) => (other.rate < worst.rate ? other : worst)).one);
    }
  }

  /** Favours cheap scenarios with places that few runs reach, since the code beside those is the least tried. */
  pick(random: SimRandom): Kept {
    const all = [...this.kept];
    const rated = Array.from({ length: 3 }, () => {
      const one = random.pick(all);
      return {
        one,
        rate: this.ownPlacesOf(one).reduce((sum, place) => sum + 1 / this.#runs[place], 0) / costOf(one),
      };
    });
    return rated.reduce((best, other) => (other.rate > best.rate ? other : best)).one;
  }

  #remove(one: Kept): void {
    this.kept.delete(one);
    for (const place of one.hits) this.#holders[place]--;
  }
}
