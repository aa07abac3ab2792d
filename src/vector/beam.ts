/**
 * The beam of a search: the nearest vectors found so far, as pairs of a point (the vector's address) and a rank (its
 * distance as a sortable integer). They are sorted by rank, and among equal ranks the one added first comes first.
 */

const EXPANDED = 1 << 31;
const RANK_MAX = 0x7fff_ffff;
/** Up to this many entries, a loop shifts them faster than `copyWithin`. */
const LOOP_PLACES_MAX = 96;

export class Beam {
  size = 0;
  /** A candidate may be added only if its rank (its distance as an integer) is below this. */
  limit = RANK_MAX;
  #capacity = 0;
  /** The search has already visited the neighbours of all candidates before this position. */
  #cursor = 0;
  /** Two words per candidate: its rank (its distance as an integer), then its address. */
  #words = new Int32Array(0);
  /** The same memory as doubles, to move both words of a candidate at once. Addresses are below 2^30, so none is NaN. */
  #pairs = new Float64Array(0);

  get capacity(): number {
    return this.#capacity;
  }

  reset(capacity: number): void {
    this.size = 0;
    this.restart(capacity);
  }

  /** Keeps the nearest `capacity` candidates, as if none had been expanded. */
  restart(capacity: number): void {
    if (capacity > this.#pairs.length) {
      const pairs = new Float64Array(capacity);
      pairs.set(this.#pairs);
      this.#pairs = pairs;
      this.#words = new Int32Array(pairs.buffer);
    }
    this.#capacity = capacity;
    this.#cursor = 0;
    this.size = Math.min(this.size, capacity);
    this.limit = this.size === capacity ? this.rankAt(capacity - 1) : RANK_MAX;
    for (let place = 0; place < this.size; place++) this.#words[2 * place + 1] &= ~EXPANDED;
  }

  /** Drops the candidates at this address and above. Call `restart` next. */
  keepBelow(end: number): void {
    let kept = 0;
    for (let place = 0; place < this.size; place++)
      if (this.pointAt(place) < end) this.#pairs[kept++] = this.#pairs[place];
    this.size = kept;
  }

  rankAt(place: number): number {
    return this.#words[2 * place];
  }

  pointAt(place: number): number {
    return this.#words[2 * place + 1] & ~EXPANDED;
  }

  has(point: number): boolean {
    for (let place = 0; place < this.size; place++) if (this.pointAt(place) === point) return true;
    return false;
  }

  /** The caller must check that `rank` is below `limit`. */
  add(rank: number, point: number): void {
    const words = this.#words;
    const pairs = this.#pairs;
    if (this.size < this.#capacity) this.size++;
    const last = this.size - 1;
    let place = 0;
    for (let span = last; span > 0; span >>= 1) {
      // Branchless binary search: a branch would be mispredicted half the time.
      place += -Number(words[2 * (place + (span >> 1))] <= rank) & (span - (span >> 1));
    }
    if (last - place > LOOP_PLACES_MAX) pairs.copyWithin(place + 1, place, last);
    else for (let at = last; at > place; at--) pairs[at] = pairs[at - 1];
    words[2 * place] = rank;
    words[2 * place + 1] = point;
    if (place < this.#cursor) this.#cursor = place;
    if (this.size === this.#capacity) this.limit = words[2 * last];
  }

  /** Returns the nearest candidate whose neighbours are not visited yet, and marks it. Returns 0 if there is none. */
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
