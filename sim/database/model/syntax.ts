/**
 * The syntax of a command, written once to draw its words and to parse them.
 *
 * | form | meaning |
 * |---|---|
 * | `NX`, `*` | this word |
 * | `member` | a slot: a word that the family draws under that name |
 * | `min:score` | drawn as `score`, parsed as `min` |
 * | `[a b\|c]`, `(a b\|c)` | at most one, or exactly one, of the alternatives |
 * | `x...` | once or more |
 * | `#(x...)` | preceded by the number of its words |
 */
import { assert } from '../../../src/base/assert.ts';
import type { SimRandom } from '../../env/random.ts';

export type Words = readonly string[];

type Sequences = readonly (readonly Part[])[];

type Part =
  | { readonly is: 'word'; readonly word: string }
  | { readonly is: 'slot'; readonly name: string; readonly slot: string }
  | { readonly is: 'choice'; readonly alternatives: Sequences; readonly filled: Sequences }
  | { readonly is: 'repeat' | 'counted'; readonly part: Part };

/** Whether the words from this position on fit the rest of a syntax. */
type Match = (at: number) => boolean;

/** A word of a command. A literal word is its own name, and has no slot. */
export interface Argument {
  readonly name: string;
  readonly slot: string | null;
  readonly word: string;
}

export interface WordSource {
  readonly random: SimRandom;
  word(slot: string): string;
  repeats(): number;
}

export const KEY_SLOTS: ReadonlySet<string | null> = new Set(['key', 'source', 'destination', 'anyKey']);
const TOKEN = /\.\.\.|#|[[\]()|]|[^\s[\]()|]+?(?=\.\.\.|[\s[\]()|]|$)/g;
/** Each command has one of these chances for its options, so that some have nearly all. */
const OPTION_PERMILLES = [200, 400, 400, 750];
const [CAPITAL_A, CAPITAL_Z] = [0x41, 0x5a];

export class Arguments {
  readonly list: readonly Argument[];

  constructor(list: readonly Argument[]) {
    this.list = list;
  }

  /** Whether the command has this literal word, or this slot. */
  has(name: string): boolean {
    return this.optional(name) !== undefined;
  }

  optional(name: string): string | undefined {
    for (const argument of this.list) if (argument.name === name) return argument.word;
    return undefined;
  }

  one(name: string): string {
    const word = this.optional(name);
    assert(word !== undefined, 'the syntax requires the argument', { name });
    return word;
  }

  number(name: string, fallback?: number): number {
    return fallback !== undefined && !this.has(name) ? fallback : Number(this.one(name));
  }

  all(name: string): string[] {
    const words: string[] = [];
    for (const argument of this.list) if (argument.name === name) words.push(argument.word);
    return words;
  }
}

export class Syntax {
  /** The literal words, such as the verb and the options. No slot matches one that is in capitals. */
  readonly literals = new Set<string>();
  readonly #parts: readonly Part[];
  readonly #match: Match;
  /** The words that are being parsed, what each has been taken for, and where each part of the syntax begins. */
  #words: Words = [];
  #list: Argument[] = [];
  #starts: number[] | null = null;

