/** EXPLAINSCORE: how the score of the document that has just matched comes about, in Redis' words. */

import { utf8 } from '../../../codec/bytes.ts';
import { decodedText } from '../define/text.ts';
import type { Value } from '../values.ts';
import type { IndexView } from './index_view.ts';
import { AllMatcher, WordMatcher } from './list_matchers.ts';
import { type Matcher, Weighted } from './matchers.ts';
import type { Scorer } from './scorer.ts';

/** A text, or a list of a text and the list of its parts. */
type Explanation = Value;

/** @param spread That of its words, if the scorer divides by it. */
export function explainScore(
  view: IndexView,
  scorer: Scorer,
  id: number,
  root: Matcher,
  spread: number,
): Explanation {
  const { name, tanhFactor, scoreMax } = scorer;
  const own = fixed(scorer.ownScoreOf(id));
  if (name === 'DOCSCORE') return utf8(`Document's score is ${own}`);
  const sum = fixed(root.score(scorer));
  const parts = [explainPart(scorer, root, 1)];
  if (name === 'DISMAX') return parts[0];
  if (name === 'BM25')
    return node(`Final BM25 : words BM25 ${sum} * document score ${own} / slop ${spread}`, parts);
  if (name === 'TFIDF' || name === 'TFIDF.DOCNORM') {
    const norm = view.row(id)[name === 'TFIDF' ? 'frequencyMax' : 'length'];
    if (norm === 0) return utf8(`Document ${name === 'TFIDF' ? 'max frequency' : 'length'} is 0`);
    return node(
      `Final TFIDF : words TFIDF ${sum} * document score ${own} / norm ${norm} / slop ${spread}`,
      parts,
    );
  }
  const plain = node(`Final BM25 : words BM25 ${sum} * document score ${own}`, parts);
  const score = fixed(scorer.ownScoreOf(id) * root.score(scorer));
  if (name === 'BM25STD.TANH')
    return node(`Final Normalized BM25 : tanh(stretch factor 1/${tanhFactor} * Final BM25 ${score})`, [
      plain,
    ]);
  if (name === 'BM25STD') return plain;
  const final = fixed(scorer.ofDocument(id, root));
  return node(
    `Final BM25STD.NORM: ${final} = Original Score: ${score} / Max Score: ${fixed(scoreMax)}`,
    parts,
  );
}

function explainPart(scorer: Scorer, part: Matcher, weight: number): Explanation {
  if (part instanceof Weighted) return explainPart(scorer, part.part, weight * part.weight);
  const sum = part.score(scorer);
  const [total, factor] = [fixed(weight * sum), `Weight ${fixed(weight)}`];
  const start = `${total} = ${factor}`;
  if (part instanceof WordMatcher)
    return utf8(
      explainWord(scorer, start, decodedText(part.list.slice(1)), part.rarity, part.lengthAndFrequency()),
    );
  if (part instanceof AllMatcher)
    return utf8(
      scorer.name.startsWith('TFIDF')
        ? `(TFIDF ${start} * Frequency 1)`
        : explainWord(scorer, start, '*', 1, [part.length, 1]),
    );
  if (!part.matched?.length)
    return utf8(
      sum === 0
        ? 'Irrelevant token -> score is 0'
        : `(${total} = ${factor} * the words of a pattern ${fixed(sum)})`,
    );
  const parts = part.matched.map((one) => explainPart(scorer, one, 1));
  if (scorer.name === 'DISMAX') return node(`${total} = ${factor} * children DISMAX ${fixed(sum)}`, parts);
  return node(
    `(${factor} * ${scorer.name.startsWith('BM25') ? 'children BM25' : 'total children TFIDF'} ${fixed(sum)})`,
    parts,
  );
}

/** @param start The word's score and its weight. */
function explainWord(
  scorer: Scorer,
  start: string,
  word: string,
  exactRarity: number,
  [length, stored]: readonly number[],
): string {
  const { name, meanLength } = scorer;
  const frequency = scorer.counted(stored);
  const [rarity, mean, times] = [fixed(exactRarity), fixed(meanLength), fixed(frequency)];
  if (name === 'DISMAX') return `DISMAX ${start} * Frequency ${frequency}`;
  if (name.startsWith('TFIDF')) return `(TFIDF ${start} * TF ${frequency} * IDF ${rarity})`;
  if (name === 'BM25')
    return `(${start} * IDF ${rarity} * F ${frequency} / (F ${frequency} + k1 1.2 * (1 - b 0.5 + b 0.5 * Average Len ${mean})))`;
  return `${word}: (${start} * IDF ${rarity} * (F ${times} * (k1 1.2 + 1)) / (F ${times} + k1 1.2 * (1 - b 0.75 + b 0.75 * Doc Len ${length} / Average Doc Len ${mean})))`;
}

function node(text: string, parts: readonly Explanation[]): Explanation {
  return [utf8(text), parts];
}

function fixed(value: number): string {
  return value.toFixed(2);
}
