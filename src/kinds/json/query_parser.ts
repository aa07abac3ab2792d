/**
 * Parses the paths of the `JSON.*` commands: JSONPath (RFC 9535) without its functions, with RedisJSON's `=~` and its bare names. A path
 * that does not begin with `$` is a **legacy** path. It selects alike, but its command answers for one value instead of a list.
 */

import type { RE2JS } from 're2js';
import { Refused } from '../../kv/records/live_keys.ts';
import {
  COST_PER_PATTERN_SIZE,
  compilePattern,
  PATTERN_CHARACTERS_MAX,
  PATTERN_SIZE_MAX,
  sizeOfPattern,
} from './pattern.ts';

export type Selector =
  | { readonly is: 'step'; readonly step: string | number }
  | { readonly is: 'all' }
  | { readonly is: 'slice'; readonly start: number; readonly end: number; readonly stride: number }
  | { readonly is: 'filter'; readonly test: Test };

export interface Segment {
  /** `..`: the selectors also apply to all descendants. */
  readonly isDeep: boolean;
  readonly selectors: readonly Selector[];
}

export interface Path {
  readonly from: '@' | '$';
  readonly segments: readonly Segment[];
}

/** A literal is JSON text. */
export type Term = string | Path;

export type Test =
  | { readonly is: '||' | '&&'; readonly tests: readonly Test[] }
  | { readonly is: '!'; readonly test: Test }
  | { readonly is: 'exists'; readonly term: Term }
  | { readonly is: Comparison; readonly left: Term; readonly right: Term }
  | { readonly is: '=~'; readonly left: Term; readonly pattern: RE2JS | Path };

export interface Query {
  readonly isLegacy: boolean;
  /** With its `$`, as error messages show it. */
  readonly text: string;
  readonly segments: readonly Segment[];
  /** What parsing it has cost, as `Work` yields it. */
  readonly cost: number;
}

