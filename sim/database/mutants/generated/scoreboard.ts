/** Formats the results of a draw of generated bugs. */

import { median } from '../../../percentile.ts';
import type { GeneratedMutant } from './generate.ts';
import type { Verdict } from './verdict.ts';

export interface Judged {
  readonly mutant: GeneratedMutant;
  readonly verdict: Verdict;
}

const LINES_SHOWN_MAX = 8;

export function formatVerdict({ mutant, killedBy, check, seeds, tests, seconds }: Verdict): string {
  const time = `${seconds.toFixed(1)} s`.padStart(8);
  if (killedBy === 'simulator') return `${time}  ${mutant}  found at seed ${seeds}: ${check}`;
  if (killedBy === 'tests') return `${time}  ${mutant}  found by a test: ${check}`;
  if (tests === null) return `${time}  ${mutant}  not found in ${seeds} seeds: left to the tests`;
  return `${time}  ${mutant}  SURVIVED ${seeds} seeds and ${tests} test files`;
}

/** @param equivalent The number of drawn bugs that were skipped as equivalent. */
export function formatScoreboard(judged: readonly Judged[], equivalent: number): string {
  const verdicts = judged.map(({ verdict }) => verdict);
  const byRig = verdicts.filter(({ killedBy }) => killedBy === 'simulator');
  const byTests = verdicts.filter(({ killedBy }) => killedBy === 'tests');
  const survivors = judged.filter(({ verdict }) => verdict.killedBy === null);
  const seeds = byRig.map((verdict) => verdict.seeds);
  const medianSeed = seeds.length === 0 ? '-' : median(seeds);
  const found = `found by the simulator: ${byRig.length}, median at seed ${medianSeed}; by tests alone: ${byTests.length}`;
  const lines = [`generated bugs: ${judged.length}; ${found}; survived: ${survivors.length}`];
  if (equivalent > 0) lines.push(`known to be equivalent, and not hunted: ${equivalent}`);
  const checks = new Map<string, number>();
  for (const { check } of byRig) checks.set(check, (checks.get(check) ?? 0) + 1);
  if (checks.size > 0) {
    const counts = [...checks].sort(([, a], [, b]) => b - a).map(([check, count]) => `${check} ${count}`);
    lines.push(`checks: ${counts.join(', ')}`);
  }
  for (const { mutant, verdict } of survivors) lines.push('', describeSurvivor(mutant, verdict));
  if (survivors.length > 0) {
    const { name } = survivors[0].mutant;
    lines.push('', `again:  npm run mutants -- ${name}`);
    lines.push(`a run:  npm run sim -- --seed 1 --mutant ${name} --report run.html`);
  }
  return `${lines.join('\n')}\n`;
}

function describeSurvivor(
  { name, file, line, operator, before, after }: GeneratedMutant,
  verdict: Verdict,
): string {
  const head = `${file}:${line}  ${name}  (${operator}; ${verdict.seeds} seeds, ${verdict.tests ?? 0} test files)`;
  return [head, ...diffLines('-', before), ...diffLines('+', after)].join('\n');
}

function diffLines(sign: string, text: string): string[] {
  const lines = text.split('\n').map((line) => `${sign} ${line}`);
  if (lines.length <= LINES_SHOWN_MAX) return lines;
  return [...lines.slice(0, LINES_SHOWN_MAX), `${sign} ... (${lines.length - LINES_SHOWN_MAX} more lines)`];
}
