/**
 * Redis' patterns over bytes: `*`, `?`, `[abc]`, `[^a-c]`, and `\` before a byte that stands for itself.
 *
 * The literal prefix is compared as it is. The rest runs as a bit-parallel automaton (Shift-And: Navarro and Raffinot, "Flexible
 * Pattern Matching in Strings", chapter 4), so nothing backtracks: a key costs one step a byte for each 32 places of the pattern.
 */

const [STAR, ANY, OPEN, CLOSE, NOT, TO, ESCAPE] = [...'*?[]^-\\'].map((sign) => sign.charCodeAt(0));
const BYTES = 256;

/** The most bytes that a pattern may have after its literal prefix. */
export const GLOB_REST_BYTES_MAX = 1024;

/** The bytes that every match begins with, and the rest of the pattern. */
export function splitGlob(pattern: Uint8Array): { prefix: Uint8Array; rest: Uint8Array } {
  const prefix = new Uint8Array(pattern.length);
  let length = 0;
  let at = 0;
  for (; at < pattern.length; at++) {
    if (pattern[at] === STAR || pattern[at] === ANY || pattern[at] === OPEN) break;
    if (pattern[at] === ESCAPE && at + 1 < pattern.length) at++;
    prefix[length++] = pattern[at];
  }
  return { prefix: prefix.subarray(0, length), rest: pattern.subarray(at) };
}

export function matchesAnything(pattern: Uint8Array): boolean {
  return pattern.length > 0 && pattern.every((byte) => byte === STAR);
}

export class Glob {
  readonly prefix: Uint8Array;
  /** Null if any suffix matches. */
  readonly #rest: Automaton | null;

  constructor(pattern: Uint8Array) {
    const { prefix, rest } = splitGlob(pattern);
    this.prefix = prefix;
    this.#rest = matchesAnything(rest) ? null : new Automaton(rest);
  }

  /** Whether the key matches from `start` on. */
  matches(key: Uint8Array, start = 0): boolean {
    const { prefix } = this;
    for (let at = 0; at < prefix.length; at++) if (key[start + at] !== prefix[at]) return false;
    return this.#rest?.accepts(key, start + prefix.length) ?? true;
  }
}

/** Bit n of the state is set if the pattern's first n places match. A place is a literal byte, `?` or `[...]`, not `*`. */
class Automaton {
  readonly #words: number;
  /** For each byte value, a bit mask of the pattern positions that accept it. */
  readonly #entered: Int32Array;
  /** A bit mask of the pattern positions followed by `*`. They stay matched whatever byte comes next. */
  readonly #kept: Int32Array;
  readonly #state: Int32Array;
  #places = 0;

  constructor(pattern: Uint8Array) {
    this.#words = (pattern.length >> 5) + 1;
    this.#entered = new Int32Array(BYTES * this.#words);
    this.#kept = new Int32Array(this.#words);
    this.#state = new Int32Array(this.#words);
    const allowed = new Uint8Array(BYTES);
    for (let at = 0; at < pattern.length; at++) {
      if (pattern[at] === STAR) {
        this.#kept[this.#places >> 5] |= 1 << this.#places;
        continue;
      }
      at = readPatternToken(pattern, at, allowed);
      const place = ++this.#places;
      for (let byte = 0; byte < BYTES; byte++)
        this.#entered[byte * this.#words + (place >> 5)] |= allowed[byte] << place;
    }
  }

  accepts(key: Uint8Array, start: number): boolean {
    const state = this.#state;
    // A call of `fill` would cost more than a short key.
    for (let word = 0; word < this.#words; word++) state[word] = word === 0 ? 1 : 0;
    for (let at = start; at < key.length; at++) {
      const row = key[at] * this.#words;
      let carry = 0;
      for (let word = 0; word < this.#words; word++) {
        const before = state[word];
        state[word] = (((before << 1) | carry) & this.#entered[row + word]) | (before & this.#kept[word]);
        carry = before >>> 31;
      }
    }
    return (state[this.#places >> 5] & (1 << this.#places)) !== 0;
  }
}

/** Marks the bytes that the literal, `?` or `[...]` at `start` accepts, and returns its last offset. `]` may be missing. */
function readPatternToken(pattern: Uint8Array, start: number, allowed: Uint8Array): number {
  let at = start;
  if (pattern[at] !== OPEN) {
    allowed.fill(pattern[at] === ANY ? 1 : 0);
    if (pattern[at] === ESCAPE && at + 1 < pattern.length) at++;
    allowed[pattern[at]] = 1;
    return at;
  }
  const mark = pattern[++at] === NOT ? 0 : 1;
  allowed.fill(1 - mark);
  for (at += 1 - mark; at < pattern.length && pattern[at] !== CLOSE; at++) {
    if (pattern[at] === ESCAPE && at + 1 < pattern.length) allowed[pattern[++at]] = mark;
    else if (pattern[at + 1] === TO && at + 2 < pattern.length) {
      allowed.fill(mark, Math.min(pattern[at], pattern[at + 2]), Math.max(pattern[at], pattern[at + 2]) + 1);
      at += 2;
    } else allowed[pattern[at]] = mark;
  }
  return at;
}
