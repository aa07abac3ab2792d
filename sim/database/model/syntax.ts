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

type Part =
  | { readonly is: 'word'; readonly word: string }
  | { readonly is: 'slot'; readonly name: string; readonly slot: string }
  | { readonly is: 'choice'; readonly alternatives: readonly (readonly Part[])[] }
  | { readonly is: 'repeat' | 'counted'; readonly part: Part };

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
const OPTION_PERMILLE = 400;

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
    return this.list.find((argument) => argument.name === name)?.word;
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
    return this.list.filter((argument) => argument.name === name).map(({ word }) => word);
  }
}

export class Syntax {
  /** The literal words, such as the verb and the options. No slot matches one that is in capitals. */
  readonly literals = new Set<string>();
  readonly #parts: readonly Part[];

  constructor(text: string) {
    const tokens = [...(text.match(TOKEN) ?? [])];
    this.#parts = this.#readSequence(tokens);
    assert(tokens.length === 0, 'the brackets of a syntax are balanced', { text });
  }

  draw(source: WordSource): string[] {
    return this.#parts.flatMap((part) => drawPart(part, source));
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
  parse(words: Words, starts: number[] = []): Arguments | null {
    const list: Argument[] = [];
    type Next = (at: number) => boolean;
    const take = (at: number, name: string, slot: string | null, next: Next): boolean => {
      list[at] = { name, slot, word: words[at] };
      return at < words.length && next(at + 1);
    };
    const sequence = (parts: readonly Part[], from: number, at: number, next: Next): boolean => {
      if (parts === this.#parts) starts[from] = at;
      return from === parts.length
        ? next(at)
        : one(parts[from], at, (end) => sequence(parts, from + 1, end, next));
    };
    const one = (part: Part, at: number, next: Next): boolean => {
      switch (part.is) {
        case 'word':
          return words[at] === part.word && take(at, part.word, null, next);
        case 'slot':
          if (this.literals.has(words[at]) && /^[A-Z]/.test(words[at])) return false;
          return take(at, part.name, part.slot, next);
        case 'choice':
          return part.alternatives.some((parts) => sequence(parts, 0, at, next));
        case 'repeat':
          return one(part.part, at, (end) => end > at && (one(part, end, next) || next(end)));
        case 'counted':
          return take(at, '#', null, (from) =>
            one(part.part, from, (end) => end - from === Number(words[at]) && next(end)),
          );
      }
    };
    const isWhole = sequence(this.#parts, 0, 0, (end) => end === words.length);
    return isWhole ? new Arguments(list.slice(0, words.length)) : null;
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
      return { is: 'choice', alternatives: token === '[' ? [...alternatives, []] : alternatives };
    }
    if (/^[a-z]/.test(token)) {
      const [name, slot = name] = token.split(':');
      return { is: 'slot', name, slot };
    }
    this.literals.add(token);
    return { is: 'word', word: token };
  }
}

function drawPart(part: Part, source: WordSource): string[] {
  switch (part.is) {
    case 'word':
      return [part.word];
    case 'slot':
      return [source.word(part.slot)];
    case 'choice': {
      const filled = part.alternatives.filter((parts) => parts.length > 0);
      if (filled.length < part.alternatives.length && !source.random.chance(OPTION_PERMILLE)) return [];
      return source.random.pick(filled).flatMap((inner) => drawPart(inner, source));
    }
    case 'repeat':
      return Array.from({ length: source.repeats() }, () => drawPart(part.part, source)).flat();
    case 'counted': {
      const words = drawPart(part.part, source);
      return [`${words.length}`, ...words];
    }
  }
}
