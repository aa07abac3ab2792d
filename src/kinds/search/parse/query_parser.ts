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
import { COUNT_MAX } from '../../../vector/spec.ts';
import { LATITUDE_MAX, LONGITUDE_MAX } from '../../geo/geohash.ts';
import { decodedText } from '../define/text.ts';
import { parseNumber } from '../values.ts';
import { refuse } from '../words.ts';
import { checkVectorNames, DISTANCE_ATTRIBUTE, withAttributes, withVectorAttributes } from './attributes.ts';
import {
  type Attribute,
  type Clause,
  isMergeable,
  type Nearest,
  type NumberRange,
  type Pattern,
  type Query,
  RELATIONS,
  type VectorTerms,
  withParts,
} from './query.ts';
import {
  excerpt,
  QUERY_BYTES_MAX,
  syntaxError,
  type Token,
  tokensOf,
  withoutEscapes,
} from './query_lexer.ts';

export type Parameters = ReadonlyMap<ByteText, Uint8Array>;

export const NESTING_MAX = 256;
/** An attribute such as `$slop` walks its clause, and so does each one around it. */
const REACHED_TOKENS_MAX = 131_072;
const METERS: Readonly<Partial<Record<string, number>>> = { m: 1, km: 1000, mi: 1609.34, ft: 0.3048 };
const ALL: Clause = { is: 'all' };
const NOTHING: Clause = { is: 'or', parts: [] };
/** Words are indexed by so many bytes, so a longer pattern would miss some. */
const PATTERN_BYTES_MAX = 1024;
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
  if (meters === undefined) refuse('Invalid GeoFilter unit: Unknown distance unit, expected m, km, mi or ft');
  if (!(Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX))
    refuse('Invalid GeoFilter lat/lon');
  if (!(radius > 0 && Number.isFinite(radius))) refuse('Invalid GeoFilter radius');
  return {
    is: 'circle',
    field,
    middle: { longitude, latitude },
    meters: radius * meters,
    radius,
    unit: unit.toLowerCase(),
  };
}

export function allOf(parts: readonly Clause[]): Clause {
  return parts.length === 1 ? parts[0] : merged({ is: 'and', parts });
}

/** Merges nested conjunctions and unions, so that the planner sees all their parts together. */
function merged(clause: Clause): Clause {
  if (clause.is !== 'and' && clause.is !== 'or') return withParts(clause, merged);
  const parts: Clause[] = [];
  const add = (part: Clause): void => {
    if (isMergeable(part, clause.is)) part.parts.forEach(add);
    else parts.push(merged(part));
  };
  clause.parts.forEach(add);
  return { ...clause, parts };
}

function joined(is: 'and' | 'or', parts: readonly Clause[]): Clause {
  return parts.length === 1 ? parts[0] : { is, parts };
}

class QueryParser {
  readonly #tokens: readonly Token[];
  readonly #dialect: number;
  readonly #parameters: Parameters;
  #at = 0;
  #nesting = 0;
  #parameterBytes = 0;
  #reachedTokens = 0;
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
    const nearest = this.#dialect > 1 && this.#take('=>') ? this.#nearest(clause) : null;
    if (this.#at < this.#tokens.length - 1) this.#unexpected();
    return { clause: merged(clause), nearest, written: clause };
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
    return joined('or', parts);
  }

  /** @param ends In dialect 1, what `-` and `~` apply to ends before these signs. */
  #conjunction(ends: string): Clause {
    const parts: Clause[] = [];
    for (;;) {
      parts.push(this.#dialect === 1 ? this.#union(() => this.#unary()) : this.#unary());
      const { is, text } = this.#next;
      if (is === 'end' || (is === 'sign' && !'(-~%*'.includes(text))) return joined('and', parts);
      if (is === 'sign' ? ends.includes(text) : is === 'quoted' && ends.includes('"'))
        return joined('and', parts);
    }
  }

