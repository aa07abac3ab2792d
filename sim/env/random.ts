/**
 * Seeded randomness: streams of integers, each named by a text seed.
 *
 * A stream is Alea (J. Baagøe) from the `seedrandom` package, which gives the same numbers on every platform. `fork` derives
 * a child stream from a label. The child depends only on the labels, not on earlier draws, so a change in one part of the
 * world does not reshuffle the others.
 */
import seedrandom from 'seedrandom';
import { assert } from '../../src/base/assert.ts';
import type { Random } from '../../src/io/random.ts';
import { finish, hashText, mix } from './trace.ts';

const TWO_TO_32 = 0x1_0000_0000;

export class SimRandom implements Random {
  readonly seed: string;
  /** A multiple of 2^-32, 0 <= n < 1. */
  readonly #next: () => number;
  readonly #nowUs: (() => number) | undefined;

  /** @param nowUs With it, a draw depends on the time and not on the draws of earlier instants. So dropping one event moves no other. */
  constructor(seed: string, nowUs?: () => number) {
    this.seed = seed;
    this.#nowUs = nowUs;
    this.#next = nowUs === undefined ? seedrandom.alea(seed) : drawByTime(seed, nowUs);
  }

  below(bound: number): number {
    // An unconditional `assert` would allocate its details on every draw.
    if (!Number.isInteger(bound) || bound < 1 || bound > TWO_TO_32) {
      assert(false, 'a bound is from 1 to 2^32', { bound });
    }
    // Redraw values above the last whole multiple of the bound, which would favour small results.
    const limit = TWO_TO_32 - (TWO_TO_32 % bound);
    for (;;) {
      const draw = this.#next() * TWO_TO_32;
      if (draw < limit) return draw % bound;
    }
  }

  /** True in `permille` of a thousand cases; draws nothing when the outcome is certain. */
  chance(permille: number): boolean {
    return this.#chanceOf(permille, 1000);
  }

  chancePerMillion(perMillion: number): boolean {
    return this.#chanceOf(perMillion, 1_000_000);
  }

  /** An integer, low <= n <= high. */
  between(low: number, high: number): number {
    // `below` rejects an empty range.
    return low === high ? low : low + this.below(high - low + 1);
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)];
  }

  /** Returns the child stream named `label`. */
  fork(label: string): SimRandom {
    return new SimRandom(`${this.seed}/${label}`, this.#nowUs);
  }

  #chanceOf(share: number, whole: number): boolean {
    if (share <= 0) return false;
    return share >= whole || this.below(whole) < share;
  }
}

function drawByTime(seed: string, nowUs: () => number): () => number {
  const stream = hashText(seed);
  let [lastUs, count] = [-1, 0];
  return () => {
    const us = nowUs();
    count = us === lastUs ? count + 1 : 0;
    lastUs = us;
    return finish(mix(mix(mix(stream, us | 0), (us / TWO_TO_32) | 0), count)) / TWO_TO_32;
  };
}
