/** The documents that a query and its options select, with their scores and distances. All reads that take a query begin here. */
import { groupsOf } from '../reply.ts';
import { distanceFrom, type Match, Meaning, type Test } from './search_match.ts';
import { numberOf, type Options } from './search_options.ts';
import {
  type Clause,
  clausesIn,
  joined,
  merged,
  type Nearest,
  parseQuery,
  type Query,
  withParts,
} from './search_query.ts';
import { type Document, documentsOf, type Scan } from './search_scan.ts';
import { type Definition, type Field, fieldNamed } from './search_schema.ts';
import { scoresOf } from './search_scores.ts';
import { HAN } from './search_text.ts';
import { isAbout, UNDECIDED } from './search_values.ts';

export interface Hit {
  readonly document: Document;
  readonly score: number;
  readonly distance: number | null;
}

export class Selection {
  readonly found: Scan;
  readonly options: Options;
  readonly dialect: number;
  readonly meaning: Meaning;
  readonly clause: Clause;
  readonly nearest: Nearest | null;
  /** The column that has the distances. A query has at most one. */
  readonly alias: string | undefined;
  readonly #test: Test | null;
  readonly #distanceOf: ReturnType<typeof distanceFrom> | null;

  /** @throws Refusal */
  constructor(found: Scan, query: string | Query, options: Options) {
    const { definition } = found.index;
    this.found = found;
    this.options = options;
    this.dialect = numberOf(options.DIALECT, 1);
    const { clause, nearest } =
      typeof query === 'string' ? parseQuery(query, this.dialect, parametersOf(options)) : query;
    const { FILTER: range, GEOFILTER: circle } = options;
    const parts = [clause];
    if (range) parts.push({ is: 'numbers', field: range[0], words: range.slice(1) });
    if (circle) parts.push({ is: 'circle', field: circle[0], words: circle.slice(1) });
    const whole = merged(joined('and', parts));
    this.clause = withChinesePhrases(whole, definition);
    this.nearest = nearest;
    this.alias =
      nearest?.alias ??
      clausesIn(whole)
        .flatMap((one) => ('alias' in one ? one.alias : []))
        .at(0);
    this.meaning = new Meaning(found.index, options, this.dialect);
    this.#test = this.meaning.testOf(this.clause, options.INFIELDS ?? null);
    this.#distanceOf = nearest && distanceFrom(nearest.blob, fieldNamed(definition, 'V'));
  }

  /**
   * With KNN, the nearest come first, and all that tie with the last of them are there too.
   * @param scores Without `asked`, the query `*` scores by SCORE_FIELD alone.
   */
  hits(scores: 'asked' | 'for-order' | 'none'): Hit[] {
    const { INKEYS } = this.options;
    const matched = documentsOf(this.found).flatMap((document) => {
      const match = (INKEYS?.includes(document.stored.key) ?? true) ? this.#test?.(document) : null;
      // As in Redis, INKEYS is one more conjunction around the query.
      return match
        ? [[document, INKEYS ? { is: 'and', parts: [match] } : match] satisfies [Document, Match]]
        : [];
    });
    const own = scores === 'none' ? [] : this.#scores(matched, scores);
    const hits = matched.map(([document, match], at) => ({
      document,
      score: own[at] ?? 0,
      distance: this.#distanceOf ? this.#distanceOf(document.fields.V) : distanceIn(match),
    }));
    if (this.nearest === null) return hits;
    const near = hits.filter(({ distance }) => distance !== null);
    near.sort((one, other) => Number(one.distance) - Number(other.distance));
    const { count } = this.nearest;
    return near.filter(
      ({ distance }, at) => at < count || isAbout(Number(distance), Number(near[count - 1]?.distance)),
    );
  }

  #scores(matched: readonly [Document, Match][], scores: 'asked' | 'for-order'): number[] {
    const { found, options } = this;
    const { fields, options: ofIndex } = found.index.definition;
    const isAll = this.clause.is === 'all' && this.nearest === null;
    if (isAll && scores === 'for-order' && (options.SCORER?.[0] ?? 'BM25STD') === 'BM25STD')
      return ofIndex.SCORE_FIELD ? matched.map(([{ score }]) => score) : [];
    // A query that names no new text does not wait until the documents have their new lengths.
    const isText = ({ type }: Field): boolean => type === 'TEXT';
    if (found.unread.some(isText) && (isAll || fields.filter(isText).length > 1)) throw UNDECIDED;
    return scoresOf(found, isAll ? matched.map(([document]) => [document, null]) : matched, options);
  }
}

export function parametersOf({ PARAMS = [] }: Options): Record<string, string> {
  return Object.fromEntries(groupsOf(PARAMS, 2));
}

function distanceIn(match: Match): number | null {
  if (match.is === 'filter' || match.is === 'term')
    return (match.is === 'filter' ? match.distance : null) ?? null;
  return match.parts.map(distanceIn).find((distance) => distance !== null) ?? null;
}

/** Chinese is indexed by its characters, so a word is also sought as a phrase of those. */
export function withChinesePhrases(clause: Clause, definition: Definition): Clause {
  if (definition.options.LANGUAGE?.[0] !== 'chinese' && !definition.options.LANGUAGE_FIELD) return clause;
  const isWord = clause.is === 'word' && clause.pattern.is !== 'fuzzy' && clause.pattern.is !== 'wildcard';
  const given = isWord ? clause.pattern.text : clause.is === 'phrase' ? clause.text : '';
  const text = given.replaceAll(new RegExp(`${HAN.source}(?=${HAN.source})`, 'g'), '$& ');
  if (text === given) return withParts(clause, (part) => withChinesePhrases(part, definition));
  return { is: 'or', parts: [clause, clause.is === 'phrase' ? { ...clause, text } : { is: 'phrase', text }] };
}
