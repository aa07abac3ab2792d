/** What test files cost: the recorded times that order the queue, and the table at the end of a run. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { TIERS, type Tier, tierOf } from './tiers.ts';

export interface Cost {
  /** From the root of the project, with slashes. */
  readonly file: string;
  readonly seconds: number;
}

/** The long run gives many files more to do, so it has its own record. */
export type Length = 'normal' | 'long';
type Recorded = Record<Length, Record<string, number>>;

const RECORD = new URL('costs.json', import.meta.url);
/** The order of cheaper files does not matter. */
const RECORDED_SECONDS_MIN = 5;
const DEAREST_SHOWN = 10;

export function recordedSeconds(length: Length): (file: string) => number {
  const seconds = readRecord()[length];
  return (file) => seconds[file] ?? 1;
}

/** Files that did not run keep their times. */
export function recordCosts(length: Length, costs: readonly Cost[]): void {
  const record = readRecord();
  const seconds = new Map(Object.entries(record[length]));
  for (const cost of costs) seconds.set(cost.file, Math.round(cost.seconds));
  const kept = [...seconds].filter(([file, time]) => time >= RECORDED_SECONDS_MIN && existsSync(file));
  record[length] = Object.fromEntries(kept.sort(([a], [b]) => (a < b ? -1 : 1)));
  writeFileSync(RECORD, `${JSON.stringify(record, null, 2)}\n`);
}

/** The dearest files, the sum of each tier, and a warning for each tier over its budget. */
export function describeCosts(length: Length, costs: readonly Cost[]): string[] {
  const row = (seconds: number, text: string): string => `${seconds.toFixed(0).padStart(6)} s  ${text}`;
  const dearest = costs.toSorted((a, b) => b.seconds - a.seconds).slice(0, DEAREST_SHOWN);
  const lines = [
    'The dearest files:',
    ...dearest.map(({ file, seconds }) => row(seconds, file)),
    'The tiers:',
  ];
  for (const [name, { budgetSeconds }] of Object.entries<Tier>(TIERS)) {
    const own = costs.filter(({ file }) => tierOf(file) === name);
    if (own.length === 0) continue;
    const sum = own.reduce((total, { seconds }) => total + seconds, 0);
    const isOver = length === 'normal' && budgetSeconds !== undefined && sum > budgetSeconds;
    const warning = isOver ? `  WARNING: over its budget of ${budgetSeconds} s` : '';
    lines.push(row(sum, `${name}, ${own.length} ${own.length === 1 ? 'file' : 'files'}${warning}`));
  }
  return lines;
}

function readRecord(): Recorded {
  return JSON.parse(readFileSync(RECORD, 'utf8'));
}
