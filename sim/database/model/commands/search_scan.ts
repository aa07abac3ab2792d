/**
 * Answers the reads of a search index by scanning the keys. It keeps nothing between two reads, so it has no upkeep to get wrong.
 *
 * An index has a tag `T` and a number `N`, and may have words `W` and a vector `V`. The model knows only the queries that
 * `search.ts` draws: the query language has tests of its own.
 */
import { isUtf8 } from 'node:buffer';
import type { Stored } from '../database.ts';
import {
  bytesOf,
  describe,
  type Expected,
  groupsOf,
  inAnyOrder,
  Matcher,
  matches,
  Refusal,
  type Reply,
  textOf,
} from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { highlighted, type Synonyms, summarized, synonymsOf } from './search_words.ts';

export type Field = 'T' | 'N' | 'W' | 'V';

export interface SearchIndex {
  readonly database: number;
  readonly name: string;
  readonly on: 'HASH' | 'JSON';
  readonly prefixes: readonly string[];
  readonly fields: readonly Field[];
  readonly aliases: readonly string[];
  readonly synonyms?: Synonyms;
}

interface Document {
  readonly stored: Stored;
  /** The first value of `T`, as it is written. */
  readonly group: string | null;
  readonly tags: readonly string[];
  readonly numbers: readonly number[];
  readonly words: readonly string[];
  readonly vector: readonly number[] | null;
}

interface Hit {
  readonly key: string;
  /** The lowest comes first. Equal hits may come in any order. */
  readonly rank: number;
  /** What follows the key in the reply. */
  readonly shown: readonly Expected[];
}

export interface Scan {
  readonly index: SearchIndex;
  readonly documents: readonly Document[];
  /** How many keys have a value that does not fit its field. */
  readonly skipped: number;
}

/** These are the fields and members that other families write too. */
export const PATHS = {
  HASH: { T: 'm0', N: 'm1', W: 'm2', V: 'vector' },
  JSON: { T: '$.a', N: '$.n', W: '$.text', V: '$.V' },
} as const;
export const DIMENSIONS = 3;