  #unary(): Clause {
    if (++this.#nesting > NESTING_MAX)
      refuse(`a query is nested at most ${NESTING_MAX} deep (max query depth)`);
    const start = this.#at;
    let clause: Clause;
    if (this.#take('-'))
      clause = { is: 'not', part: this.#dialect === 1 ? this.#conjunction('-~"') : this.#unary() };
    else if (this.#take('~'))
      clause = { is: 'optional', part: this.#dialect === 1 ? this.#conjunction('~') : this.#unary() };
    else clause = this.#primary();
    if (this.#sees('=>') && this.#sees('{', 1)) {
      this.#at++;
      const [tokens, attributes] = [this.#at - start, this.#attributes()];
      if (attributes.some(([name]) => name.toLowerCase() !== 'weight')) this.#reachedTokens += tokens;
      if (this.#reachedTokens > REACHED_TOKENS_MAX)
        refuse(
          `the nested attributes of a query reach at most ${REACHED_TOKENS_MAX} tokens (max query tokens)`,
        );
      clause = withAttributes(clause, attributes);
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
    if (token.is === 'field') return { ...this.#ofFields(), offset: token.offset };
    if (this.#sees('%')) return this.#fuzzy();
    if (this.#dialect > 1 && /^ismissing$/i.test(token.text) && this.#sees('(', 1) && token.is === 'word') {
      this.#at += 2;
      const [{ offset }, field] = [this.#next, this.#field()];
      this.#expect(')');
      return { is: 'missing', field, offset };
    }
    const pattern = this.#pattern();
    if (pattern.is === 'equal' && token.is === 'quoted') {
      const parameter = /^\$\w+$/.test(token.text) ? this.#parameters.get(token.text.slice(1)) : undefined;
      return {
        is: 'phrase',
        text: parameter === undefined ? token.text : byteTextOf(this.#counted(parameter)),
      };
    }
    if (pattern.is !== 'equal' && pattern.text.length > PATTERN_BYTES_MAX)
      refuse(
        `${pattern.is === 'wildcard' ? 'Wildcard' : pattern.is.toUpperCase()} query string is too long: at most ${PATTERN_BYTES_MAX} bytes`,
      );
    const parts: Clause[] = [{ is: 'word', pattern }];
    while (this.#dialect === 1 && pattern.is === 'equal' && isPlainWord(this.#next))
      parts.push({ is: 'word', pattern: this.#pattern() });
    return joined('and', parts);
  }

  #fuzzy(): Clause {
    let edits = 0;
    while (edits < 3 && this.#take('%')) edits++;
    const text = this.#text();
    for (let left = edits; left > 0; left--) this.#expect('%');
    return { is: 'word', pattern: { is: 'fuzzy', text, edits } };
  }

  #ofFields(): Clause {
    if (this.#isInField && this.#dialect > 1) this.#unexpected();
    const { offset } = this.#next;
    const fields = [this.#field()];
    const [field] = fields;
    const sign = this.#next.text;
    if (['==', '!=', '<', '<=', '>', '>='].some((comparison) => this.#take(comparison)))
      return comparisonOf(field, sign, this.#number(), offset);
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
      const start = this.#at;
      const first = this.#pattern();
      const texts = [first.text];
      while (first.is === 'equal' && isPlainWord(this.#next, 'quoted')) texts.push(this.#text());
      const tokens = this.#tokens.slice(start, this.#at);
      const words = tokens.map(({ is, text }, at) => (is === 'word' ? text : texts[at]));
      const origin = tokens[0].is === 'parameter' && { isParameter: true as const };
      patterns.push(first.is === 'equal' ? { is: 'equal', text: texts.join(' '), words, ...origin } : first);
    } while (this.#take('|'));
    this.#expect('}');
    return patterns;
  }

  #bracketed(field: string): Clause {
    const keyword = this.#next.is === 'word' ? this.#next.text.toUpperCase() : '';
    const relation = RELATIONS.find((one) => one === keyword);
    if (relation !== undefined) {
      this.#at++;
      return { is: 'shape', field, relation, text: byteTextOf(this.#counted(this.#parameter())) };
    }
    if (keyword === 'VECTOR_RANGE' && this.#dialect > 1) {
      this.#at++;
      const radius = this.#number();
      if (radius < 0)
        refuse(
          `SEARCH_QUERY_BAD Error parsing vector similarity query: negative radius (${radius}) given in a range query`,
        );
      return { is: 'vector-range', field, radius, ...this.#blob() };
    }
    this.#checkRange();
    const excludesMin = this.#take('(');
    const isMinGiven = this.#next.is === 'parameter';
    const min = this.#number();
    if (this.#sees(']') && !excludesMin && this.#dialect > 1)
      return { is: 'numbers', field, ...EVERY_NUMBER, min, max: min };
    const excludesMax = this.#take('(');
    const isMaxGiven = this.#next.is === 'parameter';
    const max = this.#number();
    // The parameters were surely swapped.
    if (isMinGiven && min === Number.POSITIVE_INFINITY && max < min)
      refuse('SEARCH_PARSE_ARGS Bad lower range: inf');
    if (isMaxGiven && max === Number.NEGATIVE_INFINITY && max < min)
      refuse('SEARCH_PARSE_ARGS Bad upper range: -inf');
    if (this.#sees(']')) return { is: 'numbers', field, min, max, excludesMin, excludesMax };
    return circleOf(field, [min, max, this.#number()], this.#text());
  }

  /** Finds a syntax error between the brackets before any of their parameters is missed. */
  #checkRange(): void {
    const operands: Token[] = [];
    let end = this.#at;
    for (; this.#tokens[end].is !== 'end' && !this.#sees(']', end - this.#at); end++)
      if (this.#tokens[end].is !== 'sign') operands.push(this.#tokens[end]);
    const wrong = operands
      .slice(0, 3)
      .find(({ is, text }) => is !== 'parameter' && Number.isNaN(parseNumber(text)));
    if (wrong !== undefined) syntaxError(wrong);
  }

  /** `[KNN count @field $blob name value ... AS alias]`, and perhaps attributes. */
  #nearest(filter: Clause): Nearest {
    this.#expect('[');
    if (this.#next.text.toUpperCase() !== 'KNN')
      syntaxError(this.#next, 'Expecting Vector Similarity command');
    this.#at++;
    const given = this.#next;
    if (given.is !== 'parameter' && !(given.is === 'word' && /^\d+$/.test(given.text))) this.#unexpected();
    this.#at++;
    const terms: VectorTerms = { offset: this.#next.offset, field: this.#field(), ...this.#blob() };
    const text = given.is === 'parameter' ? byteTextOf(this.#counted(this.#valueOf(given))) : given.text;
    const count = parseNumber(text);
    if (!(Number.isInteger(count) && count >= 0)) invalidNumber(text, given);
    if (count > COUNT_MAX) refuse(`KNN K parameter is too large, must not exceed ${COUNT_MAX}`);
    const inner: Attribute[] = [];
    while (!this.#take(']')) {
      const name = this.#text();
      inner.push([name.toUpperCase() === 'AS' ? DISTANCE_ATTRIBUTE : name, this.#text()]);
    }
    const outer = this.#take('=>') ? this.#attributes() : [];
    checkVectorNames(outer);
    const nearest = withVectorAttributes(
      terms,
      [...inner, ...outer],
      filter.is === 'all' ? 'nearest' : 'filtered-nearest',
    );
    return { ...nearest, count, alias: nearest.alias ?? `__${terms.field}_score` };
  }

  #attributes(): Attribute[] {
    const attributes: Attribute[] = [];
    this.#expect('{');
    while (!this.#take('}')) {
      const name = this.#next;
      if (name.is !== 'parameter') this.#unexpected();
      this.#at++;
      this.#expect(':');
      attributes.push([name.text, this.#text()]);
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

  /** A word, a quoted text, or the value of a parameter. Escapes mean the same in all three. */
  #text(): ByteText {
    const { is, text } = this.#next;
    if (is === 'parameter') return withoutEscapes(byteTextOf(this.#counted(this.#parameter())));
    if (is !== 'word' && is !== 'quoted') this.#unexpected();
    this.#at++;
    return withoutEscapes(text);
  }

  #number(): number {
    const sign = this.#take('-') ? -1 : 1;
    const token = this.#next;
    const text = this.#text();
    const value = parseNumber(text);
    // Such as 1e999 and 1e-999.
    const isLost = (value === 0 || !Number.isFinite(value)) && /^[^e]*[1-9]/i.test(text);
    if (token.is === 'parameter' && (Number.isNaN(value) || isLost)) invalidNumber(text, token);
    return Number.isNaN(value) ? syntaxError(token) : sign * value;
  }

  #blob(): Pick<VectorTerms, 'parameter' | 'blob'> {
    return { parameter: excerpt(this.#next.text), blob: this.#parameter() };
  }

  #parameter(): Uint8Array {
    const token = this.#next;
    if (token.is !== 'parameter' || this.#dialect === 1) syntaxError(token);
    this.#at++;
    return this.#valueOf(token);
  }

  #valueOf({ text }: Token): Uint8Array {
    return (
      this.#parameters.get(text) ?? refuse(`SEARCH_PARAM_NOT_FOUND Parameter not found \`${excerpt(text)}\``)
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
    return decodedText(withoutEscapes(token.text));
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

  /** A sign or the end says little, so the message has the word before it. */
  #unexpected(): never {
    const word = this.#tokens.findLast(({ is }, at) => at <= this.#at && is !== 'sign' && is !== 'end');
    return syntaxError({ offset: this.#next.offset, text: (word ?? this.#next).text });
  }

  #expect(sign: string): void {
    if (!this.#take(sign)) this.#unexpected();
  }
}

function isPlainWord({ is, hasStarBefore, hasStarAfter }: Token, also?: 'quoted'): boolean {
  return (is === 'word' || is === 'parameter' || is === also) && !hasStarBefore && !hasStarAfter;
}

function comparisonOf(field: string, sign: string, value: number, offset: number): Clause {
  const numbers = { is: 'numbers', field, offset, ...EVERY_NUMBER } as const;
  if (sign === '!=') return { is: 'not', part: comparisonOf(field, '==', value, offset) };
  if (sign === '==') return { ...numbers, min: value, max: value };
  return sign[0] === '<'
    ? { ...numbers, max: value, excludesMax: sign === '<' }
    : { ...numbers, min: value, excludesMin: sign === '>' };
}

function invalidNumber(text: ByteText, parameter: Token): never {
  return refuse(
    `SEARCH_NUMERIC_VALUE_INVALID Invalid numeric value (${excerpt(text)}) for parameter \`${excerpt(parameter.text)}\``,
  );
}