const COMPARISONS = ['==', '!=', '<=', '>=', '<', '>'] as const;
export type Comparison = (typeof COMPARISONS)[number];
const NESTING_MAX = 32;
const NAME = /[^\s.[\]()=!<>&|,'"*?]+/y;
const INTEGER = /-?\d+/y;
const LITERAL = /(true|false|null|-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?)(?!\w)/y;
const STRING = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy;
const ESCAPES: Readonly<Record<string, string | undefined>> = { b: '\b', f: '\f', n: '\n', r: '\r', t: '\t' };

/** @throws Refused */
export function parseQuery(path: string, Parser = QueryParser): Query {
  const isLegacy = !/^\$($|[.[])/.test(path);
  const text = !isLegacy ? path : path === '.' ? '$' : path[0] === '.' ? `$${path}` : `$.${path}`;
  const parser = new Parser(text);
  const segments = parser.whole();
  return {
    isLegacy,
    text,
    segments,
    cost: text.length / 4 + parser.patternSize * COST_PER_PATTERN_SIZE,
  };
}

export class QueryParser {
  patternSize = 0;
  protected readonly integer: RegExp = INTEGER;
  readonly #text: string;
  #at = 1;
  #nesting = 0;
  #patternCharacters = 0;

  constructor(text: string) {
    this.#text = text;
  }

  whole(): Segment[] {
    const segments = this.#segments();
    if (this.#at < this.#text.length) throw this.#expected("'.' or '['");
    return segments;
  }

  #segments(): Segment[] {
    const segments: Segment[] = [];
    for (;;) {
      const isDeep = this.#take('..');
      const hasDot = isDeep || this.#take('.');
      if (this.#take('[')) segments.push({ isDeep, selectors: this.#bracketed() });
      else if (!hasDot) return segments;
      else if (this.#take('*')) segments.push({ isDeep, selectors: [{ is: 'all' }] });
      else {
        const step = this.#match(NAME);
        if (step === null) throw this.#expected('a name');
        segments.push({ isDeep, selectors: [{ is: 'step', step }] });
      }
    }
  }

  #bracketed(): Selector[] {
    const selectors = [this.#selector()];
    while (this.#take(',')) selectors.push(this.#selector());
    if (!this.#take(']')) throw this.#expected("']'");
    return selectors;
  }

  #selector(): Selector {
    if (this.#take('*')) return { is: 'all' };
    if (this.#take('?')) return { is: 'filter', test: this.#joined('||') };
    const name = this.#string();
    if (name !== null) return { is: 'step', step: name };
    const start = this.#integer();
    if (this.#take(':')) {
      const end = this.#integer() ?? Number.POSITIVE_INFINITY;
      const stride = (this.#take(':') ? this.#integer() : null) ?? 1;
      if (stride < 1) throw this.#expected('a step above 0');
      return { is: 'slice', start: start ?? 0, end, stride };
    }
    if (start === null) throw this.#expected('an index, a name in quotes or a filter');
    return { is: 'step', step: start };
  }

  #joined(operator: '||' | '&&'): Test {
    const tests: Test[] = [];
    do tests.push(operator === '||' ? this.#joined('&&') : this.#nestedTest());
    while (this.#take(operator));
    return tests.length === 1 ? tests[0] : { is: operator, tests };
  }

  #nestedTest(): Test {
    if (++this.#nesting > NESTING_MAX) throw this.#expected(`at most ${NESTING_MAX} levels of filters`);
    const test = this.#test();
    this.#nesting--;
    return test;
  }

  #test(): Test {
    if (this.#take('!')) return { is: '!', test: this.#nestedTest() };
    if (this.#take('(')) {
      const test = this.#joined('||');
      if (!this.#take(')')) throw this.#expected("')'");
      return test;
    }
    const left = this.#term();
    if (this.#take('=~')) return { is: '=~', left, pattern: this.#pattern() };
    const is = COMPARISONS.find((comparison) => this.#take(comparison));
    return is === undefined ? { is: 'exists', term: left } : { is, left, right: this.#term() };
  }

  #path(): Path | null {
    const from = this.#take('@') ? '@' : this.#take('$') ? '$' : null;
    return from && { from, segments: [...this.withoutDot(), ...this.#segments()] };
  }

  /** RedisJSON reads `@price` as `@.price`. */
  protected withoutDot(): Segment[] {
    if (this.#take('*')) return [{ isDeep: false, selectors: [{ is: 'all' }] }];
    const step = this.#match(NAME);
    return step === null ? [] : [{ isDeep: false, selectors: [{ is: 'step', step }] }];
  }

  #term(): Term {
    const path = this.#path();
    if (path !== null) return path;
    const string = this.#string();
    const literal = string === null ? this.#match(LITERAL) : JSON.stringify(string);
    if (literal === null) throw this.#expected("'@', '$' or a value");
    return literal;
  }

  #pattern(): RE2JS | Path {
    const source = this.#string();
    const term = source ?? this.#path();
    if (term === null) throw this.#expected('a regular expression in quotes, or the path of one');
    if (typeof term !== 'string') return term;
    this.#patternCharacters += term.length;
    if (this.#patternCharacters > PATTERN_CHARACTERS_MAX)
      throw this.#expected(`regular expressions of at most ${PATTERN_CHARACTERS_MAX} characters`);
    this.patternSize += sizeOfPattern(term);
    if (this.patternSize > PATTERN_SIZE_MAX)
      throw this.#expected(`regular expressions that expand to at most ${PATTERN_SIZE_MAX} characters`);
    const pattern = compilePattern(term);
    if (pattern === null) throw this.#expected('a valid regular expression');
    return pattern;
  }

  /** An unknown escape keeps its backslash, so that `\d` reaches a regular expression. */
  #string(): string | null {
    const unescaped = (all: string, hex: string | undefined, one: string): string =>
      hex === undefined
        ? (ESCAPES[one] ?? ('"\'\\/'.includes(one) ? one : all))
        : String.fromCharCode(Number.parseInt(hex, 16));
    const quoted = this.#match(STRING);
    return quoted === null ? null : quoted.slice(1, -1).replace(/\\(?:u([\da-fA-F]{4})|(.))/gs, unescaped);
  }

  #integer(): number | null {
    const digits = this.#match(this.integer);
    return digits === null ? null : Number(digits);
  }

  #match(pattern: RegExp): string | null {
    this.#take('');
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#text)?.[0] ?? null;
    this.#at += found?.length ?? 0;
    return found;
  }

  #take(token: string): boolean {
    while (this.#text[this.#at] === ' ') this.#at++;
    const isNext = this.#text.startsWith(token, this.#at);
    if (isNext) this.#at += token.length;
    return isNext;
  }

  #expected(what: string): Refused {
    return new Refused(
      `invalid path '${this.#text.slice(0, 64)}': expected ${what} at character ${this.#at + 1}`,
    );
  }
}
