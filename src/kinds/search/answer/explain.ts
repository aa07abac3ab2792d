/** Prints a query as it was understood, for FT.EXPLAIN, in the form that Redis has. */

import type { ByteText } from '../../../codec/byte_text.ts';
import { type Field, has, type Schema } from '../define/schema.ts';
import { decodedText, normalWord, soundOf, uncachedStemOf, WordReader } from '../define/text.ts';
import { checkQuery } from '../parse/check_query.ts';
import type { Selection } from '../parse/options.ts';
import {
  type Clause,
  clausesIn,
  isMergeable,
  type Nearness,
  type Pattern,
  RELATIONS,
  type VectorTerms,
  withParts,
} from '../parse/query.ts';
import { parseNumber } from '../values.ts';
import { refuse } from '../words.ts';

const INDENT = '  ';
/** Deeper lines have the same indent, and longer names of fields are cut, so that the text grows no faster than the query. */
const INDENTS_MAX = 16;
const FIELDS_CHARACTERS_MAX = 128;
/** A query is explained without a pause. */
const CLAUSES_MAX = 2048;
const PHRASE_WORDS_MAX = 8192;

/** A line, or with `parts` a block that `end` closes. */
interface Shown extends Nearness {
  readonly text: string;
  readonly parts?: readonly Shown[];
  readonly end?: string;
  readonly weight?: number;
  readonly isWord?: true;
}

/** The text fields that words are sought in, and what their lines begin with. */
interface Scope {
  readonly fields: readonly Field[];
  readonly prefix: string;
  /** That of the fields which have stems. Null if none has. */
  readonly stemsPrefix: string | null;
  readonly hasSounds: boolean;
}

/** @throws Refused */
export function explain(schema: Schema, selection: Selection): string {
  checkQuery(schema, selection);
  const { query, inKeys, inFields } = selection;
  const { nearest, written = query.clause } = query;
  const clauses = clausesIn(query.clause);
  if (clauses.length > CLAUSES_MAX) refuse(`FT.EXPLAIN takes a query of at most ${CLAUSES_MAX} clauses`);
  const isOrdered = selection.isInOrder || clauses.some((one) => one.is === 'and' && one.isInOrder);
  const clause = isOrdered ? query.clause : regrouped(written, selection.dialect);
  const fields = schema.fields.filter(({ type }) => type === 'TEXT');
  const all = { fields, prefix: '', stemsPrefix: '', hasSounds: fields.some(isSounded) };
  let shown = new Explainer(schema, selection).show(
    clause,
    inFields === null ? all : narrowed(all, inFields),
  );
  if (inKeys !== null && shown !== null)
    shown = { text: 'INTERSECT {', parts: [{ text: `IDS {${inKeys.length} keys}` }, shown] };
  if (nearest !== null) {
    const text = `K=${nearest.count} nearest vectors to ${vectorText(nearest)}}`;
    shown =
      shown === null || shown.text === '<WILDCARD>'
        ? { text: `VECTOR {${text}` }
        : { text: 'VECTOR {', parts: [shown], end: `} => {${text}` };
  }
  return textOf(shown ?? { text: '<empty>' }, 0);
}

/**
 * Nests a clause as Redis shows it: two operands join the first one if it is of their kind, and from dialect 2 on otherwise the second.
 * That may change the order of the parts, so it is not for a query whose order counts.
 */
function regrouped(given: Clause, dialect: number): Clause {
  const clause = withParts(given, (part) => regrouped(part, dialect));
  if ((clause.is !== 'and' && clause.is !== 'or') || clause.parts.length < 2) return clause;
  const [first, second, ...rest] = clause.parts;
  if (isMergeable(first, clause.is)) return { ...clause, parts: [...first.parts, second, ...rest] };
  const joinsSecond = dialect > 1 && isMergeable(second, clause.is);
  return joinsSecond ? { ...clause, parts: [...second.parts, first, ...rest] } : clause;
}

