/**
 * Parses Redis' query language by recursive descent. The dialects differ in what binds tighter:
 *
 * | query           | dialect 1         | dialect 2         |
 * | `@t:{x} a | b`  | `@t:{x} (a | b)`  | `(@t:{x} a) | b`  |
 * | `-a b`          | `-(a b)`          | `(-a) b`          |
 * | `@f:a b`        | `@f:(a b)`        | `(@f:a) b`        |
 *
 * In dialect 1, a run of plain words is one unit.
 */

import { type ByteText, byteTextOf } from '../../../codec/byte_text.ts';
import { COUNT_MAX, EFFORT_MAX } from '../../../vector/spec.ts';
import { LATITUDE_MAX, LONGITUDE_MAX } from '../../geo/geohash.ts';
import { decodedText, unescaped } from '../define/text.ts';
import { parseNumber } from '../values.ts';
import { leftOut, refuse } from '../words.ts';
import type { Clause, Nearest, NumberRange, Pattern, Query } from './query.ts';
import { QUERY_BYTES_MAX, syntaxError, type Token, tokensOf } from './query_lexer.ts';

export type Parameters = ReadonlyMap<ByteText, Uint8Array>;
/** By name, in small letters. */
type Attributes = Map<string, ByteText>;

export const NESTING_MAX = 256;
const METERS: Readonly<Partial<Record<string, number>>> = { m: 1, km: 1000, mi: 1609.34, ft: 0.3048 };
const ALL: Clause = { is: 'all' };
const NOTHING: Clause = { is: 'or', parts: [] };
/** These choose how Redis searches, and not what it finds. */
const HINTS = [
  'epsilon',
  'hybrid_policy',
  'batch_size',
  'use_search_history',
  'search_buffer_capacity',
  'shard_k_ratio',
];
const EVERY_NUMBER: NumberRange = {
  min: Number.NEGATIVE_INFINITY,
  max: Number.POSITIVE_INFINITY,
  excludesMin: false,
  excludesMax: false,
};

/** @throws Refused */
export function parseQuery(text: ByteText, dialect: number, parameters: Parameters): Query {
  return new QueryParser(tokensOf(text, dialect), dialect, parameters).whole();
}

/** @throws Refused */
export function circleOf(
  field: string,
  [longitude, latitude, radius]: readonly number[],
  unit: string,
): Clause {
  const meters = Object.hasOwn(METERS, unit.toLowerCase()) ? METERS[unit.toLowerCase()] : undefined;
  if (meters === undefined) refuse('Invalid GeoFilter unit: expected m, km, mi or ft');
  if (!(Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX))
    refuse('Invalid GeoFilter lat/lon');
  if (!(radius > 0 && Number.isFinite(radius))) refuse('Invalid GeoFilter radius');
  return { is: 'circle', field, middle: { longitude, latitude }, meters: radius * meters };
}

/** Plain conjunctions among the parts are merged into this one, so that the planner sees all their parts together. */
export function allOf(parts: readonly Clause[]): Clause {
  if (parts.length === 1) return parts[0];
  const isPlain = (part: Clause): part is Clause & { is: 'and' } =>
    part.is === 'and' && part.slop === undefined && part.isInOrder === undefined;
  return { is: 'and', parts: parts.flatMap((part) => (isPlain(part) ? part.parts : part)) };
}

class QueryParser {
  readonly #tokens: readonly Token[];
  readonly #dialect: number;
  readonly #parameters: Parameters;
  #at = 0;
  #nesting = 0;
  #parameterBytes = 0;
  #isInField = false;

  constructor(tokens: readonly Token[], dialect: number, parameters: Parameters) {
    this.#tokens = tokens;
    this.#dialect = dialect;
    this.#parameters = parameters;
  }

