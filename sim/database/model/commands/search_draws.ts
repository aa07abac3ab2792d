/**
 * Draws documents, queries and expressions. A query is drawn for the index that its command names, and mostly from the words and
 * values of that index's documents, so that it finds some of them.
 */
import type { SimRandom } from '../../../env/random.ts';
import type { Draws, Slots } from '../command.ts';
import type { Document, Scan } from './search_scan.ts';
import type { Field } from './search_schema.ts';
import { SCORERS } from './search_scores.ts';
import { drawShape, MALFORMED } from './search_shapes.ts';
import { decoded, encoded, folded, STEMMERS, tokensOf } from './search_text.ts';
import { blobOf, dimensionsOf, typeOf } from './search_vectors.ts';

/** What the command that is being drawn is about. */
interface Subject {
  readonly fields: readonly Field[];
  readonly documents: readonly Document[];
  /** The names of its fields, and of the distance once its query has one. */
  readonly columns: string[];
}

/** What a query may use. Dialect 1 is `first`. */
type Language = 'first' | 'plain' | 'parameters';

const TAGS = ['red', 'red', 'green', 'blue', ' Red', 'light blue', 'GRÜN', 'a-b', ''].map(encoded);
const COMMON_WORDS = ['ant', 'antler', 'bee', 'cat'];
/** Stems, stop words, letter case, sounds, other languages and an escape. */
const RARE_WORDS =
  'ants run runs Running the and Straße STRASSE café CAFÉS smith Smyth Häuser haus 中文 文字 中文字 文 ant\\-hill'
    .split(' ')
    .map(encoded);
const WORDS = [...COMMON_WORDS, ...RARE_WORDS];
const FOLDED_WORDS = new Map(WORDS.map((word) => [tokensOf(word)[0].word, word]));
const GAPS = [' ', ' ', ' ', ' ', ', ', '-', '  ', '.\n'];
const NUMBERS = ['-1', '2.5', '1.50', '1e1', '-0', '-0.25', '0.001', '256', '-70000', '4294967297'];
const PLACES = [
  [13.4, 52.5],
  [179.99, 0],
  [-179.99, 0],
];
const UNFIT_PERMILLE = 25;
const TIME_FORMATS = ['%F %T', '%d %b %Y %H:%M', '%A, %d %B %Y', '%a %m/%d/%Y %H:%M:%S %z'];
const INDEX_FILTERS = [
  '@N > 1',
  '@N != 2',
  '!(@N < 2)',
  '!@N',
  'exists(@T)',
  '@T == "red" || @N * 2 >= 5',
  '@T != "red" && exists(@N)',
  'startswith(@__key, "{t}") || contains(@T, "e") > 1',
];

const subjects = new WeakMap<Draws, Subject>();

export function onIndexDrawn(draws: Draws, found: Scan | undefined): void {
  const fields = found?.index.definition.fields ?? [];
  subjects.set(draws, {
    fields,
    documents: found?.documents ?? [],
    columns: ['T', 'N', ...fields.map(({ name }) => name)],
  });
}

function subjectOf(draws: Draws): Subject {
  return subjects.get(draws) ?? { fields: [], documents: [], columns: ['T', 'N'] };
}

export function oneOf(...words: readonly (string | number)[]): Slots[string] {
  return ({ random }) => `${random.pick(words)}`;
}

export const DOCUMENT_SLOTS: Slots = {
  digit: oneOf(0, 1, 2, 3, 4, 5),
  number: (draws) => unlessUnfit(draws, drawNumber(draws.random)),
  tags: ({ random }) => some(random, 3, () => random.pick(TAGS)).join(random.pick([',', ',', ';'])),
  words: ({ random }) => drawText(random),
  vector: ({ random }) => blobOf(drawVector(random, 3)),
  place: (draws) =>
    unlessUnfit(draws, drawPlace(draws.random).join(draws.random.pick([',', ',', ', ', ' ']))),
  shape: ({ random }) => (random.chance(UNFIT_PERMILLE) ? random.pick(MALFORMED) : drawShape(random)),
  language: oneOf(...Object.keys(STEMMERS)),
  ownLanguage: oneOf(...Object.keys(STEMMERS), 'German', 'none'),
  score: oneOf(0, 0.25, 0.5, 1),
  payload: oneOf('ab', 'ac', 'zz', 'abc'),
  document: drawDocument,
  stopWord: oneOf('bee', 'the', 'runs'),
  synonym: oneOf(...COMMON_WORDS, 'insect', 'run'),
  indexFilter: oneOf(...INDEX_FILTERS),
};

