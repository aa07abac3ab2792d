/**
 * Parses the queries that `search_draws.ts` draws, which are all well-formed. In dialect 1, `|` binds tighter than a space, and a
 * sign or a field reaches over the words that follow it.
 */
import { assert } from '../../../../src/base/assert.ts';
import { unescaped } from './search_text.ts';
import { numberIn } from './search_values.ts';

export interface Pattern {
  readonly is: 'equal' | 'prefix' | 'suffix' | 'infix' | 'wildcard' | 'fuzzy';
  readonly text: string;
  readonly edits?: number;
}

export interface Nearness {
  readonly slop?: number | undefined;
  readonly isInOrder?: boolean | undefined;
}

export type Clause =
  | { readonly is: 'all' }
  | ({ readonly is: 'and' | 'or'; readonly parts: readonly Clause[] } & Nearness)
  | { readonly is: 'not' | 'optional'; readonly parts: readonly [Clause] }
  | { readonly is: 'weighted'; readonly parts: readonly [Clause]; readonly weight: number }
  | { readonly is: 'fields'; readonly parts: readonly [Clause]; readonly names: readonly string[] }
  | { readonly is: 'word'; readonly pattern: Pattern; readonly isPhonetic?: boolean }
  | ({ readonly is: 'phrase'; readonly text: string } & Nearness)
  | { readonly is: 'tags'; readonly field: string; readonly patterns: readonly Pattern[] }
  | { readonly is: 'missing'; readonly field: string }
  /** The words between the brackets. `alias` names the distance of a vector. */
  | {
      readonly is: Bracketed;
      readonly field: string;
      readonly words: readonly string[];
      readonly alias?: string;
    };

type Bracketed = 'numbers' | 'circle' | 'shape' | 'vectors';

export interface Nearest {
  readonly count: number;
  readonly blob: string;
  readonly alias: string;
}

export interface Query {
  readonly clause: Clause;
  /** It is about the field `V`. */
  readonly nearest: Nearest | null;
}

type Parameters = Readonly<Record<string, string>>;

const WORD = '(?:[\\w\\x80-\\xff]|\\\\.)+';
const PLAIN_WORD = new RegExp(`^(?!w'|ismissing\\()(\\$?${WORD})(?![*\\w\\x80-\\xff\\\\])`);
const AFFIXED = new RegExp(`^(\\*?)(\\$?${WORD})(\\*?)`);
const COMPARISONS: Readonly<Record<string, (value: string) => string[]>> = {
  '==': (value) => [value, value],
  '<': (value) => ['-inf', `(${value}`],
  '<=': (value) => ['-inf', value],
  '>': (value) => [`(${value}`, 'inf'],
  '>=': (value) => [value, 'inf'],
};

export function parseQuery(text: string, dialect: number, parameters: Parameters): Query {
  return new Parser(text, dialect, parameters).query();
}

/** A conjunction or a union takes in the parts of those within it, unless they have a nearness of their own. */
export function merged(clause: Clause): Clause {
  if (!('parts' in clause)) return clause;
  const isJoined = (part: Clause): boolean =>
    part.is === clause.is &&
    (part.is === 'or' || (part.is === 'and' && (part.slop ?? part.isInOrder) === undefined));
  const parts = clause.parts
    .map(merged)
    .flatMap((part) => ('parts' in part && isJoined(part) ? part.parts : part));
  return { ...clause, parts } as Clause;
}

export function joined(is: 'and' | 'or', parts: readonly Clause[]): Clause {
  return parts.length === 1 ? parts[0] : { is, parts };
}

export function clausesIn(clause: Clause): Clause[] {
  return [clause, ...('parts' in clause ? clause.parts.flatMap(clausesIn) : [])];
}

export function withParts(clause: Clause, change: (part: Clause) => Clause): Clause {
  return 'parts' in clause ? ({ ...clause, parts: clause.parts.map(change) } as Clause) : clause;
}

class Parser {
  readonly #isFirstDialect: boolean;
  readonly #parameters: Parameters;
  #rest: string;

  constructor(text: string, dialect: number, parameters: Parameters) {
    this.#rest = text;
    this.#isFirstDialect = dialect === 1;
    this.#parameters = parameters;
  }

  query(): Query {
    const clause = this.#expression();
    const knn = this.#take(/^=>\[KNN (\S+) @V (\S+) .*?AS (\w+)\]/)?.map(this.#value);
    assert(this.#rest === '', 'the model knows the whole query', { rest: this.#rest });
    return { clause, nearest: knn ? { count: Number(knn[1]), blob: knn[2], alias: knn[3] } : null };
  }

  #take(pattern: RegExp): string[] | null {
    const match = pattern.exec(this.#rest);
    if (match !== null) this.#rest = this.#rest.slice(match[0].length).replace(/^ +/, '');
    return match;
  }

  readonly #value = (word: string): string => word.replace(/\$(\w+)/, (_all, name) => this.#parameters[name]);

  #expression(): Clause {
    return this.#isFirstDialect ? this.#conjunction('') : this.#union(() => this.#conjunction(''));
  }

  #union(part: () => Clause): Clause {
    const parts = [part()];
    while (this.#take(/^\|/)) parts.push(part());
    return joined('or', parts);
  }

