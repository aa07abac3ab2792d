/**
 * Draws command arguments. There are few keys, so that commands collide, and most values suit the commands that read them.
 *
 * A word in angle brackets is a placeholder, such as a key's revision, that is filled in when the command is sent. So a
 * scenario keeps its meaning when it is shrunk.
 */

import type { SimRandom } from '../env/random.ts';

/** The protocol that a command is sent in. */
export type Dialect = 'text' | 'resp';

/** The last key is so long that its SCAN cursor would exceed 2^53. */
const KEYS = { number: ['n1', 'n2'], json: ['j1', 'j2'], text: ['t', 'ta', 'tb', 'text-of-many-bytes'] };
export const ALL_KEYS = Object.values(KEYS).flat();
/** The largest and smallest 64-bit integers. */
const EXTREMES = ['9223372036854775807', '-9223372036854775808'];

export class Draws {
  /** The protocol of the command. In the text protocol only the last word may contain spaces. */
  readonly as: Dialect;
  readonly #random: SimRandom;

  constructor(random: SimRandom, as: Dialect) {
    this.#random = random;
    this.as = as;
  }

  pick<T>(items: readonly T[]): T {
    return this.#random.pick(items);
  }

  chance(permille: number): boolean {
    return this.#random.chance(permille);
  }

  /** Draws a key, usually one that holds values of this kind. */
  key(kind: keyof typeof KEYS | 'any' = 'any'): string {
    return kind === 'any' || this.chance(200) ? this.pick(ALL_KEYS) : this.pick(KEYS[kind]);
  }

  keys(): string[] {
    return this.some(() => this.key());
  }

  pattern(): string {
    return this.pick([
      '*',
      't*',
      'n*',
      'text-of*',
      'n?',
      '*1',
      't',
      't[a-c]',
      '[^t]*',
      '*-*y*',
      '?\\2',
      '[nj][2-1]',
    ]);
  }

  /** Draws one to three items. */
  some<T>(draw: () => T): T[] {
    return Array.from({ length: this.#random.between(1, 3) }, draw);
  }

  integer(): string {
    return String(this.#random.between(-20, 20));
  }

  json(): string {
    const odd = [
      '{"s":"","a.b":{"c":"}"},"n":2}',
      '{"l":["\\"]",{"":[],"x":"\\\\"},""],"n":3}',
      '[[],"",{}]',
    ];
    return this.pick(['{"n":1,"l":[1,{"x":"y"}]}', '{"n":-7,"s":"text"}', '[1,2,3]', '5', ...odd]);
  }

  /** A document, or a part of one. */
  jsonPart(): string {
    return this.pick(['1', '"w"', '{"x":2}', '[0]', 'null', this.chance(500) ? 'oops' : 'true']);
  }

  path(): string {
    const ofObject = [
      'n',
      'n',
      's',
      'l',
      'l[0]',
      'l[1].x',
      'l[2]',
      'new',
      'no.such',
      '["s"]',
      '["a.b"]',
      '["a.b"].c',
    ];
    return this.pick([...ofObject, '$', '[0]', '[1]', '[3]', '[9]', 'a..b']);
  }

  /** Draws a number, a document or a text, depending on the key's name. */
  valueFor(key: string): string {
    if (key.startsWith('n')) return this.chance(200) ? this.pick(EXTREMES) : this.integer();
    return key.startsWith('j') ? this.json() : this.text();
  }

  /** Draws a text that is very likely new. */
  text(): string {
    const text = `v${this.#random.below(100_000)}${'.'.repeat(this.pick([0, 0, 5, 200]))}`;
    return this.as === 'resp' && this.chance(100) ? this.odd(text) : text;
  }

  /** Adds spaces, quotes or line ends to the text, or returns the empty string. */
  odd(text: string): string {
    const ends = this.as === 'resp' ? ['\r\n', '\n', '\r'] : ['\r.'];
    return this.pick([
      '',
      ` ${text}`,
      `${text} `,
      `${text}  VALUE "${text}`,
      ...ends.map((end) => text + end),
    ]);
  }

  pair(): [string, string] {
    const key = this.key();
    return [key, this.valueFor(key)];
  }

  /** Draws an expiry option of SET or GETEX. Some expire during the run, others after it. */
  expiry(): string[] {
    if (this.chance(100)) return ['EX', this.pick(['0', 'soon'])];
    return this.pick([
      ['EX', this.pick(['1', '100', '1000'])],
      ['PX', this.shortMs()],
      ['PX', this.shortMs()],
      ['EXAT', '<seconds+2>'],
      ['PXAT', `<ms+${this.shortMs()}>`],
    ]);
  }

  shortMs(): string {
    return String(this.pick([1, 200, 3000, 60_000]));
  }
}