export const QUERY_SLOTS: Slots = {
  query: (draws) => drawQuery(draws, 'plain'),
  unweighted: (draws) => drawQuery(draws, 'plain').replaceAll(/\$weight: [\d.]+/g, '$$slop: 1'),
  firstQuery: (draws) => drawQuery(draws, 'first'),
  fullQuery: drawFullQuery,
  nearest: (draws) => nearest(draws.random.pick([1, 2, 10]), drawQuery(draws, 'plain')),
  word: (draws) => drawWords(draws)[0],
  origin: (draws) => {
    const field = subjectOf(draws).fields.find(({ name }) => name === 'V');
    return blobOf(drawVector(draws.random, dimensionsOf(field)), typeOf(field));
  },
  radius: ({ random }) => `${random.pick([0.3, 0.9, 1.4, 8.5, 20.5, 1e5])}`,
  bound: ({ random }) => drawBound(random),
  longitude: ({ random }) => `${random.pick(PLACES)[0]}`,
  latitude: ({ random }) => `${random.pick(PLACES)[1]}`,
  kilometers: oneOf(1, 3, 8, 20_000),
  scorer: oneOf(...SCORERS),
  expander: oneOf('DEFAULT', 'SBSTEM', 'SYNONYM'),
  weight: oneOf(0, 0.5, 2, 10),
  dialect: oneOf(2, 2, 3, 4),
  offset: oneOf(0, 0, 1, 2),
  textName: oneOf('W', 'W', 'X'),
  hitKey: (draws) => pickDocument(draws)?.stored.key ?? 'none',
  sorted: (draws) => drawColumn(draws, /[TNWXD]/),
  returned: (draws) =>
    draws.random.chance(800) ? drawColumn(draws, /[^V]/) : draws.random.pick(['m2', '$.a', '$.n', '__key']),
  loaded: (draws) => draws.word('returned').replace(/^(?=[A-Z_])/, '@'),
  column: (draws) =>
    `@${draws.random.chance(500) ? drawColumn(draws, /[TNWD]/) : draws.random.pick(['A', 'B', '__key'])}`,
  textColumn: oneOf('@T', '@B'),
  otherColumn: oneOf('@N', '@A'),
  groupColumn: oneOf('@C', '@S'),
  reducer: oneOf('SUM', 'MIN', 'MAX', 'AVG', 'STDDEV', 'COUNT_DISTINCT', 'COUNT_DISTINCTISH'),
  quantile: oneOf(0, 0.3, 0.5, 1),
  numeric: (draws) => new Expressions(draws).number(2),
  textual: (draws) => new Expressions(draws).textOrList(),
  inexact: (draws) => new Expressions(draws).inexact(),
  condition: (draws) => new Expressions(draws).condition(1),
  groupCondition: oneOf('@C > 1', '@C % 2 == 1', '@C < 3'),
};

export function nearest(count: number | string, filter: string, attributes = ''): string {
  return `${filter === '*' ? filter : `(${filter})`}=>[KNN ${count} @V $from ${attributes}AS D]`;
}

function some<T>(random: SimRandom, most: number, draw: () => T, least = 1): T[] {
  return Array.from({ length: random.between(least, most) }, draw);
}

function unlessUnfit({ random }: Draws, value: string): string {
  return random.chance(UNFIT_PERMILLE) ? 'none' : value;
}

function drawNumber(random: SimRandom): string {
  return random.chance(750) ? `${random.below(6)}` : random.pick(NUMBERS);
}

function drawBound(random: SimRandom): string {
  return random.chance(150)
    ? random.pick(['-inf', '+inf'])
    : `${random.chance(300) ? '(' : ''}${drawNumber(random)}`;
}

function drawWord(random: SimRandom): string {
  return random.pick(random.chance(500) ? COMMON_WORDS : RARE_WORDS);
}

function drawText(random: SimRandom): string {
  const words = some(random, random.pick([3, 6, 6, 30]), () => drawWord(random), 0);
  return words.map((word, at) => (at === 0 ? word : random.pick(GAPS) + word)).join('');
}

function drawVector(random: SimRandom, length: number): number[] {
  return Array.from({ length }, () => random.between(-3, 3));
}

