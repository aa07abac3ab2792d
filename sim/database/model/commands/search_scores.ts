/** Redis' scoring functions. Only words score, and a query that is `*` alone, as a word that each document has once. */
import { Matcher } from '../reply.ts';
import { type Match, positionsOf } from './search_match.ts';
import { numberOf, type Options } from './search_options.ts';
import { type Document, type Scan, shownText } from './search_scan.ts';

export const SCORERS = [
  'BM25STD',
  'BM25STD.NORM',
  'BM25STD.TANH',
  'BM25',
  'TFIDF',
  'TFIDF.DOCNORM',
  'DISMAX',
  'DOCSCORE',
  'HAMMING',
];
const [K1, B] = [1.2, 0.75];

/** @param matched All matches, each with null if the query is `*`. */
export function scoresOf(
  { index, documents }: Scan,
  matched: readonly (readonly [Document, Match | null])[],
  { SCORER: [scorer] = ['BM25STD'], PAYLOAD, BM25STD_TANH_FACTOR }: Options,
): number[] {
  const { NOFREQS, PAYLOAD_FIELD } = index.definition.options;
  const isStandard = scorer.startsWith('BM25STD');
  const meanLength = documents.reduce((sum, { length }) => sum + length, 0) / documents.length || 1;
  const rarityOf = (term: string): number => {
    const size = term === '' ? 1 : documents.filter(({ terms }) => terms.has(term)).length;
    return isStandard
      ? Math.log(1 + (documents.length - size + 0.5) / (size + 0.5))
      : Math.floor(Math.log2(1 + (documents.length + 1) / Math.max(1, size)));
  };
  const ofWord = (rarity: number, times: number, { length }: Document): number => {
    if (isStandard) return (rarity * times * (K1 + 1)) / (times + K1 * (1 - B + (B * length) / meanLength));
    if (scorer === 'BM25') return (rarity * times) / (times + K1 * (0.5 + 0.5 * meanLength));
    return scorer === 'DISMAX' ? times : rarity * times;
  };
  const sumOf = (match: Match, document: Document): number => {
    if (match.is === 'filter') return 0;
    if (match.is === 'term')
      return ofWord(
        Math.min(...match.peers.map(rarityOf)),
        NOFREQS ? 1 : frequencyOf(match.term, document),
        document,
      );
    const parts = match.parts.map((part) => sumOf(part, document));
    if (match.is === 'weighted') return match.weight * parts[0];
    return scorer === 'DISMAX' && match.is !== 'and'
      ? Math.max(...parts)
      : parts.reduce((sum, one) => sum + one, 0);
  };
  const scores = matched.map(([document, match]) => {
    if (scorer === 'DOCSCORE') return document.score;
    if (scorer === 'HAMMING')
      return hamming(PAYLOAD?.[0], PAYLOAD_FIELD && shownText(document.select(PAYLOAD_FIELD[0])[0]));
    const sum = match === null ? ofWord(1, 1, document) : sumOf(match, document);
    if (scorer === 'DISMAX') return sum;
    if (isStandard) return document.score * sum;
    const frequencies = [...document.terms.keys()].map((term) => frequencyOf(term, document));
    const norm = scorer === 'BM25' ? 1 : scorer === 'TFIDF' ? Math.max(0, ...frequencies) : document.length;
    return norm && (document.score * sum) / norm / (match === null ? 1 : spreadOf(match));
  });
  if (scorer === 'BM25STD.TANH')
    return scores.map((score) => Math.tanh(score / numberOf(BM25STD_TANH_FACTOR, 4)));
  return scorer === 'BM25STD.NORM' ? scores.map((score) => score / (Math.max(0, ...scores) || 1)) : scores;
}

/** In all fields, whichever the query names. */
function frequencyOf(term: string, { terms }: Document): number {
  return terms.get(term)?.reduce((sum, { weight }) => sum + weight, 0) ?? 1;
}

/** The older scorers divide by how far apart the outermost parts of the query have matched. */
function spreadOf(match: Match): number {
  if (match.is === 'weighted') return spreadOf(match.parts[0]);
  const lists = match.is === 'and' || match.is === 'or' ? match.parts.map(positionsOf) : [];
  const found = lists.filter(({ length }) => length > 0);
  const gaps = found
    .slice(1)
    .map((list, at) => Math.min(...list.flatMap((one) => found[at].map((other) => Math.abs(one - other)))));
  return Math.max(1, Math.floor(Math.sqrt(gaps.reduce((sum, gap) => sum + gap * gap, 0))));
}

function hamming(one: string | undefined, other: string | null | undefined): number {
  if (!one || one.length !== other?.length) return 0;
  const bits = [...one].map((_byte, at) => (one.charCodeAt(at) ^ other.charCodeAt(at)).toString(2)).join('');
  return 1 / (1 + bits.replaceAll('0', '').length);
}

/** The first line of EXPLAINSCORE, by the scorer, and the score that its numbers give. */
const FORMULAS: readonly (readonly [RegExp, (...numbers: number[]) => number])[] = [
  [
    /^Final (?:BM25|TFIDF) : words \w+ (\S+) \* document score (\S+)(?: \/ norm (\S+))?(?: \/ slop (\S+))?$/,
    (sum, own, norm = 1, slop = 1) => (sum * own) / norm / slop,
  ],
  [
    /^Final Normalized BM25 : tanh\(stretch factor 1\/(\d+) \* Final BM25 (\S+)\)$/,
    (factor, score) => Math.tanh(score / factor),
  ],
  [
    /^Final BM25STD.NORM: \S+ = Original Score: (\S+) \/ Max Score: (\S+)$/,
    (score, most) => score / (most || 1),
  ],
  [/^(?:Document's score is|Document .* is|Irrelevant token -> score is) (\S+)$/, (score) => score],
  [/^Payloads provided to scorer vary in length$/, () => 0],
  [/^String length is \d+\. Bit count is (\d+)\. /, (bits) => 1 / (1 + bits)],
  [/^(?:DISMAX |\()?(\S+) = Weight /, (score) => score],
];

/** It shows two decimals, so each of its numbers stands for a range. */
export function explanationOf(score: number): Matcher {
  const gives = (line: string): boolean =>
    FORMULAS.some(([pattern, compute]) => {
      const texts = pattern.exec(line)?.slice(1);
      if (texts === undefined) return false;
      const corners = texts.reduce<(number | undefined)[][]>(
        (lists, text) =>
          lists.flatMap((list) =>
            (text?.includes('.') ? [-0.0051, 0.0051] : [0]).map((by) => [
              ...list,
              text === undefined ? text : Math.max(0, Number(text) + by),
            ]),
          ),
        [[]],
      );
      const scores = corners.map((numbers) => compute(...(numbers as number[])));
      return (
        score >= Math.min(...scores) - 1e-6 &&
        (score <= Math.max(...scores) + 1e-6 || line.endsWith('Max Score: 0.00'))
      );
    });
  return new Matcher(
    () => `how ${score} comes about`,
    (reply) => gives(`${Array.isArray(reply) ? reply[0] : reply}`),
  );
}
