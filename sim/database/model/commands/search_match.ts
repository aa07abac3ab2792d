/** What a query means: a test of one document, which tells how the document has matched. */
import { Refusal } from '../reply.ts';
import { metersBetween } from './geo.ts';
import type { Options } from './search_options.ts';
import type { Clause, Nearness, Pattern } from './search_query.ts';
import { type Document, type Indexed, normalTag } from './search_scan.ts';
import { type Field, fieldNamed, type SearchIndex, synonymsOf } from './search_schema.ts';
import { areRelated, shapeOf } from './search_shapes.ts';
import { decoded, editsBetween, folded, soundOf, stemOf, tokensOf } from './search_text.ts';
import { isAbout, numberIn, UNDECIDED } from './search_values.ts';
import { distanceBetween, vectorOf } from './search_vectors.ts';

/** The parts of the query that a document has matched. */
export type Match =
  /** `peers` are the terms whose most common one sets its rarity. The term of an empty text has no occurrences. */
  | {
      readonly is: 'term';
      readonly term: string;
      readonly positions: number[];
      readonly peers: readonly string[];
    }
  | { readonly is: 'and' | 'or' | 'pattern'; readonly parts: readonly Match[] }
  | { readonly is: 'weighted'; readonly parts: readonly [Match]; readonly weight: number }
  | { readonly is: 'filter'; readonly distance?: number };

export type Test = (document: Document) => Match | null;
/** The names of the text fields in which words are sought. Null: all. */
export type Scope = readonly string[] | null;

/** Which of several faults of a query is named is left open. */
export const BAD_QUERY = new Refusal('');
const FILTER: Match = { is: 'filter' };
const TYPES = {
  tags: 'TAG',
  numbers: 'NUMERIC',
  circle: 'GEO',
  shape: 'GEOSHAPE',
  vectors: 'VECTOR',
  missing: null,
};
const METERS: Readonly<Record<string, number>> = { m: 1, km: 1000, mi: 1609.34, ft: 0.3048 };
/** An index keeps a place as a cell of about this size. */
const CELL_METERS = 2;

export class Meaning {
  readonly #index: SearchIndex;
  readonly #options: Options;
  readonly #dialect: number;

  constructor(index: SearchIndex, options: Options, dialect: number) {
    this.#index = index;
    this.#options = options;
    this.#dialect = dialect;
  }

