/**
 * A series' rules and source as the words of TS.SETLINKS: `[SOURCE key] [RULES target aggregator ms alignment open...]`. `open` is
 * the open bucket's start, or -1, and its `SUMMARY_FIELDS`, joined by commas. `*` in its place stands for the last sample's bucket.
 */

import { bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { utf8 } from '../../codec/bytes.ts';
import { isWord } from '../../protocol/arguments.ts';
import { formatDouble } from '../../protocol/double_text.ts';
import type { Rule } from './series/properties.ts';
import { SUMMARY_FIELDS, Summary } from './series/summary.ts';
import { parseAggregator, parseTime, parseValue, type Words } from './series/words.ts';

export const RULE_WORDS = 5;
export const LAST_BUCKET = utf8('*');

export function wordsOfRules(rules: readonly Rule[]): Uint8Array[] {
  return rules.flatMap(({ target, aggregator, bucketMs, alignMs, openMs, open }) => {
    const numbers = [openMs ?? -1, ...SUMMARY_FIELDS.map((name) => open[name])];
    return [target, ...[aggregator, `${bucketMs}`, `${alignMs}`, numbers.map(formatDouble).join()].map(utf8)];
  });
}

/** Null if the words are no rules. One with `LAST_BUCKET` has no open bucket yet. */
export function parseRules(words: Words): Rule[] | null {
  const rules: Rule[] = [];
  if (words.length % RULE_WORDS !== 0) return null;
  for (let at = 0; at < words.length; at += RULE_WORDS) {
    const aggregator = parseAggregator(words[at + 1]);
    const [bucketMs, alignMs, open] = [
      parseTime(words[at + 2]),
      parseTime(words[at + 3]),
      parseOpen(words[at + 4]),
    ];
    if (aggregator === null || !bucketMs || alignMs === null || open === null) return null;
    rules.push({ target: words[at], aggregator, bucketMs, alignMs, ...open });
  }
  return rules;
}

function parseOpen(word: Uint8Array): Pick<Rule, 'openMs' | 'open'> | null {
  const open = new Summary();
  if (isWord(word, '*')) return { openMs: null, open };
  const texts = byteTextOf(word).split(',', SUMMARY_FIELDS.length + 2);
  const [openMs, ...numbers] = texts.map((text) => parseValue(bytesOfText(text)));
  if (openMs === null || !Number.isSafeInteger(openMs) || numbers.length !== SUMMARY_FIELDS.length)
    return null;
  for (const [at, number] of numbers.entries()) {
    if (number === null) return null;
    open[SUMMARY_FIELDS[at]] = number;
  }
  return { openMs: openMs < 0 ? null : openMs, open };
}
