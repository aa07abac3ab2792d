/** The reply of FT.SEARCH. */
import { describe, type Expected, Matcher, matches, Refusal } from '../reply.ts';
import type { Words } from '../syntax.ts';
import { expanded } from './json_paths.ts';
import { parseJson } from './json_values.ts';
import { Columns } from './search_columns.ts';
import { BAD_QUERY } from './search_match.ts';
import { numberOf, Reader } from './search_options.ts';
import { pageOf, pairsInAnyOrder, sorted } from './search_pages.ts';
import type { Scan } from './search_scan.ts';
import { fieldNamed } from './search_schema.ts';
import { explanationOf } from './search_scores.ts';
import { type Hit, Selection } from './search_selection.ts';
import { about, compared, type Plain, UNDECIDED, unlessUndecided } from './search_values.ts';
import { marked, marksIn } from './search_words.ts';

const PAGE = 10;
const NEEDS_RESP3 = new Refusal('only supported with RESP3');

/** @param words Those after the index's name. */
export function searchReply(found: Scan, [query, ...words]: Words): Expected {
  const options = new Reader(words).options(undefined, 3);
  const selection = new Selection(found, query, options);
  const { definition } = found.index;
  const { alias, nearest, dialect } = selection;
  const { WITHSCORES, SORTBY: [sortBy] = [], FIELDS = [], RETURN } = options;
  const isKnown = (name: string): boolean => name === alias || fieldNamed(definition, name) !== undefined;
  if (sortBy !== undefined && !isKnown(sortBy)) throw BAD_QUERY;
  if (options.HIGHLIGHT || options.SUMMARIZE)
    if (
      definition.on === 'JSON' ||
      definition.options.NOHL ||
      definition.options.NOOFFSETS ||
      !FIELDS.every((name) => isKnown(name) || RETURN?.includes(name))
    )
      throw BAD_QUERY;
  const hits = selection.hits(WITHSCORES ? 'asked' : sortBy === undefined ? 'for-order' : 'none');
  const total = Math.min(hits.length, nearest?.count ?? hits.length);
  const isByDistance =
    nearest !== null && (sortBy === undefined ? hits.every(({ score }) => score === 0) : sortBy === alias);
  if (total < hits.length && (!isByDistance || options.DESC)) throw UNDECIDED;
  const columns = new Columns(definition, dialect);
  const rows = hits.map((hit) => {
    const byDistance = isByDistance || (sortBy !== undefined && sortBy === alias);
    const order = byDistance
      ? hit.distance
      : sortBy === undefined
        ? -hit.score
        : compared(columns.sortKey(hit.document, sortBy) ?? null);
    const { PAYLOAD_FIELD } = definition.options;
    const shown: Expected[] = [hit.document.stored.key];
    const score = about(hit.score).shown;
    if (WITHSCORES) shown.push(options.EXPLAINSCORE ? [score, explanationOf(hit.score)] : score);
    if (options.WITHPAYLOADS)
      shown.push((PAYLOAD_FIELD && columns.stored(hit.document, PAYLOAD_FIELD[0])) ?? null);
    if (options.WITHSORTKEYS) shown.push(sortBy === undefined ? null : sortKeyOf(order));
    if (!options.NOCONTENT && RETURN?.length !== 0) shown.push(fieldsOf(hit, selection, columns));
    return { rank: [order], shown };
  });
  const offset = numberOf(options.LIMIT, 0);
  const limit = numberOf(options.LIMIT, PAGE, 1);
  const count = Math.max(0, Math.min(limit, total - offset));
  const countsAll = limit === 0 || options.WITHCOUNT || (!options.WITHOUTCOUNT && dialect < 4);
  return pageOf([countsAll ? total : count], sorted(rows, [options.DESC !== undefined]), offset, count);
}

/** With FORMAT EXPAND, which needs RESP3. The model does not know a request's protocol, so it takes that refusal too. */
export function expandedReply(found: Scan, words: Words): Expected {
  if (found.index.definition.on !== 'JSON') throw BAD_QUERY;
  const page = unlessUndecided(() => searchReply(found, words));
  return new Matcher(
    () => describe(page),
    (reply) => matches(page, reply) || matches(NEEDS_RESP3, reply),
  );
}

function sortKeyOf(order: Plain): Expected {
  if (typeof order !== 'number') return order === null ? null : `$${order}`;
  const { shown } = about(order);
  return new Matcher(
    () => `#${order}`,
    (reply) =>
      typeof reply === 'string' && reply[0] === '#' && shown instanceof Matcher && shown.test(reply.slice(1)),
  );
}

/** The distance and the value of SORTBY come first. */
function fieldsOf({ document, distance }: Hit, selection: Selection, columns: Columns): Expected {
  const { alias, options, found } = selection;
  const { RETURN, SORTBY = [], FIELDS } = options;
  const returned: [source: string, name: string][] = [];
  for (const reader = new Reader(RETURN ?? []); reader.peek() !== undefined;) {
    const source = reader.next();
    returned.push([source, reader.after('AS') ?? source]);
  }
  const leading = [...(alias === undefined ? [] : [alias]), ...SORTBY]
    .filter((name) => !RETURN || returned.some((pair) => pair.every((one) => one === name)))
    .map((name) => [name, name]);
  const shownOf = (source: string, text: string | null): Expected => {
    const field = found.index.definition.fields.find(({ name, path }) => name === source || path === source);
    const isStyled =
      field?.type === 'TEXT' &&
      (options.HIGHLIGHT || options.SUMMARIZE) &&
      (FIELDS?.includes(field.name) ?? true);
    return isStyled && text !== null
      ? marked(text, marksIn(text, field, document, selection), options)
      : text;
  };
  const pairs = new Map<string, Expected>();
  for (const [source, name] of [...leading, ...returned]) {
    const text = RETURN ? columns.returned(document, source) : columns.stored(document, source);
    if (source === alias && distance !== null) pairs.set(name, about(distance).shown);
    else if (text !== undefined) pairs.set(name, shownOf(source, text));
  }
  if (RETURN) return [...pairs].flat(1);
  const isExpanded = options.FORMAT?.[0] === 'EXPAND';
  for (const [name, text] of columns.whole(document))
    pairs.set(name, isExpanded ? expanded(parseJson(text), { has: () => false }) : shownOf(name, text));
  return pairsInAnyOrder([...pairs]);
}
