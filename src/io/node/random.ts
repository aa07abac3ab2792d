/** Random numbers from the system. They differ between processes, so election timeouts are unpredictable. */
import { randomFillSync } from 'node:crypto';
import type { Random } from '../random.ts';

/** Numbers are fetched in batches, because one system call costs as much as hundreds of draws. */
const POOL_DRAWS = 256;
const TWO_TO_32 = 2 ** 32;

export class NodeRandom implements Random {
  readonly #pool = new Uint32Array(POOL_DRAWS);
  #used = POOL_DRAWS;

  below(bound: number): number {
    if (!Number.isInteger(bound) || bound < 1 || bound > TWO_TO_32) {
      throw new RangeError(`a bound is an integer from 1 to 2^32, not ${bound}`);
    }
    // Redraw values at or above the last multiple of `bound`, which would bias the result. At most half are redrawn.
    const limit = TWO_TO_32 - (TWO_TO_32 % bound);
    for (;;) {
      const draw = this.#next();
      if (draw < limit) return draw % bound;
    }
  }

  #next(): number {
    if (this.#used === POOL_DRAWS) {
      randomFillSync(this.#pool);
      this.#used = 0;
    }
    return this.#pool[this.#used++];
  }
}
