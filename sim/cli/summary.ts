/** Formats the summary of a campaign. */

import { SHARES } from '../database/seeds/shares.ts';
import type { CampaignSummary } from './campaign.ts';
import { counted } from './counted.ts';
import { formatFigure } from './format_figure.ts';

const SEEDS_LISTED_MAX = 20;

export function formatSummary(summary: CampaignSummary): string {
  const { seeds, failed, seconds, threads, undecided, lab } = summary;
  const rate = summary.simulatedSecondsPerSecond;
  const lines = [
    // Scripts read this line, so its words never change.
    `${seeds} seeds: ${seeds - failed.length - undecided} held, ${failed.length} failed`,
    `  ${formatFigure(summary.simulatedSeconds)} s simulated in ${seconds.toFixed(1)} s: ${formatFigure(rate)} simulated seconds per second on ${counted(threads, 'thread')} (${formatFigure(rate / threads)} each)`,
    ...(lab === undefined ? worldLines(summary) : labLines(summary, lab)),
  ];
  return `${lines.join('\n')}\nhash ${summary.hash}\n`;
}

function labLines(
  summary: CampaignSummary,
  { successes, commands }: Required<CampaignSummary>['lab'],
): string[] {
  const { undecidedSeeds, failed } = summary;
  const lines = [`  ${labCounts(summary, successes)}`];
  for (const [mark, seeds] of Object.entries(summary.marks))
    lines.push(`  reached in ${counted(seeds, 'seed')}: ${mark}`);
  if (failed.length === 0)
    for (const mark of summary.marksNeverReached) lines.push(`  never reached: ${mark}`);
  if (undecidedSeeds.length > 0)
    lines.push(`  NOT DECIDED, too hard for the model's search: seeds ${listed(undecidedSeeds)}`);
  if (failed.length > 1) lines.push(`  failed seeds: ${listed(failed.map(({ seed }) => seed))}`);
  const [first] = failed;
  return first === undefined
    ? lines
    : [...lines, '', `seed ${first.seed} FAILED: ${first.check}`, first.message, '', commands.trimEnd()];
}

/** A lab of processes may have no clients, and so no operations. */
export function labCounts(
  { operations, faults, crashes }: Pick<CampaignSummary, 'operations' | 'faults' | 'crashes'>,
  successes: number,
): string {
  const performed =
    operations + successes === 0 ? '' : `${counted(operations, 'operation')} (${successes} succeeded), `;
  return `${performed}${counted(faults, 'fault')}, ${counted(crashes, 'crash', 'crashes')}`;
}

function listed(seeds: readonly string[]): string {
  return `${seeds.slice(0, SEEDS_LISTED_MAX).join(' ')}${seeds.length > SEEDS_LISTED_MAX ? ' ...' : ''}`;
}

function worldLines(summary: CampaignSummary): string[] {
  const { failed, marks, marksNeverReached, rareMarksNotReached } = summary;
  const declared = Object.keys(marks).length + marksNeverReached.length + rareMarksNotReached.length;
  const lines = [
    `  ${summary.events} events (${summary.eventsPerSecondPerThread.toFixed(0)} a second and thread), ${summary.operations} operations, ${summary.entries} entries committed`,
    `  ${summary.faults} faults, ${summary.crashes} crashes, ${summary.elections} elections, ${Object.keys(marks).length} of ${declared} marks reached`,
  ];
  lines.push(
    `  ${summary.injuries} injuries of disks, ${summary.machinesLost} machines lost by them, ${summary.waited} clusters rightly waiting`,
  );
  if (summary.wholeChecks > 0)
    lines.push(`  ${summary.wholeChecks} histories checked as a whole: their pieces were too hard`);
  if (summary.undecided > 0) {
    const which = summary.undecidedSeeds.join(' ');
    lines.push(
      `  ${summary.undecided} histories NOT DECIDED, too hard as a whole, too: those of seeds ${which}`,
    );
  }
  lines.push(...timeLines(summary));
  // A failure matters more, and a short campaign misses hundreds.
  if (failed.length === 0 && (!summary.ok || summary.unreachedLines !== undefined)) {
    for (const mark of marksNeverReached) lines.push(`  never reached: ${mark}`);
    for (const mark of rareMarksNotReached) lines.push(`  not reached, but rare: ${mark}`);
  }
  if (summary.unreachedLines !== undefined) lines.push(...coverageLines(summary));
  for (const { seed, check } of failed) lines.push(`seed ${seed} FAILED: ${check}`);
  return lines;
}

function timeLines({ times = {}, medianSeconds, operations }: CampaignSummary): string[] {
  if (medianSeconds === undefined) return [];
  const all = Object.entries(times).sort(([, one], [, other]) => other.seconds - one.seconds);
  const total = all.reduce((sum, [, { seconds }]) => sum + seconds, 0);
  const width = Math.max(...all.map(([name]) => name.length));
  const percent = (share: number): string => `${(100 * share).toFixed(1).padStart(4)} %`;
  return [
    `  ${(operations / total).toFixed(0)} operations were checked in a second of processor time`,
    `  a seed took ${medianSeconds.toFixed(2)} s of processor time at the median. The shares of that time:`,
    ...all.map(([name, { seeds, seconds }]) => {
      const due = SHARES.get(name);
      return `    ${name.padEnd(width)}  ${percent(seconds / total)} in ${counted(seeds, 'seed')}${due === undefined ? '' : `, of ${percent(due).trim()} planned`}`;
    }),
  ];
}

function coverageLines({ unreachedLines = {}, featuresNeverMet = {} }: CampaignSummary): string[] {
  return [
    ...Object.entries(unreachedLines).map(
      ([file, lines]) => `  never run: ${file}, from lines ${lines.join(' ')}`,
    ),
    ...Object.entries(featuresNeverMet).flatMap(([feature, others]) =>
      others.length === 0 ? [] : `  ${feature} never met ${others.join(', ')}`,
    ),
  ];
}
