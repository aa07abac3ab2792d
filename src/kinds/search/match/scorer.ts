/**
 * Redis' scoring functions. Unlike in Redis, a tag adds nothing, so a filter never changes the order. Only words score, and a query that
 * is `*` alone, as a word that each document has once.
 *
 * A score depends on the **statistics** of the whole index. With shards, a first round collects them.
 */

import type { ByteText } from '../../../codec/byte_text.ts';
import { exponentOf } from '../../json/floats.ts';
import { nearestLogarithm } from '../../json/logarithm.ts';
import type { ScorerName, Selection } from '../parse/options.ts';
import type { IndexView } from './index_view.ts';

export interface Statistics {
  readonly documents: number;
  /** The sum of their lengths. */
  readonly length: number;
  /** By the name of a word's list, the documents that have it. */
  readonly sizes: ReadonlyMap<ByteText, number>;
  /** The highest score of a match, which `BM25STD.NORM` divides by. Shards find it in a second round. */
  readonly scoreMax?: number | undefined;
}

export interface ScoredSelection extends Selection {
  /** The query is `*`, and it scores. That costs a lookup for each document, so `reads.ts` sets it only if scores are asked for. */
  readonly scoresAll?: boolean;
}

/** A clause, at the document that has just matched. */
export interface Scored {
  score(scorer: Scorer): number;
}

/** Redis keeps it in 32 bits. */
const K1 = Math.fround(1.2);
const B = 0.75;

export class Scorer {
  /** The caller must divide a document's score by `spreadOf` its words. */
  readonly usesSpread: boolean;
  readonly name: ScorerName;
  readonly meanLength: number;
  readonly tanhFactor: number;
  /** See `Statistics`. */
  scoreMax = 1;
  readonly #isStandard: boolean;
  readonly #countsOnce: boolean;
  readonly #view: IndexView;
  readonly #documents: number;

  constructor(
    name: ScorerName,
    view: IndexView,
    { documents, length }: Statistics,
    { tanhFactor }: Pick<Selection, 'tanhFactor'>,
  ) {
    this.#isStandard = name.startsWith('BM25STD');
    this.#countsOnce = view.schema.definition.options.includes('NOFREQS');
    this.tanhFactor = tanhFactor;
    this.usesSpread = name === 'BM25' || name === 'TFIDF' || name === 'TFIDF.DOCNORM';
    this.name = name;
    this.#view = view;
    this.#documents = documents;
    this.meanLength = length / documents || 1;
  }

  /** The inverse document frequency of a word that so many documents have. */
  rarityOf(size: number): number {
    const documents = Math.max(this.#documents, size);
    if (this.#isStandard) return nearestLogarithm(1 + (documents - size + 0.5) / (size + 0.5));
    return exponentOf(1 + (documents + 1) / Math.max(1, size));
  }

  /** With NOFREQS, a word counts once in a document. */
  counted(frequency: number): number {
    return this.#countsOnce ? 1 : frequency;
  }

  /** @param length That of the document. */
  ofWord(rarity: number, stored: number, length: number): number {
    const frequency = this.counted(stored);
    if (this.#isStandard)
      return (rarity * frequency * (K1 + 1)) / (frequency + K1 * (1 - B + (B * length) / this.meanLength));
    if (this.name === 'BM25') return (rarity * frequency) / (frequency + K1 * (0.5 + 0.5 * this.meanLength));
    return this.name === 'DISMAX' ? frequency : rarity * frequency;
  }

  /** Joins the scores of two alternatives that both match. */
  unite(one: number, other: number): number {
    return this.name === 'DISMAX' ? Math.max(one, other) : one + other;
  }

  /** That of SCORE or SCORE_FIELD. */
  ownScoreOf(id: number): number {
    const { score, scoreField } = this.#view.schema.definition;
    return scoreField === undefined ? score : this.#view.row(id).score;
  }

  /** The score of the document that has just matched. */
  ofDocument(id: number, root: Scored): number {
    const name = this.name;
    const own = this.ownScoreOf(id);
    if (name === 'DOCSCORE') return own;
    const sum = root.score(this);
    if (name === 'DISMAX' || sum === 0) return sum;
    if (name === 'BM25STD') return own * sum;
    if (name === 'BM25STD.NORM') return (own * sum) / (this.scoreMax || 1);
    if (name === 'BM25STD.TANH') return hyperbolicTangent((own * sum) / this.tanhFactor);
    const row = name === 'BM25' ? null : this.#view.row(id);
    const norm = row === null ? 1 : name === 'TFIDF' ? row.frequencyMax : row.length;
    return norm === 0 ? 0 : (own * sum) / norm;
  }
}

/** By Lambert's continued fraction, since that of `Math` may differ between versions of Node. */
function hyperbolicTangent(value: number): number {
  if (Math.abs(value) >= 20) return Math.sign(value);
  let rest = 0;
  for (let odd = 81; odd >= 3; odd -= 2) rest = (value * value) / (odd + rest);
  return Math.max(-1, Math.min(1, value / (1 + rest)));
}