const NUMBER = /^\s*[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?\s*$/i;
const CLAUSE = /(-?)@([TNW]):(\{.*?\}|\[.*?\]|\w+\*?)/g;
const NEAREST = /=>\[KNN (\d+) /;
const TAG_BYTES_MAX = 4096;
const PAGE = 10;
/** BM25's parameters. */
const [K1, B] = [1.2, 0.75];
const TOLERANCE = 1e-5;

export function scan(index: SearchIndex, records: readonly Stored[]): Scan {
  const covered = records.filter(({ key }) => index.prefixes.some((prefix) => key.startsWith(prefix)));
  const found = covered.flatMap((stored) => documentOf(index, stored) ?? []);
  const documents = found.filter((one) => one !== 'skipped');
  return { index, documents, skipped: found.length - documents.length };
}

/** Whether an index of the last release takes it for a document, though it is none. */
export function isStringOfJson({ type, content, isDocument }: Stored): boolean {
  return type === 'string' && !isDocument && /^[[{]/.test(content);
}

/** Null if the key holds another type. */
function documentOf({ on, fields }: SearchIndex, stored: Stored): Document | 'skipped' | null {
  const read = on === 'HASH' ? readerOfHash(stored) : readerOfJson(stored);
  if (read === null) return null;
  const [tags, numbers, texts, vector] = (['T', 'N', 'W', 'V'] as const).map((field) =>
    fields.includes(field) ? read(field) : undefined,
  );
  const isVector = (items: unknown[]): items is number[] =>
    items.length === DIMENSIONS && items.every(Number.isFinite);
  const [T, N, W] = [tags, numbers, texts].map((items) => items?.filter((item) => item !== null) ?? []);
  if (!T.every(isString) || !N.every(isNumber) || !W.every(isString) || (vector && !isVector(vector)))
    return 'skipped';
  const single = on === 'HASH' ? T.flatMap((text) => text.split(',')).map(trimmed) : T;
  return {
    stored,
    group: T.at(0) ?? null,
    tags: single.filter((tag) => tag !== '').map((tag) => lowered(tag.slice(0, TAG_BYTES_MAX))),
    numbers: N,
    words: W.flatMap((text) => lowered(text).match(/[\w\x80-\xff]+/g) ?? []),
    vector: vector ?? null,
  };
}

/** Gives the values of a field, or undefined if the document lacks it. */
type Reader = (field: Field) => unknown[] | undefined;

function readerOfHash(stored: Stored): Reader | null {
  if (stored.type !== 'hash') return null;
  return (field) => {
    const text = stored.content.get(PATHS.HASH[field]);
    if (text === undefined) return undefined;
    if (field === 'V') return text.length === 4 * DIMENSIONS ? vectorOf(text) : [];
    return [field === 'N' && NUMBER.test(text) ? Number(text) : text];
  };
}

function readerOfJson({ type, content, isDocument }: Stored): Reader | null {
  if (type !== 'string' || !isDocument || !isUtf8(bytesOf(content))) return null;
  try {
    const root = JSON.parse(Buffer.from(content, 'latin1').toString());
    return (field) => {
      const value = root?.[PATHS.JSON[field].slice('$.'.length)] ?? undefined;
      const isText = (item: unknown): boolean =>
        isString(item) || (field === 'T' && typeof item === 'boolean');
      if (value === undefined) return undefined;
      return [value].flat().map((item) => (isText(item) ? textOf(Buffer.from(`${item}`)) : item));
    };
  } catch {
    return null;
  }
}

export function blobOf(vector: readonly number[]): string {
  return textOf(new Uint8Array(Float32Array.from(vector).buffer));
}

function vectorOf(blob: string): number[] {
  return [...new Float32Array(Uint8Array.from(bytesOf(blob)).buffer)];
}

/** A query is `*`, or clauses that must all hold, or of which one must if ` | ` joins them. */
function matching({ index, documents }: Scan, query: string): Document[] {
  for (const [, field] of query.matchAll(/@(\w)/g))
    if (!index.fields.includes(field as Field)) throw new Refusal('Unknown field');
  const clauses = [...query.matchAll(CLAUSE)];
  return documents.filter((document) =>
    clauses[query.includes(' | ') ? 'some' : 'every'](
      ([, minus, field, term]) =>
        (field === 'W' ? [term, ...synonymsOf(index.synonyms, term)] : [term]).some((one) =>
          holds(document, field, one),
        ) !==
        (minus === '-'),
    ),
  );
}

function holds({ tags, numbers, words }: Document, field: string, term: string): boolean {
  const inner = term.slice(1, -1);
  if (field === 'T') return inner.split('|').some((tag) => tags.includes(tag));
  if (field === 'W')
    return words.some((word) => (term.endsWith('*') ? word.startsWith(term.slice(0, -1)) : word === term));
  const [least, most] = inner.replaceAll('inf', 'Infinity').split(' ').map(Number);
  return numbers.some((number) => least <= number && number <= most);
}

export function searchPlainly(found: Scan, args: Arguments): Expected {
  const sign = args.has('DESC') ? -1 : 1;
  const hits = matching(found, args.one('query')).map(({ stored, numbers }) => ({
    key: stored.key,
    rank: !args.has('SORTBY') ? 0 : numbers.length === 0 ? Number.MAX_VALUE : sign * numbers[0],
    shown: args.has('NOCONTENT')
      ? []
      : [stored.type === 'hash' ? inAnyOrder([...stored.content]) : ['$', `${stored.content}`]],
  }));
  return pageOf(hits, hits.length, args.number('count', PAGE));
}

/** The query is one word, and the index is on hashes. */
export function searchMarked(found: Scan, args: Arguments): Expected {
  const word = args.one('query').slice('@W:'.length);
  const words = [word, ...synonymsOf(found.index.synonyms, word)];
  const hits = matching(found, args.one('query')).map(({ stored }) => {
    const text = (stored.type === 'hash' && stored.content.get(PATHS.HASH.W)) || '';
    return {
      key: stored.key,
      rank: 0,
      shown: [['W', (args.has('HIGHLIGHT') ? highlighted : summarized)(text, words)]],
    };
  });
  return pageOf(hits, hits.length, PAGE);
}

export function searchNearest(found: Scan, args: Arguments): Expected {
  const [query, from] = [args.one('query'), vectorOf(args.one('vector'))];
  const hits = matching(found, query).flatMap(({ stored: { key }, vector }) => {
    const rank = vector?.reduce((sum, component, at) => sum + (component - from[at]) ** 2, 0);
    return rank === undefined ? [] : { key, rank, shown: [['D', about(rank)]] };
  });
  const total = Math.min(hits.length, Number(NEAREST.exec(query)?.[1]));
  return pageOf(hits, total, PAGE);
}

/** The query is one word. Its score depends on the counts and lengths of all documents. */
export function searchWithScores(found: Scan, args: Arguments): Expected {
  const [query, { documents }] = [args.one('query'), found];
  const own = matching(found, query);
  const word = query.slice('@W:'.length);
  const synonyms = synonymsOf(found.index.synonyms, word);
  const sizeOf = (one: string): number => documents.filter(({ words }) => words.includes(one)).length;
  // Each synonym counts as if it were as common as the most common.
  const terms = [
    { term: word, size: sizeOf(word) },
    ...synonyms.map((term) => ({ term, size: Math.max(...synonyms.map(sizeOf)) })),
  ];
  const meanLength = documents.reduce((sum, { words }) => sum + words.length, 0) / documents.length;
  const hits = own.map(({ stored: { key }, words }) => {
    let score = 0;
    for (const { term, size } of terms) {
      const rarity = Math.log(1 + (documents.length - size + 0.5) / (size + 0.5));
      const times = words.filter((one) => one === term).length;
      score += (rarity * times * (K1 + 1)) / (times + K1 * (1 - B + (B * words.length) / meanLength));
    }
    return { key, rank: -score, shown: [about(score)] };
  });
  return pageOf(hits, hits.length, PAGE);
}

function pageOf(hits: readonly Hit[], total: number, count: number): Matcher {
  const best = hits.toSorted((one, other) => one.rank - other.rank).slice(0, Math.min(total, count));
  const fits = ([key, ...shown]: readonly Reply[], at: number): boolean => {
    const hit = hits.find((one) => one.key === key);
    return hit !== undefined && isAbout(hit.rank, best[at].rank) && matches(hit.shown, shown);
  };
  return new Matcher(
    () => `${describe([total, ...best.flatMap(({ key, shown }) => [key, ...shown])])}, ties in any order`,
    (reply) => {
      if (!Array.isArray(reply) || reply[0] !== total) return false;
      const page = groupsOf<Reply>(reply.slice(1), 1 + (hits.at(0)?.shown.length ?? 0));
      const keys = new Set(page.map(([key]) => key));
      return page.length === best.length && keys.size === page.length && page.every(fits);
    },
  );
}

/** For each value of `T`, in order, the count and the sum of `N`. */
export function aggregate(found: Scan, args: Arguments): Expected {
  const documents = matching(found, args.one('query'));
  const lines = [...new Set(documents.map(({ group }) => group))]
    .sort((one, other) => (other === null || (one !== null && one < other) ? -1 : 1))
    .map((group) => {
      const numbers = documents.flatMap((one) => (one.group === group ? (one.numbers.at(0) ?? 0) : []));
      const sum = numbers.reduce((one, other) => one + other);
      const hasNumber = documents.some((one) => one.group === group && one.numbers.length > 0);
      const shown = hasNumber ? about(sum, Math.max(...numbers.map(Math.abs))) : 'nan';
      return ['T', group, 'C', `${numbers.length}`, 'S', shown];
    });
  return [lines.length, ...lines];
}

export function tagsOf({ documents }: Scan): Expected {
  return [...new Set(documents.flatMap(({ tags }) => tags))].sort();
}

/** The counts are exact once the index has read the keys that were there before it. */
export function infoOf({ index, documents, skipped }: Scan): Expected {
  const named = { index_name: index.name, aliases: index.aliases };
  const counted = { ...named, num_docs: documents.length, skipped_documents: skipped };
  return new Matcher(
    () => `${JSON.stringify(counted)} among others`,
    (reply) => {
      const info = Object.fromEntries(groupsOf(Array.isArray(reply) ? reply : [], 2));
      // The last release counts as failures only the documents that are skipped now.
      info.skipped_documents ??= info.hash_indexing_failures;
      return Object.entries(info.indexing === 1 ? named : counted).every(([name, value]) =>
        matches(value, info[name]),
      );
    },
  );
}

/** Gives a RESP3 reply of FT.SEARCH or FT.AGGREGATE, whose maps are flat already, the shape that it has in RESP2. */
export function resultsAsResp2(reply: readonly Reply[]): Reply {
  const { total_results, results } = Object.fromEntries(groupsOf(reply, 2));
  const partsOf = (result: Reply[]): Reply[] =>
    groupsOf(result, 2).flatMap(([name, value]) => (name === 'values' ? [] : [value]));
  return Array.isArray(results) ? [total_results, ...results.flatMap(partsOf)] : reply;
}

/** @param scale The largest term of a sum, whose order is free. */
function about(value: number, scale = 0): Matcher {
  return new Matcher(
    () => `about ${value}`,
    (reply) => typeof reply === 'string' && isAbout(Number(reply), value, scale),
  );
}

function isAbout(one: number, other: number, scale = 0): boolean {
  return one === other || Math.abs(one - other) <= TOLERANCE * Math.max(Math.abs(other), scale);
}

function isString(item: unknown): item is string {
  return typeof item === 'string';
}

function isNumber(item: unknown): item is number {
  return typeof item === 'number';
}

/** Folding ASCII is enough, because the generator draws no other capital letters. */
function lowered(text: string): string {
  return text.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase());
}

function trimmed(text: string): string {
  return text.replaceAll(/^[\t-\r ]+|[\t-\r ]+$/g, '');
}
