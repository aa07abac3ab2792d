/** Ranks the costs by their ratio to Redis', and names those that grow with the size where Redis' do not. */

import { median } from '../../sim/percentile.ts';
import { writePlot } from '../plot.ts';
import { formatTable } from '../table.ts';
import type { Cost } from './meter.ts';

/** A text is the error with which a server has refused the shape. */
export interface Comparison {
  readonly name: string;
  /** Null for a load. */
  readonly size: number | null;
  readonly ours: Cost | string;
  readonly redis: Cost | string;
}

const CLIFF = 10;
/** Noise and colder caches explain up to this factor between two sizes. */
const GROWTH = 3;
const PLOTTED = 30;

const usOf = (cost: Cost | string): number => (typeof cost === 'string' ? Number.NaN : cost.us);
const ratioOf = ({ ours, redis }: Comparison): number => usOf(ours) / usOf(redis);
const titleOf = ({ name, size }: Comparison): string => (size === null ? name : `${name}, ${size}`);
const cell = (figure: number): string => (Number.isNaN(figure) ? '' : figure.toFixed(figure < 100 ? 1 : 0));

export function isNearCliff(row: Comparison): boolean {
  return ratioOf(row) > 0.8 * CLIFF;
}

export function reportCosts(rows: readonly Comparison[]): string {
  const ranked = rankedOf(rows);
  const lines = [...ranked, ...rows.filter((row) => !ranked.includes(row))].map((row) => [
    titleOf(row),
    ...[usOf(row.ours), usOf(row.redis), ratioOf(row)].map(cell),
  ]);
  const cliffs = ranked.filter((row) => ratioOf(row) > CLIFF).length;
  const summary = `median ratio ${cell(median(ranked.map(ratioOf)))}; ${cliffs} of ${ranked.length} are above ${CLIFF}`;
  return [
    formatTable([['shape, size', 'EnvelopeDB us', 'Redis us', 'ratio'], ...lines]),
    ...rows.flatMap(remarksOf),
    ...rows.flatMap((row) => growthOf(row, rows)),
    ranked.length > 0 ? `${summary}\n` : '',
  ].join('\n');
}

export function plotCosts(path: string, rows: readonly Comparison[]): Promise<void> {
  const dearest = rankedOf(rows).slice(0, PLOTTED);
  return writePlot(path, {
    title: `Processor time against Redis: the ${PLOTTED} dearest shapes`,
    categories: dearest.map(titleOf),
    series: { "times Redis' time": dearest.map(ratioOf) },
  });
}

function rankedOf(rows: readonly Comparison[]): Comparison[] {
  return rows.filter((row) => ratioOf(row) > 0).sort((one, other) => ratioOf(other) - ratioOf(one));
}

/** Redis' errors are left out: it lacks our own commands. */
function remarksOf(row: Comparison): string[] {
  const { ours, redis } = row;
  if (typeof ours === 'string') return [`FAILED ${titleOf(row)}: ${ours}`];
  const theirs = typeof redis === 'string' ? '' : `; with Redis, ${redis.remark}`;
  return ours.remark === undefined ? [] : [`${titleOf(row)}: ${ours.remark}${theirs}`];
}

function growthOf(large: Comparison, rows: readonly Comparison[]): string[] {
  const small = rows.find(({ name }) => name === large.name) ?? large;
  const [ours, redis] = [usOf(large.ours) / usOf(small.ours), usOf(large.redis) / usOf(small.redis)];
  if (!(ours > GROWTH) || redis > ours / GROWTH) return [];
  return [
    `${large.name} grows ${cell(ours)} times${Number.isNaN(redis) ? '' : `, and in Redis ${cell(redis)} times`}`,
  ];
}
