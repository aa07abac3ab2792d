/** FT.EXPLAIN. With INORDER it shows a query as the planner gets it, and not nested as Redis would. Nearness is not checked. */
import { type Expected, Matcher } from '../reply.ts';
import type { Words } from '../syntax.ts';
import { BAD_QUERY, narrowed, type Scope } from './search_match.ts';
import { type Clause, clausesIn, merged, type Pattern, parseQuery } from './search_query.ts';
import type { Scan } from './search_scan.ts';
import { type Definition, fieldNamed } from './search_schema.ts';
import { withChinesePhrases } from './search_selection.ts';
import { folded, soundOf, stemOf, tokensOf } from './search_text.ts';
import { numberIn } from './search_values.ts';

/** @param words Those after the index's name. */
export function explainReply({ index: { definition } }: Scan, [query]: Words): Expected {
  const clause = withChinesePhrases(merged(parseQuery(query, 2, {}).clause), definition);
  for (const part of clausesIn(clause))
    for (const name of 'names' in part ? part.names : 'field' in part ? [part.field] : []) {
      const field = fieldNamed(definition, name);
      if (field === undefined || (part.is === 'missing' && !field.options.INDEXMISSING)) throw BAD_QUERY;
    }
  const lines = linesOf(clause, null, definition);
  const text = `${lines.join('\n') || '<empty>'}\n`;
  const bare = (given: string): string =>
    given.replaceAll(/ => \{ ?(?:\$weight: ([\d.]+);)?.*\}$/gm, (_all, weight) =>
      weight ? ` *${weight}` : '',
    );
  return new Matcher(
    () => JSON.stringify(text),
    (reply) => typeof reply === 'string' && bare(reply) === text,
  );
}

/** None for a clause of stop words. */
function linesOf(clause: Clause, scope: Scope, definition: Definition): string[] {
  const { stopWords, options } = definition;
  const fields = definition.fields.filter(
    ({ type, name }) => type === 'TEXT' && (scope?.includes(name) ?? true),
  );
  const prefixOf = (some = fields): string =>
    scope === null ? '' : `@${some.map(({ name }) => name).join('|')}:`;
  const prefix = prefixOf();
  const joined = (head: string, parts: string[][]): string[] =>
    parts.length < 2 ? parts.flat() : block(prefix + head, parts.flat());
  const inner = clause.is === 'fields' ? narrowed(scope, clause.names) : scope;
  const parts = ('parts' in clause ? clause.parts : [])
    .map((part) => linesOf(part, inner, definition))
    .filter(({ length }) => length > 0);
  const fixed = (word: string): string =>
    numberIn(word.replace('(', '')).toFixed(6).replace('Infinity', 'inf');
  switch (clause.is) {
    case 'and':
    case 'or':
    case 'fields':
      return joined(clause.is === 'or' ? 'UNION {' : 'INTERSECT {', parts);
    case 'not':
    case 'optional':
      return parts.flatMap((part) => block(`${prefix}${clause.is.toUpperCase()}{`, part));
    case 'weighted':
      return parts.flatMap((part) =>
        part.with(-1, `${part.at(-1)?.replace(/ \*[\d.]+$/, '')} *${clause.weight}`),
      );
    case 'word': {
      const word = folded(clause.pattern.text);
      if (clause.pattern.is !== 'equal') return [prefix + patternText({ ...clause.pattern, text: word })];
      if (stopWords.includes(word)) return [];
      const [stem, stemmed] = [
        stemOf(word, options.LANGUAGE?.[0] ?? 'english'),
        fields.filter((one) => !one.options.NOSTEM),
      ];
      const hasSound =
        clause.isPhonetic !== false && fields.some((one) => one.options.PHONETIC) && soundOf(word) !== '';
      const stems =
        scope !== null && stemmed.length === 0 ? [] : [`+${stem}`, ...(stem === word ? [] : [stem])];
      const expanded = [
        ...(hasSound ? [`${prefix}<${soundOf(word)}`] : []),
        ...stems.map((one) => prefixOf(stemmed) + one),
      ];
      return joined('UNION {', [[prefix + word], ...expanded.map((one) => [`${one}(expanded)`])]);
    }
    case 'phrase': {
      const words = tokensOf(clause.text).flatMap(({ word }) =>
        stopWords.includes(word) ? [] : prefix + word,
      );
      return clause.text === ''
        ? [`${prefix}""`]
        : words.length === 0
          ? []
          : block(`${prefix}EXACT {`, words);
    }
    case 'tags':
      return block(`TAG:@${clause.field} {`, clause.patterns.flatMap(tagLines));
    case 'numbers': {
      const [least, most = least] = clause.words;
      const [low, high] = [least, most].map((word) => (word[0] === '(' ? '<' : '<='));
      return [`NUMERIC {${fixed(least)} ${low} @${clause.field} ${high} ${fixed(most)}}`];
    }
    case 'circle': {
      const [longitude, latitude, radius] = clause.words.map(fixed);
      return [`GEO ${clause.field}:{${longitude},${latitude} --> ${radius} ${clause.words[3]}}`];
    }
    default:
      return [clause.is === 'missing' ? `ISMISSING{${clause.field}}` : '<WILDCARD>'];
  }
}

function block(head: string, lines: readonly string[]): string[] {
  return [head, ...lines.map((line) => `  ${line}`), '}'];
}

function tagLines(pattern: Pattern): string[] {
  if (pattern.is !== 'equal') return [patternText(pattern)];
  const words = pattern.text.replace('-', '\\-').split(' ');
  return words.length > 1 ? block('INTERSECT {', words) : [words[0] || '""'];
}

function patternText({ is, text }: Pattern): string {
  const [before, after] = ['suffix', 'prefix'].map((end) => (is === end || is === 'infix' ? '*' : ''));
  return `${is.toUpperCase()}{${before}${text}${after}}`;
}
