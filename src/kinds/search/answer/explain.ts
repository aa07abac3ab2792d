/** Prints a query as it was understood, for FT.EXPLAIN. The names of its parts are those that Redis prints. */

import type { ByteText } from '../../../codec/byte_text.ts';
import type { Schema } from '../define/schema.ts';
import { decodedText, normalWord, uncachedStemOf } from '../define/text.ts';
import type { Selection } from '../parse/options.ts';
import type { Clause, Nearness, Pattern } from '../parse/query.ts';

const INDENT = '  ';
/** Deeper lines have the same indent, so that the text grows no faster than the query. */
const INDENTS_MAX = 16;

type Shown = string | readonly [name: string, parts: readonly Shown[], after?: string];

export function explain(
  { stopWords, definition }: Schema,
  { query, isVerbatim, language }: Selection,
): string {
  const showWord = (word: ByteText): Shown => {
    const shown = decodedText(word);
    if (stopWords.has(word)) return `${shown}(stop word)`;
    if (isVerbatim) return shown;
    const stem = decodedText(uncachedStemOf(word, language ?? definition.language));
    return ['UNION', [shown, `+${stem}(expanded)`, ...(stem === shown ? [] : [`${stem}(expanded)`])]];
  };
  const { clause, nearest } = query;
  const shown = show(clause, showWord);
  return textOf(
    nearest === null ? shown : ['VECTOR', [shown], ` => {K=${nearest.count} nearest in @${nearest.field}}`],
    0,
  );
}

function show(clause: Clause, showWord: (word: ByteText) => Shown): Shown {
  const below = 'parts' in clause ? clause.parts : 'part' in clause ? [clause.part] : [];
  const parts = below.map((part) => show(part, showWord));
  switch (clause.is) {
    case 'all':
      return '<WILDCARD>';
    case 'and':
      return ['INTERSECT', parts, nearnessText(clause)];
    case 'or':
      return ['UNION', parts];
    case 'not':
    case 'optional':
      return [clause.is.toUpperCase(), parts];
    case 'weighted':
      return ['WEIGHTED', parts, ` => { $weight: ${clause.weight}; }`];
    case 'in-fields':
      return [`@${clause.fields.join('|')}:`, parts];
    case 'word':
      return clause.pattern.is === 'equal'
        ? showWord(normalWord(clause.pattern.text))
        : patternText(clause.pattern);
    case 'phrase':
      return ['EXACT', [decodedText(clause.text)], nearnessText(clause)];
    case 'tags':
      return [`TAG:@${clause.field}`, clause.patterns.map(patternText)];
    case 'numbers': {
      const [low, high] = [clause.excludesMin, clause.excludesMax].map((excludes) => (excludes ? '<' : '<='));
      return `NUMERIC {${clause.min.toFixed(6)} ${low} @${clause.field} ${high} ${clause.max.toFixed(6)}}`;
    }
    case 'circle':
      return `GEO ${clause.field}:{${clause.middle.longitude},${clause.middle.latitude} --> ${clause.meters} m}`;
    case 'missing':
      return `ISMISSING{${clause.field}}`;
    case 'vector-range':
      return `VECTOR {within ${clause.radius} of the query vector in @${clause.field}}`;
  }
}

function textOf(shown: Shown, depth: number): string {
  const indent = INDENT.repeat(Math.min(depth, INDENTS_MAX));
  if (typeof shown === 'string') return `${indent}${shown}\n`;
  const [name, parts, after = ''] = shown;
  return `${indent}${name} {\n${parts.reduce((text: string, part) => text + textOf(part, depth + 1), '')}${indent}}${after}\n`;
}

function patternText({ is, text }: Pattern): string {
  return is === 'equal' ? decodedText(text) : `${is.toUpperCase()}{${decodedText(text)}}`;
}

function nearnessText({ slop, isInOrder }: Nearness): string {
  if (slop === undefined && isInOrder === undefined) return '';
  return ` => { $slop: ${slop ?? -1}; $inorder: ${isInOrder === true}; }`;
}
