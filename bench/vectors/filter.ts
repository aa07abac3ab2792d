/**
 * Measures filtered searches, using the effort that unfiltered searches need. The filtered attribute is independent of the
 * vector. The first search with each filter is timed separately, because later ones may reuse its work.
 */

import { lowestEffort } from './contestant.ts';
import { type DataSet, readBase, readQueries, readTruth } from './data.ts';
import { buildSet, searchAll } from './embedded.ts';
import { announce } from './progress.ts';
import { report } from './report.ts';
import { exactSearch, recallOf } from './truth.ts';

const GROUPS = 1000;
/** 0.1 % comes before 1 %, so that its first search shows the scan that later ones reuse. */
const MATCHING_GROUPS = [100, 1, 10, 0];
const QUERIES = 200;

export async function benchFilter(data: DataSet): Promise<void> {
  const queries = readQueries(data).slice(0, QUERIES);
  const unfiltered = readTruth(data).slice(0, QUERIES);
  const { set, remove } = await buildSet(data, {
    threads: 1,
    attributesOf: (row) => ({ group: row % GROUPS }),
  });
  try {
    const effort = await lowestEffort(async (ef) =>
      recallOf((await searchAll(set, queries, { effort: ef })).answers, unfiltered),
    );
    const cases = MATCHING_GROUPS.map((groups) => ({
      name: `matches ${(100 * groups) / GROUPS}%`,
      choice: { effort, filter: `.group < ${groups}` },
      truth: exactSearch(readBase(data), queries, (row) => row % GROUPS < groups),
    }));
    const rows = [[`ef ${effort}`, 'recall@10', 'first ms', 'mean ms']];
    for (const { name, choice, truth } of [
      { name: 'no filter', choice: { effort }, truth: unfiltered },
      ...cases,
    ]) {
      announce(`  ${name}`);
      const first = await searchAll(set, queries.slice(0, 1), choice);
      const { answers, seconds } = await searchAll(set, queries, choice);
      const figures = [recallOf(answers, truth), first.seconds * 1000, (seconds * 1000) / queries.length];
      rows.push([name, ...figures.map((figure) => figure.toFixed(3))]);
    }
    report('Filters', data, rows);
  } finally {
    await remove();
  }
}