  constructor(text: string) {
    const tokens = [...(text.match(TOKEN) ?? [])];
    this.#parts = this.#readSequence(tokens);
    assert(tokens.length === 0, 'the brackets of a syntax are balanced', { text });
    this.#match = this.#parts.reduceRight(
      (next, part, from) => this.#noting(from, this.#matchOf(part, next)),
      this.#noting(this.#parts.length, (at) => at === this.#words.length),
    );
  }

  /** The words with which its commands may begin. */
  get verbs(): Set<string> {
    const firstOf = ([part]: readonly Part[]): string[] =>
      part.is === 'choice' ? part.filled.flatMap(firstOf) : part.is === 'word' ? [part.word] : [];
    return new Set(firstOf(this.#parts));
  }

  draw(source: WordSource): string[] {
    const words: string[] = [];
    const permille = source.random.pick(OPTION_PERMILLES);
    for (const part of this.#parts) drawPart(part, source, permille, words);
    return words;
  }

  /** Where each option, such as `COUNT 3`, begins and ends. Adjacent options share a list. */
  optionsIn(words: Words): [from: number, to: number][][] {
    const starts: number[] = [];
    const lists: [number, number][][] = [[]];
    this.parse(words, starts);
    for (const [at, part] of this.#parts.entries()) {
      const [from, to] = [starts[at], starts[at + 1]];
      if (from === to) continue;
      const isOptional = part.is === 'choice' && part.alternatives.some(({ length }) => length === 0);
      if (isOptional && /^[A-Z]/.test(words[from]) && this.literals.has(words[from]))
        lists[lists.length - 1].push([from, to]);
      else lists.push([]);
    }
    return lists;
  }

  /** Null if the words do not have this syntax. @param starts Gets the position of each part, and the end. */
  parse(words: Words, starts: number[] | null = null): Arguments | null {
    this.#words = words;
    this.#list = [];
    this.#starts = starts;
    return this.#match(0) ? new Arguments(this.#list) : null;
  }

  #noting(from: number, next: Match): Match {
    return (at) => {
      if (this.#starts !== null) this.#starts[from] = at;
      return next(at);
    };
  }

  /** A parser with backtracking, which is built once. Generators parse several commands for each that they send. */
  #matchOf(part: Part, next: Match): Match {
    const take = (name: string, slot: string | null, at: number): boolean => {
      if (at === this.#words.length) return false;
      this.#list[at] = { name, slot, word: this.#words[at] };
      return true;
    };
    /** Where the innermost match of a choice, or of a repeated or counted part, has begun. */
    let start = 0;
    const enter = (inner: Match, at: number): boolean => {
      const outer = start;
      start = at;
      const fits = inner(at);
      start = outer;
      return fits;
    };
    switch (part.is) {
      case 'word':
        return (at) => this.#words[at] === part.word && take(part.word, null, at) && next(at + 1);
      case 'slot':
        return (at) => take(part.name, part.slot, at) && !this.#isKeyword(this.#words[at]) && next(at + 1);
      case 'choice': {
        // The rest is tried only once without words. Nested options would otherwise double the time of a failure each.
        const afterWords: Match = (end) => end > start && next(end);
        const all = part.filled.map((parts) =>
          parts.reduceRight((rest, one) => this.#matchOf(one, rest), afterWords),
        );
        const isOptional = mayBeEmpty(part);
        return (at) => {
          for (const match of all) if (enter(match, at)) return true;
          return isOptional && next(at);
        };
      }
      case 'repeat': {
        const inner: Match = this.#matchOf(
          part.part,
          (end) => end > start && (enter(inner, end) || next(end)),
        );
        return (at) => enter(inner, at);
      }
      case 'counted': {
        const inner = this.#matchOf(
          part.part,
          (end) => end - start === Number(this.#words[start - 1]) && next(end),
        );
        return (at) => take('#', null, at) && enter(inner, at + 1);
      }
    }
  }

  #isKeyword(word: string): boolean {
    const first = word.charCodeAt(0);
    return first >= CAPITAL_A && first <= CAPITAL_Z && this.literals.has(word);
  }

  #readSequence(tokens: string[]): Part[] {
    const parts: Part[] = [];
    while (tokens.length > 0 && !/^[\])|]$/.test(tokens[0])) {
      const part = this.#readPart(tokens);
      parts.push(tokens[0] === '...' && tokens.shift() ? { is: 'repeat', part } : part);
    }
    return parts;
  }

  #readPart(tokens: string[]): Part {
    const token = tokens.shift() ?? '';
    if (token === '#') return { is: 'counted', part: this.#readPart(tokens) };
    if (token === '[' || token === '(') {
      const alternatives = [this.#readSequence(tokens)];
      while (tokens.shift() === '|') alternatives.push(this.#readSequence(tokens));
      const filled = alternatives.filter((parts) => parts.length > 0);
      return { is: 'choice', alternatives: token === '[' ? [...alternatives, []] : alternatives, filled };
    }
    if (/^[a-z]/.test(token)) {
      const [name, slot = name] = token.split(':');
      return { is: 'slot', name, slot };
    }
    this.literals.add(token);
    return { is: 'word', word: token };
  }
}

function mayBeEmpty(part: Part): boolean {
  return part.is === 'choice' && part.alternatives.some((parts) => parts.every(mayBeEmpty));
}

function drawPart(part: Part, source: WordSource, optionPermille: number, words: string[]): void {
  switch (part.is) {
    case 'word':
      words.push(part.word);
      break;
    case 'slot':
      words.push(source.word(part.slot));
      break;
    case 'choice':
      if (part.filled.length === part.alternatives.length || source.random.chance(optionPermille))
        for (const inner of source.random.pick(part.filled)) drawPart(inner, source, optionPermille, words);
      break;
    case 'repeat':
      for (let left = source.repeats(); left > 0; left--) drawPart(part.part, source, optionPermille, words);
      break;
    case 'counted': {
      const start = words.push('');
      drawPart(part.part, source, optionPermille, words);
      words[start - 1] = `${words.length - start}`;
    }
  }
}
