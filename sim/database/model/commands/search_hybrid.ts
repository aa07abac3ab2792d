/** FT.HYBRID: the best documents by a query and by a vector, fused by their ranks or by their scores. */
import { type Expected, Matcher, numeral } from '../reply.ts';
import type { Words } from '../syntax.ts';
import { numberOf, type Options, Reader } from './search_options.ts';
import { isTie, pageOf, sorted } from './search_pages.ts';
import { type Line, parseSteps, runSteps, type Step, shownLine, withLoads } from './search_pipeline.ts';
import { type Clause, parseQuery } from './search_query.ts';
import type { Document, Scan } from './search_scan.ts';
import { fieldNamed } from './search_schema.ts';
import { parametersOf, Selection } from './search_selection.ts';
import { about, Loose, UNDECIDED, type Value } from './search_values.ts';

/** A document among the best of one side. Those that tie may have any of their places. */
interface Placed {
  readonly document: Document;
  readonly score: number;
  readonly places: readonly number[];
}

const DEFAULTS = { K: 10, WINDOW: 20, CONSTANT: 60, ROWS: 10 };
const ALIAS = 'YIELD_SCORE_AS';
const ANYTHING = new Matcher(
  () => 'any',
  () => true,
);

/** @param words Those after the index's name. */
export function hybridReply(found: Scan, words: Words): Expected {
  const reader = new Reader(words);
  const counted = (): Options => new Reader(reader.counted()).options();
  const [query = '', scorer = 'BM25STD', textAlias] = ['SEARCH', 'SCORER', ALIAS].map((name) =>
    reader.after(name),
  );
  const blobName = reader.after('VSIM') && reader.next().slice(1);
  const { K, RADIUS } = reader.take('KNN') || reader.take('RANGE') ? counted() : {};
  const [filter = '*', vectorAlias, method] = ['FILTER', ALIAS, 'COMBINE'].map((name) => reader.after(name));
  const fusion = method === undefined ? {} : counted();
  const scoreAlias = method && reader.after(ALIAS);
  const { steps, options } = parseSteps(reader);
  const window = numberOf(fusion.WINDOW, DEFAULTS.WINDOW);
  const count = RADIUS ? window : Math.min(window, numberOf(K, DEFAULTS.K));
  const [common, parameters] = [{ ...options, DIALECT: ['2'], SCORER: [scorer] }, parametersOf(options)];
  const [blob, { clause }] = [parameters[blobName ?? ''], parseQuery(filter, 2, parameters)];
  const range: Clause = { is: 'vectors', field: 'V', words: ['', RADIUS?.[0] ?? '', blob], alias: 'D' };
  const byText = new Selection(found, query, common);
  const byVector = new Selection(
    found,
    RADIUS
      ? { clause: { is: 'and', parts: [clause, range] }, nearest: null }
      : { clause, nearest: { count, blob, alias: 'D' } },
    common,
  );
  const isEuclidean = fieldNamed(found.index.definition, 'V')?.options.DISTANCE_METRIC?.[0] === 'L2';
  const similarityOf = (distance: number): number => (isEuclidean ? 1 / (1 + distance) : 1 - distance / 2);
  const hasLoad = steps.some(({ is }) => is === 'loaded');
  const key: Step[] = hasLoad ? [] : [{ is: 'loaded', source: '__key', name: '__key' }];
  const last = steps.findLast(({ is }) => is === 'arrange' || is === 'group');
  const cut: Step[] =
    last?.is === 'arrange' ? [] : [{ is: 'arrange', keys: [], offset: 0, count: DEFAULTS.ROWS }];
  const all = withLoads([...key, ...steps, ...cut], found, []);
  const sides = [
    bestOf(
      byText.hits('asked').map((hit) => ({ ...hit, rank: [-hit.score] })),
      window,
    ),
    bestOf(
      byVector
        .hits('none')
        .map((hit) => ({ ...hit, score: similarityOf(Number(hit.distance)), rank: [hit.distance] })),
      count,
    ),
  ];
  const loadsScore = steps.some((step) => step.is === 'loaded' && step.source === '__score');
  const scoreNames = [
    ...(loadsScore ? ['__score'] : []),
    ...(scoreAlias || !hasLoad ? [scoreAlias ?? '__score'] : []),
  ];
  const lines = fused(sides, fusion, [textAlias, vectorAlias], scoreNames);
  const { total, rows, ...page } = runSteps(all, lines, [true], byText);
  const results = pageOf([], rows.map(shownLine), page.offset, page.count);
  return ['total_results', total, 'results', results, 'warnings', [], 'execution_time', ANYTHING];
}

function bestOf(
  hits: readonly { document: Document; score: number; rank: (number | null)[] }[],
  count: number,
): Placed[] {
  const all = sorted(hits, []);
  if (isTie(all[count - 1], all[count])) throw UNDECIDED;
  return all
    .slice(0, count)
    .map((hit) => ({ ...hit, places: all.flatMap((other, at) => (isTie(hit, other) ? at + 1 : [])) }));
}

function fused(
  sides: readonly Placed[][],
  fusion: Options,
  aliases: readonly (string | undefined)[],
  scoreNames: Words,
): Line[] {
  const sums = new Map<Document, { least: number; most: number; columns: Map<string, Value> }>();
  for (const [side, placed] of sides.entries())
    for (const { document, score, places } of placed) {
      const [sum, alias] = [
        sums.getOrInsert(document, { least: 0, most: 0, columns: new Map() }),
        aliases[side],
      ];
      const weight = [fusion.ALPHA, fusion.BETA][side]?.[0];
      const shares = places.map((place) =>
        weight ? Number(weight) * score : 1 / (numberOf(fusion.CONSTANT, DEFAULTS.CONSTANT) + place),
      );
      sum.least += Math.min(...shares);
      sum.most += Math.max(...shares);
      if (alias !== undefined) sum.columns.set(alias, about(score));
    }
  const isRanked = sums.values().every(({ least, most }) => least === most);
  return [...sums].map(([document, { least, most, columns }]) => {
    for (const name of scoreNames)
      columns.set(name, least === most ? about(least) : new Loose(numeral(least - 1e-9, most + 1e-9)));
    return { document, columns, rank: isRanked ? [least] : [] };
  });
}