  /** Null for a clause of stop words, which is as if it were not there. @throws Refusal */
  testOf(clause: Clause, scope: Scope): Test | null {
    switch (clause.is) {
      case 'all':
        return () => FILTER;
      case 'word':
        return this.#word(clause, scope);
      case 'phrase': {
        if (clause.text === '') return this.#emptyText(scope);
        const words = tokensOf(clause.text).filter(({ word }) => !this.#isStopWord(word));
        const parts = words.map(({ word }) => termTest(`=${word}`, this.#texts(scope)));
        return allOf(parts, { slop: clause.slop ?? 0, isInOrder: clause.isInOrder ?? true });
      }
      case 'fields':
        for (const name of clause.names) this.#field(name, 'TEXT');
        return this.testOf(clause.parts[0], narrowed(scope, clause.names));
      case 'and':
      case 'or':
      case 'not':
      case 'optional':
      case 'weighted':
        return this.#composed(
          clause,
          clause.parts.flatMap((part) => this.testOf(part, scope) ?? []),
        );
      default: {
        const field = this.#field(clause.field, TYPES[clause.is]);
        if (field === undefined || (field.options.NOINDEX && clause.is !== 'missing')) return () => null;
        const test = fieldTest(clause, field);
        return (document) => test(document.fields[field.name]);
      }
    }
  }

  /** The terms that a plain word seeks beside itself. */
  expansionsOf(word: string, isPhonetic = true): Record<'stems' | 'sounds' | 'synonyms', string[]> {
    const { VERBATIM, EXPANDER: [expander] = ['DEFAULT'], LANGUAGE } = this.#options;
    const takes = (name: string): boolean => !VERBATIM && (expander === 'DEFAULT' || expander === name);
    const stem = stemOf(word, (LANGUAGE ?? this.#index.definition.options.LANGUAGE)?.[0] ?? 'english');
    return {
      stems: takes('SBSTEM') ? [`+${stem}`, ...(stem === word ? [] : [`=${stem}`])] : [],
      sounds: takes('DEFAULT') && isPhonetic ? [`<${soundOf(word)}`] : [],
      synonyms: takes('SYNONYM') ? synonymsOf(this.#index.synonyms, word).map((one) => `=${one}`) : [],
    };
  }

  #composed(clause: Extract<Clause, { parts: unknown }>, tests: readonly Test[]): Test | null {
    const [test] = tests;
    if (test === undefined) return null;
    if (clause.is === 'or') return anyOf(tests);
    if (clause.is === 'not') return (document) => (test(document) ? null : FILTER);
    if (clause.is === 'optional') return (document) => ({ is: 'and', parts: matchesOf(tests, document) });
    if (clause.is === 'weighted')
      return (document) => {
        const part = test(document);
        return part && { is: 'weighted', parts: [part], weight: clause.weight };
      };
    const { SLOP, INORDER } = this.#options;
    const { slop = SLOP && Number(SLOP[0]), isInOrder = INORDER !== undefined }: Nearness =
      clause.is === 'and' ? clause : {};
    return allOf(tests, { slop, isInOrder });
  }

  #word({ pattern, isPhonetic }: Extract<Clause, { is: 'word' }>, scope: Scope): Test | null {
    const [word, fields] = [folded(pattern.text), this.#texts(scope)];
    if (pattern.is === 'equal' && this.#isStopWord(word)) return null;
    const hasSounds = fields.some(({ options }) => options.PHONETIC);
    if (isPhonetic !== undefined && !hasSounds) throw BAD_QUERY;
    if (pattern.is !== 'equal') return this.#pattern({ ...pattern, text: word }, fields);
    const { stems, sounds, synonyms } = this.expansionsOf(word, isPhonetic);
    const stemmed = fields.filter(({ options }) => !options.NOSTEM);
    return anyOf([
      termTest(`=${word}`, fields),
      ...stems.map((term) => termTest(term, stemmed)),
      ...sounds.map((term) => termTest(term, fields)),
      anyOf(synonyms.map((term) => termTest(term, fields, synonyms))),
    ]);
  }

  #pattern(pattern: Pattern, fields: readonly Field[]): Test {
    const fits = patternTest(pattern);
    const emptied = pattern.is === 'fuzzy' && this.#dialect > 1 && fits('') ? fields : [];
    return (document) => {
      const terms = [...document.terms.keys()].filter((term) => term[0] === '=' && fits(term.slice(1)));
      const parts = matchesOf(
        terms.map((term) => termTest(term, fields)),
        document,
      );
      for (const field of emptied)
        if (isEmptyIn(document, field)) parts.push({ is: 'term', term: '', positions: [], peers: [''] });
      return parts.length === 0 ? null : { is: 'pattern', parts };
    };
  }

  #emptyText(scope: Scope): Test {
    const fields = this.#texts(scope);
    if (scope !== null && fields.length > 0 && !fields.some(({ options }) => options.INDEXEMPTY))
      throw BAD_QUERY;
    return (document) => (fields.some((field) => isEmptyIn(document, field)) ? FILTER : null);
  }

  #isStopWord(word: string): boolean {
    return !this.#options.NOSTOPWORDS && this.#index.definition.stopWords.includes(word);
  }

  #texts(scope: Scope): Field[] {
    return this.#index.definition.fields.filter(
      ({ type, name }) => type === 'TEXT' && (scope?.includes(name) ?? true),
    );
  }