class Explainer {
  readonly #schema: Schema;
  readonly #selection: Selection;
  #phraseWords = 0;

  constructor(schema: Schema, selection: Selection) {
    this.#schema = schema;
    this.#selection = selection;
  }

  /** Null for a clause of stop words. */
  show(clause: Clause, scope: Scope): Shown | null {
    const { prefix } = scope;
    switch (clause.is) {
      case 'all':
        return { text: '<WILDCARD>' };
      case 'and':
      case 'or': {
        const parts = clause.parts.flatMap((part) => this.show(part, scope) ?? []);
        if (parts.length < 2) return parts[0] ?? null;
        return clause.is === 'or'
          ? { text: `${prefix}UNION {`, parts }
          : { text: `${prefix}INTERSECT {`, parts, ...nearnessOf(clause) };
      }
      case 'not':
      case 'optional': {
        const part = this.show(clause.part, scope);
        return part && { text: `${prefix}${clause.is.toUpperCase()}{`, parts: [part] };
      }
      case 'weighted': {
        const part = this.show(clause.part, scope);
        return part && { ...part, weight: clause.weight };
      }
      case 'in-fields':
        return this.show(clause.part, narrowed(scope, clause.fields));
      case 'word': {
        const pattern = { ...clause.pattern, text: normalWord(clause.pattern.text) };
        if (pattern.is === 'equal') return this.#word(pattern.text, clause, scope);
        return { text: prefix + patternText(pattern), ...nearnessOf(clause) };
      }
      case 'phrase':
        return this.#phrase(clause, scope);
      case 'tags':
        return { text: `TAG:@${clause.field} {`, parts: clause.patterns.map(tagOf), ...nearnessOf(clause) };
      case 'numbers': {
        const [low, high] = [clause.excludesMin, clause.excludesMax].map((is) => (is ? '<' : '<='));
        return {
          text: `NUMERIC {${fixed(clause.min)} ${low} @${clause.field} ${high} ${fixed(clause.max)}}`,
        };
      }
      case 'circle': {
        const { field, middle, radius, unit } = clause;
        return {
          text: `GEO ${field}:{${fixed(middle.longitude)},${fixed(middle.latitude)} --> ${fixed(radius)} ${unit}}`,
        };
      }
      case 'shape':
        return { text: `GEOSHAPE{${1 + RELATIONS.indexOf(clause.relation)} ${decodedText(clause.text)}}` };
      case 'missing':
        return { text: `ISMISSING{${clause.field}}` };
      case 'vector-range':
        return {
          text: `VECTOR {Vectors that are within ${short(clause.radius)} distance radius from ${vectorText(clause)}}`,
        };
    }
  }