function drawPlace(random: SimRandom): string[] {
  const [longitude, latitude] = random.pick(PLACES);
  return [
    longitude - Math.sign(longitude) * random.below(50) * 0.001,
    latitude + random.between(-50, 50) * 0.001,
  ].map((one) => one.toFixed(3));
}

function drawDocument(draws: Draws): string {
  const { random } = draws;
  const quoted = (slot: string) => () => JSON.stringify(draws.word(slot));
  const several = (draw: () => string): string =>
    random.chance(650) ? draw() : `[${some(random, 3, () => (random.chance(80) ? 'null' : draw()), 0)}]`;
  const vector = (): string => `[${drawVector(random, 3)}]`;
  const members = Object.entries({
    a: () => several(() => (random.chance(50) ? 'true' : JSON.stringify(random.pick([...TAGS, 'red;blue'])))),
    n: () =>
      random.chance(UNFIT_PERMILLE) ? '"none"' : several(() => drawNumber(random).replace(/^-0$/, '0')),
    text: () => several(quoted('words')),
    V: vector,
    vectors: () => `[${some(random, 3, vector, 0)}]`,
    title: quoted('words'),
    place: () => several(quoted('place')),
    shape: quoted('shape'),
    language: quoted('ownLanguage'),
    score: () => draws.word('score'),
    payload: quoted('payload'),
  });
  return `{${members.filter(() => random.chance(850)).map(([name, draw]) => `"${name}":${draw()}`)}}`;
}

function pickDocument(draws: Draws): Document | undefined {
  const { documents } = subjectOf(draws);
  return documents.length === 0 ? undefined : draws.random.pick(documents);
}

function drawColumn(draws: Draws, among: RegExp): string {
  return draws.random.pick(subjectOf(draws).columns.filter((name) => among.test(name)));
}

/** Three words, which mostly follow each other in a document, or nearly so. */
function drawWords(draws: Draws): string[] {
  const { random } = draws;
  const { W, X } = (random.chance(800) && pickDocument(draws)?.fields) || {};
  const tokens = tokensOf([...(W?.texts ?? []), ...(X?.texts ?? [])].join(' ').slice(0, 100));
  let at = random.below(tokens.length + 1) - 2;
  return [1, 2, 3].map(() => {
    at += random.pick([1, 1, 1, 1, 2, -1]);
    return FOLDED_WORDS.get(tokens.at(at)?.word ?? '') ?? drawWord(random);
  });
}

function drawFullQuery(draws: Draws): string {
  const [{ random }, { columns }] = [draws, subjectOf(draws)];
  const query = drawQuery(draws, 'parameters');
  if (!columns.includes('V') || random.chance(650)) return query;
  columns.push('D');
  const range = `@V:[VECTOR_RANGE ${draws.word('radius')} $from]=>{$yield_distance_as: D}`;
  if (random.chance(400)) return query === '*' ? range : `${range}${random.pick([' ', ' | '])}(${query})`;
  const policy =
    query === '*' || random.chance(700) ? '' : `HYBRID_POLICY ${random.pick(['ADHOC_BF', 'BATCHES'])} `;
  return nearest(random.pick([1, 2, 3, 10, '$digit']), query, policy);
}

function drawQuery(draws: Draws, language: Language): string {
  const { random } = draws;
  return random.chance(200)
    ? '*'
    : new Queries(draws, language).clause(random.pick([0, 1, 1, 2]), 'anywhere');
}

class Queries {
  readonly #draws: Draws;
  readonly #random: SimRandom;
  readonly #language: Language;
  readonly #fields: readonly Field[];

  constructor(draws: Draws, language: Language) {
    this.#draws = draws;
    this.#random = draws.random;
    this.#language = language;
    this.#fields = subjectOf(draws).fields;
  }

  /** Parts often lack parentheses, so that precedence decides. */
  clause(depth: number, place: 'anywhere' | 'in-field'): string {
    const random = this.#random;
    if (depth === 0) return place === 'in-field' ? this.#text() : this.#leaf();
    const part = (): string => {
      const inner = this.clause(random.below(depth), place);
      return `${random.pick(['', '', '', '', '-', '~'])}${random.chance(400) ? `(${inner})` : inner}`;
    };
    const whole = some(random, 3, part).reduce((all, one) => `${all}${random.pick([' ', ' | '])}${one}`);
    return random.chance(200) ? this.#withAttributes(whole) : whole;
  }

