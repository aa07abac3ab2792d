/**
 * The short scenarios that are worth their time. A hunt has little of it, so each case has a worth, in the unit of a run's cost.
 * A scenario's **profit** is the worth of the cases that no other reaches, less its cost. One without a profit goes.
 */
import type { SimRandom } from '../../../env/random.ts';

export interface Run {
  /** The numbers of the cases that it reaches, see `instrument.ts`. */
  readonly hits: Uint32Array;
  /** Thousands of function calls. */
  readonly cost: number;
}

interface Account {
  readonly id: number;
  ownWorth: number;
}

export class Corpus<Kept extends Run = Run> {
  /** The number of cases that it reaches. */
  cases = 0;
  cost = 0;
  readonly #worths: Uint16Array;
  readonly #kept = new Map<Kept, Account>();
  readonly #accounts: Account[] = [];
  /** For each case, how many of the kept scenarios reach it, and the XOR of their ids. That is the id of a sole holder. */
  readonly #holders: Uint32Array;
  readonly #ids: Uint32Array;

  /** @param worths By the number of each case. */
  constructor(worths: Uint16Array) {
    this.#worths = worths;
    this.#holders = new Uint32Array(worths.length);
    this.#ids = new Uint32Array(worths.length);
  }

  get kept(): Kept[] {
    return [...this.#kept.keys()];
  }

  reaches(hit: number): boolean {
    return this.#holders[hit] > 0;
  }

  add(run: Kept): void {
    const account = { id: this.#accounts.length, ownWorth: 0 };
    this.#accounts.push(account);
    this.#kept.set(run, account);
    this.cost += run.cost;
    for (const hit of run.hits) {
      const others = this.#holders[hit]++;
      if (others === 1) this.#accounts[this.#ids[hit]].ownWorth -= this.#worths[hit];
      else if (others === 0) {
        account.ownWorth += this.#worths[hit];
        this.cases++;
      }
      this.#ids[hit] ^= account.id;
    }
  }

  /** Adds the scenario, and drops those without a profit, the worst first. Returns whether it has stayed. */
  offer(run: Kept): boolean {
    this.add(run);
    while (this.#kept.size > 0) {
      const worst = this.#worstBy((worth, cost) => worth - cost);
      if (this.#ownWorthOf(worst) > worst.cost) break;
      this.#remove(worst);
    }
    return this.#kept.has(run);
  }

  /** Drops those that add the least for their cost, until the rest fit. */
  limit(costMax: number): void {
    while (this.cost > costMax) this.#remove(this.#worstBy((worth, cost) => worth / cost));
  }

  /** The worth of those of a kept scenario's cases that no other reaches. */
  ownWorthAmong(hits: Uint32Array): number {
    let worth = 0;
    for (const hit of hits) if (this.#holders[hit] === 1) worth += this.#worths[hit];
    return worth;
  }

  /** Best first, so that a hunt that is cut short loses the least. */
  ranked(): Kept[] {
    const ranked: Kept[] = [];
    while (this.#kept.size > 0) {
      ranked.unshift(this.#worstBy((worth, cost) => worth / cost));
      this.#remove(ranked[0]);
    }
    for (const run of ranked) this.add(run);
    return ranked;
  }

  /** Favours cheap scenarios with many cases of their own, since the code beside those is the least tried. */
  pick(random: SimRandom): Kept {
    const { kept } = this;
    const [one, other] = [random.pick(kept), random.pick(kept)];
    return this.#ownWorthOf(one) / one.cost > this.#ownWorthOf(other) / other.cost ? one : other;
  }

  #ownWorthOf(run: Kept): number {
    return this.#kept.get(run)?.ownWorth ?? 0;
  }

  /** Of equals, the newest. */
  #worstBy(rate: (ownWorth: number, cost: number) => number): Kept {
    const { kept } = this;
    const rates = kept.map((run) => rate(this.#ownWorthOf(run), run.cost));
    return kept[rates.lastIndexOf(Math.min(...rates))];
  }

  #remove(run: Kept): void {
    const id = this.#kept.get(run)?.id ?? 0;
    this.#kept.delete(run);
    this.cost -= run.cost;
    for (const hit of run.hits) {
      const others = --this.#holders[hit];
      this.#ids[hit] ^= id;
      if (others === 1) this.#accounts[this.#ids[hit]].ownWorth += this.#worths[hit];
      else if (others === 0) this.cases--;
    }
  }
}