  #word(
    word: ByteText,
    { isPhonetic = true }: { isPhonetic?: boolean },
    { prefix, stemsPrefix, hasSounds }: Scope,
  ): Shown | null {
    const { definition } = this.#schema;
    const { isVerbatim, language } = this.#selection;
    if (this.#isStopWord(word)) return null;
    const plain = wordOf(word, prefix);
    if (isVerbatim || word === '' || !Number.isNaN(parseNumber(word))) return plain;
    const parts = [plain];
    if (isPhonetic && hasSounds && soundOf(word) !== '')
      parts.push(wordOf(`<${soundOf(word)}(expanded)`, prefix));
    if (stemsPrefix !== null) {
      const stem = uncachedStemOf(word, language ?? definition.language);
      parts.push(wordOf(`+${stem}(expanded)`, stemsPrefix));
      if (stem !== word) parts.push(wordOf(`${stem}(expanded)`, stemsPrefix));
    }
    return parts.length === 1 ? plain : { text: `${prefix}UNION {`, parts };
  }

  #isStopWord(word: ByteText): boolean {
    return !this.#selection.keepsStopWords && this.#schema.stopWords.has(word);
  }

  #phrase(clause: Extract<Clause, { is: 'phrase' }>, { prefix }: Scope): Shown | null {
    if (clause.text === '') return wordOf('', prefix);
    const parts: Shown[] = [];
    const reader = new WordReader(clause.text);
    for (let word = reader.next(); word !== null; word = reader.next()) {
      if (++this.#phraseWords > PHRASE_WORDS_MAX) return { text: `${prefix}EXACT {...}` };
      if (!this.#isStopWord(word)) parts.push(wordOf(word, prefix));
    }
    if (parts.length === 0 || (parts.length === 1 && this.#selection.dialect === 1)) return parts[0] ?? null;
    return { text: `${prefix}EXACT {`, parts, ...nearnessOf(clause) };
  }
}

function narrowed(scope: Scope, names: readonly string[]): Scope {
  const named = new Set(names);
  const fields = scope.fields.filter(({ name }) => named.has(name));
  const stemmed = fields.filter((field) => !has(field, 'NOSTEM'));
  const prefixOf = (some: readonly Field[]): string =>
    `@${
      some
        .map(({ name }) => name)
        .join('|')
        .slice(0, FIELDS_CHARACTERS_MAX) || 'NULL'
    }:`;
  return {
    fields,
    prefix: prefixOf(fields),
    stemsPrefix: stemmed.length === 0 ? null : prefixOf(stemmed),
    hasSounds: fields.some(isSounded),
  };
}

function isSounded({ phonetic }: Field): boolean {
  return phonetic !== undefined;
}

function wordOf(word: ByteText, prefix: string): Shown {
  return { text: prefix + (decodedText(word) || '""'), isWord: true };
}

function tagOf(pattern: Pattern): Shown {
  if (pattern.is !== 'equal') return { text: patternText(pattern) };
  const { text, words = [text] } = pattern;
  return words.length === 1
    ? wordOf(words[0], '')
    : { text: 'INTERSECT {', parts: words.map((one) => wordOf(one, '')) };
}

function patternText({ is, text }: Pattern): string {
  const before = is === 'suffix' || is === 'infix' ? '*' : '';
  const after = is === 'prefix' || is === 'infix' ? '*' : '';
  // The escapes of a wildcard pattern stay where they change its meaning.
  const shown =
    is === 'wildcard' ? text.replace(/\\(.)/gs, (all, one) => ('*?\\'.includes(one) ? all : one)) : text;
  return `${is.toUpperCase()}{${before}${decodedText(shown)}${after}}`;
}

function vectorText({ parameter, field, attributes = [], alias }: VectorTerms): string {
  return [
    `\`$${parameter}\` in vector index associated with field @${field}`,
    ...attributes.map(([name, value]) => `${name} = ${value}`),
    ...(alias === undefined ? [] : [`yields distance as \`${alias}\``]),
  ].join(', ');
}

function textOf(shown: Shown, depth: number): string {
  const indent = INDENT.repeat(Math.min(depth, INDENTS_MAX));
  const { text, parts, end = '}' } = shown;
  const inner = parts?.reduce((lines, part) => lines + textOf(part, depth + 1), '');
  return `${indent}${text}${inner === undefined ? '' : `\n${inner}${indent}${end}`}${attributesText(shown)}\n`;
}

function attributesText({ weight = 1, slop, isInOrder = false, isWord }: Shown): string {
  const attributes = [
    ...(weight === 1 ? [] : [`$weight: ${short(weight)};`]),
    ...(slop === undefined ? [] : [`$slop: ${slop};`]),
    ...(slop === undefined && !isInOrder ? [] : [`$inorder: ${isInOrder};`]),
  ].join(' ');
  if (attributes === '') return '';
  return isWord ? ` => {${attributes}}` : ` => { ${attributes} }`;
}

function nearnessOf({ slop, isInOrder }: Nearness): Nearness {
  return { slop, isInOrder };
}

function fixed(value: number): string {
  return value.toFixed(6).replace('Infinity', 'inf');
}

function short(value: number): number {
  return Number(value.toPrecision(6));
}