  whole(): Query {
    if (this.#next.is === 'end') return { clause: NOTHING, nearest: null };
    if (this.#tokens.length === 2 && this.#take('*')) return { clause: ALL, nearest: null };
    const clause = this.#expression();
    const nearest = this.#dialect > 1 && this.#take('=>') ? this.#nearest() : null;
    if (this.#at < this.#tokens.length - 1) syntaxError(this.#next);
    return { clause, nearest };
  }

  get #next(): Token {
    return this.#tokens[this.#at];
  }

  #expression(): Clause {
    if (this.#dialect === 1) return this.#conjunction('');
    return this.#union(() => this.#conjunction(''));
  }

  #union(parse: () => Clause): Clause {
    const parts = [parse()];
    while (this.#take('|')) parts.push(parse());
    return parts.length === 1 ? parts[0] : { is: 'or', parts };
  }

  /** @param ends In dialect 1, what `-` and `~` apply to ends before these signs. */
  #conjunction(ends: string): Clause {
    const parts: Clause[] = [];
    for (;;) {
      parts.push(this.#dialect === 1 ? this.#union(() => this.#unary()) : this.#unary());
      const { is, text } = this.#next;
      if (is === 'end' || (is === 'sign' && !'(-~%*'.includes(text))) return allOf(parts);
      if (is === 'sign' ? ends.includes(text) : is === 'quoted' && ends.includes('"')) return allOf(parts);
    }
  }

  #unary(): Clause {
    if (++this.#nesting > NESTING_MAX)
      refuse(`a query is nested at most ${NESTING_MAX} deep (max query depth)`);
    let clause: Clause;
    if (this.#take('-'))
      clause = { is: 'not', part: this.#dialect === 1 ? this.#conjunction('-~"') : this.#unary() };
    else if (this.#take('~'))
      clause = { is: 'optional', part: this.#dialect === 1 ? this.#conjunction('~') : this.#unary() };
    else clause = this.#primary();
    if (this.#sees('=>') && this.#sees('{', 1)) {
      this.#at++;
      clause = withAttributes(clause, this.#attributes());
    }
    this.#nesting--;
    return clause;
  }

  #primary(): Clause {
    const token = this.#next;
    if (this.#take('(')) {
      const inner = this.#expression();
      this.#expect(')');
      return inner;
    }
    if (this.#dialect > 1 && this.#take('*')) return ALL;
    if (token.is === 'field') return this.#ofFields();
    if (this.#sees('%')) return this.#fuzzy();
    if (this.#dialect > 1 && /^ismissing$/i.test(token.text) && this.#sees('(', 1) && token.is === 'word') {
      this.#at += 2;
      const field = this.#field();
      this.#expect(')');
      return { is: 'missing', field };
    }
    const pattern = this.#pattern();
    if (pattern.is === 'equal' && token.is === 'quoted') {
      const parameter = /^\$\w+$/.test(token.text) ? this.#parameters.get(token.text.slice(1)) : undefined;
      return {
        is: 'phrase',
        text: parameter === undefined ? token.text : byteTextOf(this.#counted(parameter)),
      };
    }
    const parts: Clause[] = [{ is: 'word', pattern }];
    while (this.#dialect === 1 && pattern.is === 'equal' && isPlainWord(this.#next))
      parts.push({ is: 'word', pattern: this.#pattern() });
    return allOf(parts);
  }

  #fuzzy(): Clause {
    let edits = 0;
    while (edits < 3 && this.#take('%')) edits++;
    const text = this.#text();
    for (let left = edits; left > 0; left--) this.#expect('%');
    return { is: 'word', pattern: { is: 'fuzzy', text, edits } };
  }

  #ofFields(): Clause {
    if (this.#isInField && this.#dialect > 1) syntaxError(this.#next);
    const fields = [this.#field()];
    const [field] = fields;
    const sign = this.#next.text;
    if (['==', '!=', '<', '<=', '>', '>='].some((comparison) => this.#take(comparison)))
      return comparisonOf(field, sign, this.#number());
    while (this.#take('|'))
      fields.push(this.#next.is === 'field' ? this.#field() : decodedText(this.#text()));
    this.#expect(':');
    if (fields.length === 1 && this.#take('{')) return { is: 'tags', field, patterns: this.#tags() };
    if (fields.length === 1 && this.#take('[')) {
      const clause = this.#bracketed(field);
      this.#expect(']');
      return clause;
    }
    const wasInField = this.#isInField;
    this.#isInField = true;
    const part = this.#dialect === 1 ? this.#union(() => this.#unary()) : this.#unary();
    this.#isInField = wasInField;
    return { is: 'in-fields', fields, part };
  }

  /** Several words are one tag, with a space between them. */
  #tags(): Pattern[] {
    const patterns: Pattern[] = [];
    do {
      const first = this.#pattern();
      let { text } = first;
      while (first.is === 'equal' && isPlainWord(this.#next)) text += ` ${this.#text()}`;
      patterns.push({ ...first, text });
    } while (this.#take('|'));
    this.#expect('}');
    return patterns;
  }

  #bracketed(field: string): Clause {
    const keyword = this.#next.is === 'word' ? this.#next.text.toUpperCase() : '';
    if (['WITHIN', 'CONTAINS', 'INTERSECTS', 'DISJOINT'].includes(keyword)) leftOut('a query of shapes');
    if (keyword === 'VECTOR_RANGE' && this.#dialect > 1) {
      this.#at++;
      const radius = this.#number();
      if (radius < 0) refuse(`Error parsing vector similarity query: negative radius (${radius})`);
      return { is: 'vector-range', field, radius, blob: this.#parameter() };
    }
    const excludesMin = this.#take('(');
    const min = this.#number();
    if (this.#sees(']') && !excludesMin && this.#dialect > 1) return comparisonOf(field, '==', min);
    const excludesMax = this.#take('(');
    const max = this.#number();
    if (this.#sees(']')) return { is: 'numbers', field, min, max, excludesMin, excludesMax };
    return circleOf(field, [min, max, this.#number()], this.#text());
  }

  /** `[KNN count @field $blob name value ... AS alias]`, and perhaps attributes. */
  #nearest(): Nearest {
    this.#expect('[');
    if (this.#next.text.toUpperCase() !== 'KNN') syntaxError(this.#next);
    this.#at++;
    const count = wholeNumberIn(this.#text(), 'the K of KNN', COUNT_MAX);
    const [field, blob] = [this.#field(), this.#parameter()];
    const attributes: Attributes = new Map();
    while (!this.#take(']')) {
      const name = this.#text().toLowerCase();
      attributes.set(name === 'as' ? 'yield_distance_as' : name, this.#text());
    }
    if (this.#take('=>')) for (const [name, value] of this.#attributes()) attributes.set(name, value);
    const { alias = `__${field}_score`, effort } = vectorAttributes(attributes);
    return { field, blob, count, alias, effort };
  }

  #attributes(): Attributes {
    const attributes: Attributes = new Map();
    this.#expect('{');
    while (!this.#take('}')) {
      const name = this.#next;
      if (name.is !== 'parameter') syntaxError(name);
      this.#at++;
      this.#expect(':');
      attributes.set(name.text.toLowerCase(), this.#text());
      if (!this.#sees('}')) this.#expect(';');
    }
    return attributes;
  }

  #pattern(): Pattern {
    const { is, text, hasStarBefore, hasStarAfter } = this.#next;
    if (is === 'wildcard') {
      this.#at++;
      const parameter = text[0] === '$' ? this.#parameters.get(text.slice(1)) : undefined;
      return { is, text: parameter === undefined ? text : byteTextOf(this.#counted(parameter)) };
    }
    const affix = hasStarBefore ? (hasStarAfter ? 'infix' : 'suffix') : hasStarAfter ? 'prefix' : 'equal';
    return { is: affix, text: this.#text() };
  }

  /** A word, a quoted text, or the value of a parameter. */
  #text(): ByteText {
    const { is, text } = this.#next;
    if (is === 'parameter') return byteTextOf(this.#counted(this.#parameter()));
    if (is !== 'word' && is !== 'quoted') syntaxError(this.#next);
    this.#at++;
    return unescaped(text);
  }

  #number(): number {
    const sign = this.#take('-') ? -1 : 1;
    const token = this.#next;
    const value = parseNumber(this.#text());
    if (Number.isNaN(value) && token.is === 'parameter')
      refuse(`Invalid numeric value for parameter \`${decodedText(token.text.slice(0, 64))}\``);
    return Number.isNaN(value) ? syntaxError(token) : sign * value;
  }

  #parameter(): Uint8Array {
    const token = this.#next;
    if (token.is !== 'parameter' || this.#dialect === 1) syntaxError(token);
    this.#at++;
    return (
      this.#parameters.get(token.text) ??
      refuse(`No such parameter \`${decodedText(token.text.slice(0, 64))}\``)
    );
  }

  /** Each use of a parameter as text copies it, so a short query could fill the memory. */
  #counted(parameter: Uint8Array): Uint8Array {
    this.#parameterBytes += parameter.length;
    if (this.#parameterBytes > QUERY_BYTES_MAX)
      refuse(`parameters add at most ${QUERY_BYTES_MAX} bytes of text to a query (max query bytes)`);
    return parameter;
  }

  #field(): string {
    const token = this.#next;
    if (token.is !== 'field') syntaxError(token);
    this.#at++;
    return decodedText(unescaped(token.text));
  }

  #sees(sign: string, ahead = 0): boolean {
    const token = this.#tokens.at(this.#at + ahead);
    return token?.is === 'sign' && token.text === sign;
  }

  #take(sign: string): boolean {
    const isNext = this.#sees(sign);
    if (isNext) this.#at++;
    return isNext;
  }

  #expect(sign: string): void {
    if (!this.#take(sign)) syntaxError(this.#next);
  }
}

function isPlainWord({ is, hasStarBefore, hasStarAfter }: Token): boolean {
  return (is === 'word' || is === 'parameter') && !hasStarBefore && !hasStarAfter;
}

function comparisonOf(field: string, sign: string, value: number): Clause {
  const numbers = { is: 'numbers', field, ...EVERY_NUMBER } as const;
  if (sign === '!=') return { is: 'not', part: comparisonOf(field, '==', value) };
  if (sign === '==') return { ...numbers, min: value, max: value };
  return sign[0] === '<'
    ? { ...numbers, max: value, excludesMax: sign === '<' }
    : { ...numbers, min: value, excludesMin: sign === '>' };
}

function withAttributes(given: Clause, attributes: Attributes): Clause {
  const take = (name: string): ByteText | undefined => {
    const value = attributes.get(name);
    attributes.delete(name);
    return value;
  };
  const [weight, slop, inOrder] = [take('weight'), take('slop'), take('inorder')];
  if (take('phonetic') !== undefined) leftOut('$phonetic');
  let clause = given;
  if (clause.is === 'vector-range') clause = { ...clause, ...vectorAttributes(attributes) };
  else for (const name of attributes.keys()) refuse(`Invalid attribute ${decodedText(name.slice(0, 64))}`);
  if (inOrder !== undefined && !/^(true|false)$/i.test(inOrder)) refuse('Invalid value for `inorder`');
  if (clause.is === 'and' || clause.is === 'phrase')
    clause = {
      ...clause,
      slop:
        slop === undefined || slop === '-1'
          ? undefined
          : wholeNumberIn(slop, '`slop`', Number.MAX_SAFE_INTEGER),
      isInOrder: inOrder === undefined ? undefined : inOrder.toLowerCase() === 'true',
    };
  if (weight === undefined) return clause;
  const factor = parseNumber(weight);
  return factor >= 0
    ? { is: 'weighted', part: clause, weight: factor }
    : refuse('Invalid value for `weight`');
}

function vectorAttributes(attributes: Attributes): { alias?: string; effort?: number } {
  const terms: { alias?: string; effort?: number } = {};
  for (const [name, value] of attributes) {
    if (name === 'yield_distance_as') terms.alias = decodedText(value);
    else if (name === 'ef_runtime' || name === 'search_window_size')
      terms.effort = wholeNumberIn(value, name.toUpperCase(), EFFORT_MAX);
    else if (!HINTS.includes(name)) refuse(`Invalid attribute ${decodedText(name.slice(0, 64))}`);
  }
  return terms;
}

function wholeNumberIn(text: ByteText, what: string, max: number): number {
  const value = parseNumber(text);
  if (!(Number.isInteger(value) && value >= 0 && value <= max))
    refuse(`Invalid value for ${what}: expected a whole number from 0 to ${max}`);
  return value;
}