  /** @param ends It also ends before these signs. */
  #conjunction(ends: string): Clause {
    const parts = [this.#operand()];
    while (this.#rest !== '' && !`)|=${ends}`.includes(this.#rest[0])) parts.push(this.#operand());
    return joined('and', parts);
  }

  #operand(): Clause {
    return this.#isFirstDialect ? this.#union(() => this.#signed()) : this.#signed();
  }

  #signed(): Clause {
    const [sign] = this.#take(/^[-~]/) ?? [];
    const part = () =>
      this.#isFirstDialect ? this.#conjunction(sign === '-' ? '-~"' : '~') : this.#signed();
    let clause: Clause = sign ? { is: sign === '-' ? 'not' : 'optional', parts: [part()] } : this.#primary();
    for (const [, name, value] of this.#take(/^=>\{.*?\}/)?.[0].matchAll(/\$(\w+): ([^;}]+)/g) ?? [])
      clause = withAttribute(clause, name, this.#value(value));
    return clause;
  }

  #primary(): Clause {
    if (this.#take(/^\(/)) {
      const inner = this.#expression();
      this.#take(/^\)/);
      return inner;
    }
    if (this.#take(/^\*(?=$|[=)])/)) return { is: 'all' };
    const [, field] = this.#take(/^@([\w|]+)/) ?? [];
    if (field !== undefined) return this.#ofField(field);
    const [, missing] = this.#take(/^ismissing\(@(\w+)\)/) ?? [];
    if (missing !== undefined) return { is: 'missing', field: missing };
    const [, text] = this.#take(/^"(.*?)"/) ?? [];
    if (text !== undefined) return { is: 'phrase', text };
    const pattern = this.#pattern();
    const parts: Clause[] = [{ is: 'word', pattern }];
    while (this.#isFirstDialect && pattern.is === 'equal' && PLAIN_WORD.test(this.#rest))
      parts.push({ is: 'word', pattern: this.#pattern() });
    return joined('and', parts);
  }

  #ofField(field: string): Clause {
    const [, sign, operand] = this.#take(/^ ?([=!<>]=?) ?([-$.\w]+)/) ?? [];
    if (sign !== undefined) {
      const words = COMPARISONS[sign.replace('!', '=')](this.#value(operand));
      const numbers: Clause = { is: 'numbers', field, words };
      return sign === '!=' ? { is: 'not', parts: [numbers] } : numbers;
    }
    const words = this.#take(/^:\[(.*?)\]/)?.[1]
      .split(' ')
      .map(this.#value);
    if (words !== undefined) {
      const named = words[0] === 'VECTOR_RANGE' ? 'vectors' : /^[A-Z]/.test(words[0]) ? 'shape' : 'numbers';
      return { is: words.length === 4 ? 'circle' : named, field, words };
    }
    if (!this.#take(/^:\{/)) {
      this.#take(/^:/);
      return { is: 'fields', names: field.split('|'), parts: [this.#operand()] };
    }
    const patterns: Pattern[] = [];
    do {
      let pattern = this.#take(/^""/) ? ({ is: 'equal', text: '' } as const) : this.#pattern();
      while (PLAIN_WORD.test(this.#rest))
        pattern = { is: 'equal', text: `${pattern.text} ${this.#pattern().text}` };
      patterns.push(pattern);
    } while (this.#take(/^\|/));
    this.#take(/^\}/);
    return { is: 'tags', field, patterns };
  }

  #pattern(): Pattern {
    const [, wildcard] = this.#take(/^w'(.*?)'/) ?? [];
    if (wildcard !== undefined) return { is: 'wildcard', text: wildcard };
    const [, edits, similar] = this.#take(/^(%+)([^%]+)\1/) ?? [];
    if (edits !== undefined)
      return { is: 'fuzzy', text: unescaped(this.#value(similar)), edits: edits.length };
    const [, before, word, after] = this.#take(AFFIXED) ?? [];
    assert(word !== undefined, 'the model knows the whole query', { rest: this.#rest });
    const is = before ? (after ? 'infix' : 'suffix') : after ? 'prefix' : 'equal';
    return { is, text: unescaped(this.#value(word)) };
  }
}

/** A nearness reaches the outermost conjunctions and phrases. A second weight replaces the first, and the innermost `$phonetic` counts. */
function withAttribute(clause: Clause, name: string, value: string): Clause {
  const inParts = () => withParts(clause, (part) => withAttribute(part, name, value));
  if (name === 'yield_distance_as') return clause.is === 'vectors' ? { ...clause, alias: value } : clause;
  if (name === 'phonetic')
    return clause.is === 'word' ? { isPhonetic: value === 'true', ...clause } : inParts();
  if (name === 'weight') {
    if (clause.is === 'fields') return inParts();
    return {
      is: 'weighted',
      parts: clause.is === 'weighted' ? clause.parts : [clause],
      weight: numberIn(value),
    };
  }
  if (clause.is !== 'and' && clause.is !== 'phrase') return inParts();
  return name === 'slop' ? { ...clause, slop: numberIn(value) } : { ...clause, isInOrder: value === 'true' };
}
