/**
 * Finds a command's largest and most awkward inputs. It starts from the command's shapes in the cost benchmark, which every
 * command has. It adds each option of the command's help and of its model, puts extreme words in each place, and repeats each
 * run of words. A node tries every input that the parser takes, and the search goes on from those that cost it most.
 */
import { fillIn } from '../../bench/costs/data.ts';
import { SHAPES } from '../../bench/costs/shapes.ts';
import { memberOf } from '../../bench/types/commands.ts';
import { COMMON_SLOTS, type Draws } from '../../sim/database/model/command.ts';
import { TABLE } from '../../sim/database/model/table.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { DEFAULT_LIMITS, type FoundCommand } from '../../src/protocol/command.ts';
import { BASE_MEMBERS, BINARY, repeatably, times } from './data.ts';
import { FURTHER_SHAPES } from './further_shapes.ts';
import type { Words } from './lines.ts';
import { type Parsed, parse } from './parsed.ts';

export interface Scale {
  /** How many members, labels or elements a large key has. */
  readonly members: number;
  /** How long a list of arguments gets. */
  readonly repeats: number;
  /** A list is shorter if it would add more work than this. It must be enough to pass the bound of a turn. */
  readonly plainSteps: number;
  /** A more expensive input is only sent plainly. */
  readonly steps: number;
}

/** An input that a node has accepted. */
export interface Trial extends Parsed {
  readonly steps: number;
  readonly replyBytes: number;
}

/** An example, and the commands that its shape sends before it. */
export interface Seed {
  readonly words: Words;
  readonly setup: readonly Words[];
}