  /** Only dialect 1 takes a field that is unknown or of another type. */
  #field(name: string, type: string | null): Field | undefined {
    const field = fieldNamed(this.#index.definition, name);
    if (field !== undefined && (type === null ? field.options.INDEXMISSING : field.type === type))
      return field;
    if (this.#dialect > 1) throw BAD_QUERY;
    return undefined;
  }
}

export function narrowed(scope: Scope, names: readonly string[]): Scope {
  return names.filter((name) => scope?.includes(name) ?? true);
}

export function patternTest({ is, text, edits = 0 }: Pattern): (word: string) => boolean {
  if (is === 'fuzzy')
    return (word) => word.length < 40 && editsBetween(decoded(word), decoded(text)) <= edits;
  if (is === 'wildcard') {
    const meant = new RegExp(`^${decoded(text).replaceAll('?', '.').replaceAll('*', '.*')}$`, 'su');
    return (word) => meant.test(decoded(word));
  }
  if (is === 'equal') return (word) => word === text;
  return (word) => word[({ prefix: 'startsWith', suffix: 'endsWith', infix: 'includes' } as const)[is]](text);
}

/** The least distance of a field's vectors. Null if it has none. @throws Refusal */
export function distanceFrom(blob: string, field: Field | undefined): (indexed: Indexed) => number | null {
  const from = field && vectorOf(blob, field);
  if (!field || !from?.every((one) => Number.isFinite(Math.fround(one)))) throw BAD_QUERY;
  return ({ points }) =>
    points.length === 0 ? null : Math.min(...points.map((one) => distanceBetween(one, from, field)));
}

/** Where the words of a match are. */
export function positionsOf(match: Match): number[] {
  return match.is === 'term'
    ? match.positions
    : match.is === 'filter'
      ? []
      : match.parts.flatMap(positionsOf);
}

function fieldTest(
  clause: Extract<Clause, { field: string }>,
  field: Field,
): (indexed: Indexed) => Match | null {
  const when = (holds: (indexed: Indexed) => boolean) => (indexed: Indexed) =>
    holds(indexed) ? FILTER : null;
  if (clause.is === 'missing') return when(({ isMissing }) => isMissing);
  if (clause.is === 'tags') {
    if (!field.options.INDEXEMPTY && clause.patterns.some(({ text }) => text === '')) throw BAD_QUERY;
    const tests = clause.patterns.map((pattern) =>
      patternTest({ ...pattern, text: normalTag(pattern.text, field) }),
    );
    return when(({ tags }) => tests.some((fits) => tags.some(fits)));
  }
  const { words, alias } = clause;
  const [first, second = first, third] = words.map((word) => numberIn(word.replace(/^\(/, '')));
  if (clause.is === 'numbers') {
    const isAbove = (one: number) => (words[0][0] === '(' ? one > first : one >= first);
    const isBelow = (one: number) => (words[1]?.[0] === '(' ? one < second : one <= second);
    return when(({ numbers }) => numbers.some((one) => isAbove(one) && isBelow(one)));
  }
  if (clause.is === 'circle') {
    const isWithin = ([longitude, latitude]: readonly number[]): boolean => {
      const beyond = metersBetween([first, second], [longitude, latitude]) - third * METERS[words[3]];
      if (Math.abs(beyond) < CELL_METERS) throw UNDECIDED;
      return beyond < 0;
    };
    return when(({ points }) => points.some(isWithin));
  }
  if (clause.is === 'shape') {
    const [asked, system] = [shapeOf(words[1]), field.options.FLAT ? 'flat' : 'sphere'] as const;
    if (asked === null) throw BAD_QUERY;
    return when(({ shapes }) => shapes.some((own) => areRelated(own, words[0], asked, system)));
  }
  const distanceOf = distanceFrom(words[2], field);
  return (indexed) => {
    const distance = distanceOf(indexed);
    if (distance !== null && isAbout(distance, second)) throw UNDECIDED;
    return distance === null || distance > second ? null : alias ? { is: 'filter', distance } : FILTER;
  };
}

function isEmptyIn(document: Document, { name, options }: Field): boolean {
  return options.INDEXEMPTY !== undefined && document.fields[name].texts.includes('');
}

function termTest(term: string, fields: readonly Field[], peers = [term]): Test {
  return ({ terms }) => {
    const positions = terms
      .get(term)
      ?.flatMap(({ field, position }) => (fields.includes(field) ? position : []));
    return positions?.length ? { is: 'term', term, positions, peers } : null;
  };
}

function matchesOf(tests: readonly Test[], document: Document): Match[] {
  return tests.map((test) => test(document)).filter((match) => match !== null);
}

function anyOf(tests: readonly Test[]): Test {
  if (tests.length === 1) return tests[0];
  return (document) => {
    const parts = matchesOf(tests, document);
    return parts.length === 0 ? null : { is: 'or', parts };
  };
}

function allOf(tests: readonly Test[], nearness: Nearness): Test | null {
  if (tests.length < 2) return tests[0] ?? null;
  return (document) => {
    const parts = matchesOf(tests, document);
    return parts.length === tests.length && areNear(parts, nearness) ? { is: 'and', parts } : null;
  };
}

/** Whether some choice of a position for each part has at most `slop` other words between them. Parts without words do not count. */
function areNear(parts: readonly Match[], { slop, isInOrder }: Nearness): boolean {
  if (slop === undefined && !isInOrder) return true;
  const lists = parts.map(positionsOf).filter(({ length }) => length > 0);
  const width = (slop ?? 1e9) + lists.length - 1;
  const fitsFrom = (start: number): boolean => {
    let least = start;
    return lists.every((positions) => {
      const next = Math.min(...positions.filter((position) => position >= least));
      if (isInOrder) least = next + 1;
      return next <= start + width;
    });
  };
  return lists.length < 2 || lists.flat().some(fitsFrom);
}
