/** The nearest points met so far, in order of rank; among equals the first one met stays in front. */

const EXPANDED = 1 << 31;
const RANK_MAX = 0x7fff_ffff;
/** Up to so many places a loop makes room faster than `copyWithin`. */
const LOOP_PLACES_MAX = 96;

export class Beam {
  size = 0;
  /** Only a rank below this gets in. */
  limit = RANK_MAX;
  #capacity = 0;
  /** All points before this place are expanded. */
  #cursor = 0;
  /** Rank and point by turns. */
  #words = new Int32Array(0);
  /** The same memory, to move both at once. Points are below 2^30, so no pair reads as NaN. */
  #pairs = new Float64Array(0);

  reset(capacity: number): void {
    if (capacity > this.#pairs.length) {
      this.#pairs = new Float64Array(capacity);
      this.#words = new Int32Array(this.#pairs.buffer);
    }
    this.#capacity = capacity;
    this.#cursor = 0;
    this.size = 0;
    this.limit = RANK_MAX;
  }

  rankAt(place: number): number {
    return this.#words[2 * place];
  }

  pointAt(place: number): number {
    return this.#words[2 * place + 1] & ~EXPANDED;
  }

  /** `rank` is below `limit`. */
  add(rank: number, point: number): void {
    const words = this.#words;
    const pairs = this.#pairs;
    if (this.size < this.#capacity) this.size++;
    const last = this.size - 1;
    let place = 0;
    for (let span = last; span > 0; span >>= 1) {
      // Without a branch: the processor would guess half of them wrong.
      place += -Number(words[2 * (place + (span >> 1))] <= rank) & (span - (span >> 1));
    }
    if (last - place > LOOP_PLACES_MAX) pairs.copyWithin(place + 1, place, last);
    else for (let at = last; at > place; at--) pairs[at] = pairs[at - 1];
    words[2 * place] = rank;
    words[2 * place + 1] = point;
    if (place < this.#cursor) this.#cursor = place;
    if (this.size === this.#capacity) this.limit = words[2 * last];
  }

  /** The nearest point that this has not returned yet; 0: none. */
  expand(): number {
    const words = this.#words;
    for (let place = this.#cursor; place < this.size; place++) {
      const point = words[2 * place + 1];
      if (point < 0) continue;
      words[2 * place + 1] = point | EXPANDED;
      this.#cursor = place + 1;
      return point;
    }
    return 0;
  }
}