const NUMBER = /^[-+(#]?\d[\d.e-]*$/;
const KEYWORD = /^[A-Z][A-Z\d_-]+$/;
const EXTREME_NUMBERS = [
  '1',
  '0',
  '-1',
  '4294967295',
  '9223372036854775807',
  '-9223372036854775808',
  '1e308',
  '-inf',
];
/** Each means "all" in some place. */
const WILDCARDS = ['*', '$..*', '-', '+'];
/** What an option's argument may be, where only its help describes it. */
const FILLINGS = ['1', memberOf(1), 'price'];
/** Optional arguments without a keyword. */
const TAILS = [['1'], ['0', '-1'], ['1', 'WITHVALUES'], ['1', 'WITHSCORES']];
const MODEL_DRAWS = 40;
const SPELLINGS_MAX = 12;
const SEED_WORDS_MAX = 40;
const SHORT_BYTES = 64;
const FEW = 16;
const WORDS_MAX = 131_072;
/** A longest list of more expensive runs would take minutes. */
const LIMIT_RUN_STEPS_MAX = 1000;
const PARSED_WORD_STEPS = 100;

/** A change counts as more expensive above this factor, since background work adds a little to any input. */
const GAIN = 1.1;

export function seedsOf(row: FoundCommand, prepared: Readonly<Record<string, string>>): Seed[] {
  const round = { size: BASE_MEMBERS, connection: 0, count: 1, prepared };
  const name = row.verb.split(' ');
  const isOwn = (words: Words): boolean => name.every((word, at) => words[at] === word);
  const shapes = [...SHAPES.map(({ commands }) => commands), ...FURTHER_SHAPES].filter((shape) =>
    shape.some(isOwn),
  );
  // A shape that begins with the command is about it. Others only use it to put something back.
  const own = shapes.filter(([first]) => isOwn(first));
  const seeds = repeatably(() =>
    (own.length > 0 ? own : shapes.slice(0, 1)).map((shape) => {
      const commands = shape.map((words) => fillIn(words, round));
      const at = commands.findIndex(isOwn);
      return { words: commands[at], setup: commands.slice(0, at) };
    }),
  );
  return seeds.length > 0 ? seeds : [{ words: [...name, ...times(row.args[0], () => '1')], setup: [] }];
}

export class Search {
  readonly #row: FoundCommand;
  readonly #scale: Scale;
  readonly #run: (input: Parsed) => Trial | null;
  readonly #trials = new Map<string, Trial | null>();
  /** The lists that the command takes, and what one more of their runs costs. */
  readonly #lists: { readonly make: (n: number) => Words; readonly steps: number }[] = [];
  /** The place of the first argument. */
  readonly #first: number;

  /** @param run Sends the input to a node. Returns null if that refuses it. */
  constructor(row: FoundCommand, scale: Scale, run: (input: Parsed) => Trial | null) {
    [this.#row, this.#scale, this.#run] = [row, scale, run];
    this.#first = row.verb.split(' ').length;
  }

  get accepted(): Trial[] {
    return [...this.#trials.values()].filter((trial) => trial !== null);
  }

  /** Returns the inputs that stand for all: the most expensive, that with the longest reply, the fullest and the most awkward. */
  from(seeds: readonly Words[]): Trial[] {
    const starts = seeds.flatMap((words) => (words.length > SEED_WORDS_MAX ? [] : (this.#try(words) ?? [])));
    if (starts.length === 0) return [];
    const [first] = starts;
    if (/\[[a-z][^.]*$/.test(this.#row.help[0]))
      starts.push(...TAILS.flatMap((tail) => this.#try([...first.words, ...tail]) ?? []));
    const options = optionsOf(this.#row, first.words);
    const [largest] = starts.map((start) => this.#grow(start, this.#first, start.words.length));
    let fullest = first;
    for (const option of options.values()) {
      const added = this.#add(first, option, options);
      if (added === null) continue;
      const { words, steps } = this.#grow(added.trial, added.from, added.to);
      if (steps > GAIN * first.steps)
        this.#try(largest.words.toSpliced(added.from, added.replaced, ...words.slice(added.from, added.to)));
      fullest = this.#add(fullest, option, new Map())?.trial ?? fullest;
    }
    const accepted = this.accepted.filter(({ steps }) => steps <= this.#scale.steps || steps === first.steps);
    const [heaviest, longest] = [
      most(accepted, ({ steps }) => steps),
      most(accepted, (one) => one.replyBytes),
    ];
    const isLonger = longest.replyBytes > 2 * heaviest.replyBytes + 100;
    return [...new Set([heaviest, this.#awkward(fullest), ...(isLonger ? [longest] : [])])];
  }

  /** After `from`: tries a list of as many words as a command may have, and a last word as long as it may be. */
  tryLimits(): void {
    const [first] = this.accepted;
    const lists = this.#lists.filter(({ steps }) => steps <= LIMIT_RUN_STEPS_MAX);
    if (lists.length > 0) {
      const { make } = most(lists, ({ steps }) => steps);
      const [one, two] = [make(1).length, make(2).length];
      const input = parse(make(1 + Math.floor((WORDS_MAX - one) / (two - one))));
      if (input !== null) this.#run(input);
    }
    const at = first.words.findLastIndex((word) => !KEYWORD.test(word) && !NUMBER.test(word));
    if (at < this.#first) return;
    for (const length of [DEFAULT_LIMITS.valueBytes, DEFAULT_LIMITS.keyBytes]) {
      const input = parse(first.words.with(at, first.words[at].padEnd(length, first.words[at])));
      if (input !== null && this.#run(input) !== null) return;
    }
  }

  #try(words: Words): Trial | null {
    return this.#trials.getOrInsertComputed(words.join('\u0100'), () => {
      const input = parse(words);
      return input?.row === this.#row ? this.#run(input) : null;
    });
  }

  /** Puts the option in the first place that takes it, if need be behind another option that it depends on. */
  #add(base: Trial, [...spellings]: readonly Words[], others: ReadonlyMap<string, readonly Words[]>) {
    const [[keyword]] = spellings;
    const pairs = [...others.values()].flatMap(([other]) => [
      [...other, ...spellings[0]],
      [...spellings[0], ...other],
    ]);
    for (const option of [...spellings, ...pairs])
      for (let from = this.#first; from <= base.words.length; from++) {
        const isChoice = KEYWORD.test(base.words[from] ?? '') && option.length === 1;
        for (const replaced of isChoice ? [0, 1] : [0]) {
          const words = base.words.toSpliced(from, replaced, ...option);
          // A parser also takes a keyword for a key.
          if (parse(words)?.keys.some(({ key }) => key === keyword) !== false) continue;
          const trial = this.#try(words);
          if (trial !== null) return { trial, from, replaced, to: from + option.length };
        }
      }
    return null;
  }

  /** Changes the words of a range one by one, and then its lists. Returns the most expensive input of the same length. */
  #grow(start: Trial, from: number, to: number): Trial {
    const { words } = start;
    // The first words of a list stand for the others.
    const isLater = (at: number): boolean =>
      words.slice(from, at).filter((word) => isAlike(word, words[at])).length >
      (NUMBER.test(words[at]) ? 2 : 0);
    const places = times(to - from, (n) => from + n).filter((at) => !KEYWORD.test(words[at]) && !isLater(at));
    let largest = start;
    for (const at of places) {
      // One number may matter only once another is large, as a bucket's length does after a count.
      const word = this.#extremeAt(this.#isCheap(largest) ? largest : start, at);
      const trial = this.#try(largest.words.with(at, word));
      if (trial !== null && trial.steps > GAIN * largest.steps) largest = trial;
    }
    // Keywords divide a command into sections, each of which may have a list.
    const sections = Map.groupBy(places, (at) =>
      words.findLastIndex((word, n) => n < at && KEYWORD.test(word)),
    );
    for (const section of sections.values()) {
      const lists = section.flatMap((at) => {
        const fits = ({ length, make }: Repeat): boolean =>
          at + length <= words.length && parse(make(words, at, 3, same)) !== null;
        const repeat = REPEATS.find(fits);
        return repeat === undefined || (repeat.length > 1 && !this.#isCheap(start)) ? [] : [{ at, repeat }];
      });
      for (const vary of [same, numbered])
        this.#widen(
          start,
          largest,
          lists.map(
            ({ at, repeat }) =>
              (base, n) =>
                repeat.make(base.words, at, n, vary),
          ),
        );
    }
    return largest;
  }

  /** The word that costs most in that place. A long one is tried too, but its repeats would take all the time. */
  #extremeAt(start: Trial, at: number): string {
    const { members, repeats, steps } = this.#scale;
    const word = start.words[at];
    const isNumber = NUMBER.test(word);
    let best = start;
    for (const other of isNumber
      ? [`${2 * members}`, `${-2 * members}`, ...EXTREME_NUMBERS]
      : [...WILDCARDS, memberOf(1)]) {
      const trial = this.#try(start.words.with(at, other));
      if (trial !== null && trial.steps > GAIN * best.steps) best = trial;
      // Larger numbers would mostly repeat this work.
      if (best !== start && best.steps > steps / 2) break;
    }
    if (!isNumber && word.length <= SHORT_BYTES) {
      const list = times(repeats, () => word);
      this.#try(start.words.with(at, /^["{[]/.test(word) ? `[${list}]` : list.join(' ')));
    }
    return best.words[at];
  }

  /** Lengthens the list in which a few repeats cost most, as far as the scale asks and the test can afford. */
  #widen(start: Trial, largest: Trial, lists: readonly ((base: Trial, n: number) => Words)[]): void {
    const gainOf = (make: (typeof lists)[number], base: Trial): number =>
      (this.#try(make(base, FEW))?.steps ?? Number.NaN) - base.steps;
    const taken = lists.filter((make) => !Number.isNaN(gainOf(make, start)));
    if (taken.length === 0) return;
    const make = most(taken, (one) => gainOf(one, start));
    const base = this.#isCheap(largest) && gainOf(make, largest) > gainOf(make, start) ? largest : start;
    this.#lists.push({ make: (n) => make(start, n), steps: gainOf(make, start) / FEW });
    // Words that only cost their parsing add nothing to an expensive input.
    if (!this.#isCheap(base) && gainOf(make, base) < FEW * PARSED_WORD_STEPS) return;
    for (const steps of [this.#scale.plainSteps, this.#scale.steps / 2]) {
      let n = Math.min(this.#scale.repeats, Math.floor((FEW * steps) / Math.max(1, gainOf(make, base))));
      while (n > 2 * FEW && this.#try(make(base, n)) === null) n >>= 1;
    }
  }

  #isCheap({ steps }: Trial): boolean {
    return steps < this.#scale.steps / 4;
  }

  /** Makes each word awkward that may be. */
  #awkward(start: Trial): Trial {
    let trial = start;
    const isKey = (word: string): boolean => start.keys.some(({ key }) => key === word);
    for (let at = Math.min(start.words.length, 24) - 1; at >= this.#first; at--) {
      const word = start.words[at];
      if (KEYWORD.test(word)) continue;
      const odd = NUMBER.test(word) ? EXTREME_NUMBERS.slice(4) : at % 2 === 0 ? [BINARY, ''] : ['', BINARY];
      const { words } = trial;
      const changed = odd.map((other) => this.#try(words.with(at, other))).find((one) => one !== null);
      // A read of a missing key would show nothing.
      if (!isKey(word) || this.#row.access === 'write') trial = changed ?? trial;
    }
    return trial;
  }
}

type Vary = (word: string, n: number) => string;
const same: Vary = (word) => word;
/** Counts through the data's keys, members, ids and numbers, and so through the shards. */
const numbered: Vary = (word, n) =>
  KEYWORD.test(word) ? word : word.replace(/\d*$/, (digits) => `${n + 1}`.padStart(digits.length, '0'));

const isAlike = (one: string, other: string): boolean => one.replace(/\d/g, '') === other.replace(/\d/g, '');

interface Repeat {
  readonly length: number;
  make(words: Words, at: number, n: number, vary: Vary): Words;
}

/** A run of one to four words, alone or after a count of runs or words; or two lists side by side, as of streams and ids. */
const REPEATS: readonly Repeat[] = [
  ...[1, 2, 3, 4].flatMap((length) => [0, 1, length].map((counted) => runOf(length, counted))),
  {
    length: 2,
    make: (words, at, n, vary) =>
      [
        words.slice(0, at),
        times(n, () => words[at]),
        times(n, (k) => vary(words[at + 1], k)),
        words.slice(at + 2),
      ].flat(),
  },
];

/** @param counted What each run adds to the number before the list. */
function runOf(length: number, counted: number): Repeat {
  return {
    length,
    make(words, at, n, vary) {
      const run = words.slice(at, at + length);
      const more = times(n - 1, (k) => run.map((word) => vary(word, k)));
      const repeated = words.slice(0, at + length).concat(more, words.slice(at + length));
      if (counted === 0) return repeated;
      return NUMBER.test(words[at - 1])
        ? repeated.with(at - 1, `${Number(words[at - 1]) + counted * (n - 1)}`)
        : [];
    },
  };
}

/** The spellings of each option, by its keyword. Each has the options without which the model never sends it. */
function optionsOf(row: FoundCommand, example: Words): Map<string, Words[]> {
  const options = new Map<string, Words[]>();
  const add = (keyword: string, spelling: Words): void => {
    const known = options.getOrInsert(keyword, []);
    if (known.length < SPELLINGS_MAX && !known.some((one) => `${one}` === `${spelling}`))
      known.push(spelling);
  };
  const phrasesOf = (words: Words, isKeyword: (word: string) => boolean): Words[] => {
    const starts = [...words.keys()].filter((at) => isKeyword(words[at]));
    return starts.map((at, n) => words.slice(at, starts[n + 1])).filter(([word]) => !example.includes(word));
  };
  const draws = [...modelDrawsOf(row.verb.split(' '))].map(({ words, literals }) =>
    phrasesOf(words, (word) => literals.has(word) && KEYWORD.test(word)),
  );
  const has = (draw: readonly Words[], keyword: string): boolean => draw.some(([word]) => word === keyword);
  for (const draw of draws)
    for (const phrase of draw) {
      const [keyword] = phrase;
      const isNeeded = ([other]: Words): boolean =>
        draws.every((one) => !has(one, keyword) || has(one, other));
      add(keyword, draw.filter(isNeeded).flat());
    }
  for (const part of row.help[0].replaceAll('...', '').split(/[[\]()|]/))
    for (const filling of FILLINGS) {
      const words = part
        .split(' ')
        .flatMap((word) => (word === '' ? [] : KEYWORD.test(word) ? word : filling));
      for (const phrase of phrasesOf(words, (word) => KEYWORD.test(word))) add(phrase[0], phrase);
    }
  return options;
}

function* modelDrawsOf(name: Words): Iterable<{ words: Words; literals: ReadonlySet<string> }> {
  const random = new SimRandom(name.join(' '));
  for (const { grammar, family } of TABLE.filter(({ grammar }) => grammar.literals.has(name[0]))) {
    const draws: Draws & { repeats(): number } = {
      random,
      stored: undefined,
      nowMs: 2e12,
      membersMax: BASE_MEMBERS,
      word: (slot) => (family.slots[slot] ?? COMMON_SLOTS[slot])?.(draws) ?? 'own:1',
      unique: () => 1,
      repeats: () => 1,
    };
    for (let left = MODEL_DRAWS; left > 0; left--) {
      const words = grammar.draw(draws);
      if (name.every((word, at) => words[at] === word)) yield { words, literals: grammar.literals };
    }
  }
}

function most<T>(all: readonly T[], measure: (one: T) => number): T {
  return all.reduce((best, one) => (measure(one) > measure(best) ? one : best));
}