  #leaf(): string {
    const [random, isFirst] = [this.#random, this.#language === 'first'];
    const names =
      this.#fields.length === 0 || random.chance(10) ? [...'TNWG'] : this.#fields.map(({ name }) => name);
    const name = random.pick(names.flatMap((one) => (one === 'W' ? ['W', 'W', 'W'] : one)));
    const options = this.#fields.find((field) => field.name === name)?.options ?? {};
    const hasParameters = this.#language === 'parameters';
    if (options.INDEXMISSING && !isFirst && random.chance(250)) return `ismissing(@${name})`;
    if (options.INDEXEMPTY && !isFirst && random.chance(150)) return name === 'T' ? '@T:{""}' : `@${name}:""`;
    if (name === 'W' || name === 'X') {
      const scope = random.pick(['', `@${name}:`, names.includes('X') ? '@W|X:' : '']);
      return scope + (scope !== '' && random.chance(200) ? `(${this.clause(1, 'in-field')})` : this.#text());
    }
    if (name === 'G') {
      const radius = random.pick(['2 km', '5 km', '3000 m', '2.5 mi', '9000 ft', '15000 km']);
      return `@G:[${drawPlace(random).join(' ')} ${radius}]`;
    }
    if (name === 'S' && hasParameters)
      return `@S:[${random.pick(['WITHIN', 'CONTAINS', 'INTERSECTS', 'DISJOINT'])} $shape]`;
    if (name === 'V' && hasParameters) return `@V:[VECTOR_RANGE ${this.#draws.word('radius')} $from]`;
    return name === 'T' ? `@T:{${some(random, 3, () => this.#tag()).join(' | ')}}` : this.#numbers();
  }

  #tag(): string {
    const tag = this.#random.pick(TAGS).trim().replace('-', '\\-') || 'RED';
    return this.#random.chance(750) || tag.includes(' ') ? tag : this.#pattern(tag, 'tag');
  }

  #numbers(): string {
    const random = this.#random;
    const number = this.#language === 'parameters' && random.chance(200) ? '$digit' : drawNumber(random);
    const forms = [
      `@N:[${drawBound(random)} ${drawBound(random)}]`,
      `@N:[-inf ${number}]`,
      `@N:[(${number} +inf]`,
    ];
    const later = [`@N:[${number}]`, `@N${random.pick(['==', '!=', '<', '<=', '>', '>='])}${number}`];
    return random.pick(this.#language === 'first' ? forms : [...forms, ...later]);
  }

  #text(): string {
    const random = this.#random;
    const words = drawWords(this.#draws);
    const [word, run] = [words[0], words.slice(0, random.between(2, 3)).join(' ')];
    if (this.#language === 'parameters' && random.chance(80))
      return random.pick(['$word', '$word*', '%$word%']);
    const forms = [
      () => word,
      () => word,
      () => `(${run})`,
      () => `"${run}"`,
      () => this.#pattern(word, 'word'),
      () => this.#pattern(word, 'word'),
      () => this.#withAttributes(random.pick([run, run, `"${run}"`, word])),
    ];
    return random.pick(forms)();
  }

  #pattern(word: string, of: 'word' | 'tag'): string {
    const random = this.#random;
    const letters = [...decoded(folded(word.replace('\\-', '')))].map(encoded);
    const [at, edits] = [random.below(letters.length), '%'.repeat(random.pick([1, 1, 2, 3]))];
    const [start, end] = [letters.slice(0, at + 1).join(''), letters.slice(at).join('')];
    const changed = (...others: string[]) =>
      letters.toSpliced(at, letters.length > 1 ? random.between(0, 1) : 0, ...others).join('');
    return random.pick([
      `${start}*`,
      `*${end}`,
      `*${letters.slice(at, at + 2).join('')}*`,
      ...(of === 'word' ? [edits + changed(random.pick(['', 'x'])) + edits] : []),
      ...(this.#language === 'first' ? [] : [`w'${changed(random.pick(['?', '*', '*?']))}'`]),
    ]);
  }

  #withAttributes(clause: string): string {
    const random = this.#random;
    const flag = (): string => random.pick(['true', 'false']);
    const hasSounds = this.#fields.some(({ options }) => options.PHONETIC);
    const all = [
      `$slop: ${random.below(3)}`,
      `$inorder: ${flag()}`,
      `$weight: ${this.#draws.word('weight')}`,
    ];
    const chosen = [...all, ...(hasSounds ? [`$phonetic: ${flag()}`] : [])].filter(() => random.chance(450));
    return `(${clause})=>{${(chosen.length > 0 ? chosen : all).join('; ')}}`;
  }
}

