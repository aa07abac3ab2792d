/**
 * Words for an explorer's commands: few keys of different kinds, so that commands meet each other, and values that most of
 * them can do something with.
 *
 * A word in angle brackets stands for what is known only when the command is sent, such as the revision of a key. So a
 * schedule that was made small goes on meaning the same (see `Conversation.resolve`).
 */

import type { SimRandom } from '../../env/random.ts';
import type { Dialect } from '../clients/dialect.ts';

/** The last is too long for a cursor below 2^53. */
const KEYS = { number: ['n1', 'n2'], json: ['j1', 'j2'], text: ['t', 'ta', 'tb', 'text-of-many-bytes'] };
const ANY_KEY = Object.values(KEYS).flat();
/** Of 64 bits: one more is too much. */
const EXTREMES = ['9223372036854775807', '-9223372036854775808'];

export class Draws {
  /** The dialect of the command that the words are for: in lines of text only the last word may hold spaces. */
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

  /** Mostly one of those that hold values of this kind. */
  key(kind: keyof typeof KEYS | 'any' = 'any'): string {
    return kind === 'any' || this.chance(200) ? this.pick(ANY_KEY) : this.pick(KEYS[kind]);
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

  /** One to three. */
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

  /** What suits the key. */
  valueFor(key: string): string {
    if (key.startsWith('n')) return this.chance(200) ? this.pick(EXTREMES) : this.integer();
    return key.startsWith('j') ? this.json() : this.text();
  }

  /** No value is like the one before. */
  text(): string {
    const text = `v${this.#random.below(100_000)}${'.'.repeat(this.pick([0, 0, 5, 200]))}`;
    return this.as === 'resp' && this.chance(100) ? this.odd(text) : text;
  }

  /** With what ends a word or a line elsewhere, or nothing at all. */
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

  /** An option of SET, GETEX and the like, with its time: soon, or when nobody looks any more. */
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
