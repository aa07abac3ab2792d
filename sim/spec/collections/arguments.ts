/** Random arguments for the model's commands. Each command takes those that it needs. */
import type { SimRandom } from '../../env/random.ts';
import type { Step } from './model.ts';

export interface Arguments {
  /** Three keys of one family. They may be equal. */
  readonly key: string;
  readonly other: string;
  readonly third: string;
  /** Values that no other command has. */
  readonly values: readonly string[];
  /** As many members or fields, which other commands use too. */
  readonly names: readonly string[];
  /** As many small numbers. */
  readonly numbers: readonly number[];
  /** A recent value of the family. */
  readonly earlier: string;
  /** Indexes, which may be negative. */
  readonly from: number;
  readonly to: number;
  readonly count: number;
  readonly waitMs: number;
  /** Rises with each command of the family. */
  readonly serial: number;
  readonly pick: <T>(items: readonly T[]) => T;
}

export type Command = (drawn: Arguments) => Step;

export interface Commands {
  /** Commands that add members. They are drawn more often, so that collections grow. */
  readonly adding: readonly Command[];
  readonly others: readonly Command[];
  /** Reads that show all of a key. */
  readonly whole: (key: string) => Step[];
}

const NAMES = 40;
/** Longer than a tiny node, and than a value that a normal node holds. */
const LONG_BYTES = [60, 600];

export class ArgumentSource {
  readonly #random: SimRandom;
  readonly #keys: readonly string[];
  readonly #recent = ['none'];
  #serial = 0;

  constructor(random: SimRandom, keys: readonly string[]) {
    this.#random = random;
    this.#keys = keys;
  }

  next(): Arguments {
    const random = this.#random;
    const serial = ++this.#serial;
    const length = random.pick([1, 1, 1, 2, 3, 6, 14]);
    const many = <T>(draw: (at: number) => T): T[] => Array.from({ length }, (_none, at) => draw(at));
    const values = many((at) =>
      `${serial}.${at}`.padEnd(random.chance(40) ? random.pick(LONG_BYTES) : random.below(10), '_'),
    );
    const earlier = random.pick(this.#recent.slice(-12));
    this.#recent.push(random.pick(values));
    // The first key is the busiest.
    const key = (): string => this.#keys[Math.max(0, random.between(-1, this.#keys.length - 1))];
    return {
      key: key(),
      other: random.pick(this.#keys),
      third: key(),
      values,
      names: many(() => nameOf(random.below(NAMES))),
      numbers: many(() => random.below(20)),
      earlier,
      from: random.pick([0, 0, 1, 2, 5, 9, -3, -12]),
      to: random.pick([-1, -1, -2, -4, 0, 3, 8, 20]),
      count: random.pick([1, 2, 3, 8]),
      waitMs: random.pick([10, 50, 250, 1200]),
      serial,
      pick: (items) => random.pick(items),
    };
  }
}

/** No two of these share a register of a HyperLogLog, so it counts them exactly. */
function nameOf(number: number): string {
  return `m${number}`.padEnd(number % 8 === 0 ? 20 : 0, '_');
}