/** Each method draws an expression of one type. Operands often lack parentheses. */
class Expressions {
  readonly #draws: Draws;
  readonly #random: SimRandom;

  constructor(draws: Draws) {
    this.#draws = draws;
    this.#random = draws.random;
  }

  number(depth: number): string {
    const random = this.#random;
    if (depth === 0) return random.chance(600) ? '@N' : drawNumber(random);
    const inner = (): string => this.number(random.below(depth));
    const parts = [
      'minute',
      'hour',
      'day',
      'month',
      'year',
      'monthofyear',
      'dayofmonth',
      'dayofweek',
      'dayofyear',
    ];
    const format = random.pick(TIME_FORMATS);
    return random.pick([
      () => `${inner()} ${random.pick([...'+-*/%'])} ${inner()} ${random.pick([...'+-*'])} ${inner()}`,
      () => `-(${inner()} ${random.pick([...'+-*/%'])} ${inner()})`,
      () => `${random.pick(['abs', 'ceil', 'floor', 'sqrt', 'to_number'])}(${inner()})`,
      () => `${random.pick(['strlen', 'to_number'])}(${this.#text(depth - 1)})`,
      () => `contains(${this.#text(depth - 1)}, ${this.#literal()})`,
      () => `case(${this.condition(depth - 1)}, ${inner()}, ${inner()})`,
      () => `${random.pick(parts)}(${this.#time()})`,
      () => `parsetime(timefmt(${this.#time()}, "${format}"), "${format}")`,
    ])();
  }

  /** The model checks its value, but computes nothing more with it. */
  inexact(): string {
    const random = this.#random;
    const place = subjectOf(this.#draws).columns.includes('G') ? '@G' : '@N, 50';
    return random.pick([
      `${random.pick(['log', 'log2', 'exp'])}(${this.number(0)})`,
      `${this.number(0)} ^ ${random.pick(['2', '0.5', '-1', '2 ^ 2'])} `,
      `geodistance(${place}, ${random.pick(['"13.4,52.5"', '-70, -33.5'])})`,
      `matched_terms(${random.pick(['', '1'])})`,
    ]);
  }

  condition(depth: number): string {
    const random = this.#random;
    const sign = random.pick(['==', '!=', '<', '<=', '>', '>=']);
    const inner = (): string => this.condition(depth - 1);
    return random.pick([
      () =>
        `${this.number(depth)} ${sign} ${random.pick([this.number(0), this.number(0), '"2"', '"x"', 'NULL'])}`,
      () => `${this.#text(depth)} ${sign} ${this.#literal()}`,
      () => `exists(@${drawColumn(this.#draws, /[TNWX]/)})`,
      () => `startswith(${this.#text(depth)}, ${this.#literal()})`,
      ...(depth === 0 ? [] : [() => `!${inner()}`, () => `${inner()} || ${inner()} && ${inner()}`]),
    ])();
  }

  textOrList(): string {
    const rest = this.#random.pick(['', ', ",;"', ', " ", ",."']);
    return this.#random.chance(300) ? `split(${this.#text(1)}${rest})` : this.#text(2);
  }

  #text(depth: number): string {
    const random = this.#random;
    if (depth === 0) return `@${random.chance(100) ? '__key' : drawColumn(this.#draws, /[TWX]/)}`;
    const inner = (): string => this.#text(random.below(depth));
    return random.pick([
      inner,
      () => `${random.pick(['lower', 'upper'])}(${inner()})`,
      () => `substr(${inner()}, ${random.between(-4, 3)}, ${random.between(-3, 4)})`,
      () => `format("%s%%-%s", ${inner()}, ${this.number(depth - 1)})`,
      () => `to_str(${this.number(depth - 1)})`,
      () =>
        `timefmt(${this.#time()}${random.pick(['', ', "%j %w %y %Z %s %%"', `, "${random.pick(TIME_FORMATS)}"`])})`,
    ])();
  }

  #literal(): string {
    return `"${this.#random.pick(['red', 'RED', 'e', 'an', 'blue', ''])}"`;
  }

  /** Near the ends of February and of years, also before 1970. */
  #time(): string {
    const random = this.#random;
    const start = Date.UTC(
      random.pick([1900, 1969, 2000, 2023, 2024, 2100]),
      random.pick([1, 11, random.below(12)]),
      27,
    );
    return `@N * 86400 + ${start / 1000 + random.below(86_400)}`;
  }
}
