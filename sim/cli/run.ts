/** `npm run sim -- [run]`: runs one seed, or a campaign of many. */

import { parseArgs } from 'node:util';
import type { RunResult } from '../database/world/result.ts';
import { IS_BUILT, SIM } from '../root.ts';
import { count, quoted, refuse, UsageError } from './arguments.ts';
import { Campaign } from './campaign.ts';
import { Comparison } from './comparison.ts';
import { formatFigure } from './format_figure.ts';
import { declaredMarks } from './marks.ts';
import { REPORT_OPTIONS, type ReportOptions, runWithReport } from './outputs.ts';
import { SUBJECT_HELP, SUBJECT_OPTIONS, type Subject, subjectOf } from './subject.ts';
import { formatSummary, labCounts } from './summary.ts';

export const RUN_HELP = `Usage: ${SIM} [run] [options]

Runs EnvelopeDB's server code, or your own lab, in a simulated world, deterministically from a seed.

${SUBJECT_HELP}  --seed S         run this one seed (any text) and print what it did
  --seeds N        run N seeds, named by numbers                (default 200); Ctrl-C ends with the summary
  --minutes M      run seeds for so long instead                (also: --seconds)
  --first N        the number of the first seed                 (default 1)
  --storm-ms MS    simulated time in which faults are injected  (default 20000, or the lab's)
  --no-trials      only the general world, without profiles and trials
  --jobs J         worker threads                               (default: cores)
  --until-failure  stop at the first failing seed
  --failures FILE  keep failing seeds there, and run them first the next time
  --require-marks  fail when a mark in the code was never reached
  --until-marks N  the same, but stop as soon as N seeds have run and every mark is reached
  --coverage       list the branches of src that no seed ran, and the features that never met
  --json           the summary as JSON

With --seed:
  --twice          run it twice and report the first event that differs
  --trace          print one line per event to standard output
  --output         print all that the lab's processes have printed
  --commands HOST  print the commands, queries and requests of one host, with their answers
  --report FILE    draw the run, as one HTML page
  --transcript FILE  write one line for each thing that happened
  --history FILE   write what the clients saw, for \`sim check --order program\`

Exit code: 0 when every check held, 1 when one did not, 2 for wrong usage.
`;

/** Options that apply only to a campaign, or only to a single seed. */
const OF_A_CAMPAIGN = [
  'seeds',
  'minutes',
  'seconds',
  'first',
  'no-trials',
  'jobs',
  'until-failure',
  'failures',
  'require-marks',
  'until-marks',
  'coverage',
  'json',
] as const;
const OF_A_RECORD = ['trace', 'output', 'commands', 'report', 'transcript', 'history'] as const;
/**
 * These options need trials. Without them, a seed that failed in a trial would seem fixed, and the trials' coverage marks
 * would seem unreachable.
 */
const NEEDS_TRIALS = ['failures', 'require-marks', 'until-marks'] as const;
const DEFAULT_SEEDS = 200;

export async function runCommand(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seed: { type: 'string' },
      seeds: { type: 'string' },
      minutes: { type: 'string' },
      seconds: { type: 'string' },
      first: { type: 'string' },
      'storm-ms': { type: 'string' },
      'no-trials': { type: 'boolean' },
      jobs: { type: 'string' },
      'until-failure': { type: 'boolean' },
      failures: { type: 'string' },
      'require-marks': { type: 'boolean' },
      'until-marks': { type: 'string' },
      coverage: { type: 'boolean' },
      json: { type: 'boolean' },
      twice: { type: 'boolean' },
      trace: { type: 'boolean' },
      ...SUBJECT_OPTIONS,
      ...REPORT_OPTIONS,
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(RUN_HELP);
    return 0;
  }
  const subject = await subjectOf(values);
  const stormMs = count(values['storm-ms'], 'storm-ms', subject.stormMs);
  const isUsualStorm = stormMs === subject.stormMs;
  if (values.seed !== undefined) {
    if (values.seed === '') throw new UsageError('--seed takes a text that is not empty');
    refuse(values, OF_A_CAMPAIGN, 'is for many seeds, not for the one of --seed');
    const replay = `--seed ${quoted(values.seed)}${isUsualStorm ? '' : ` --storm-ms ${stormMs}`}${subject.flags}`;
    if (values.twice === true) {
      refuse(values, OF_A_RECORD, 'does not go with --twice');
      return runTwice(subject, values.seed, stormMs, replay);
    }
    const { report, transcript, history, output, commands } = values;
    const onLine = values.trace === true ? printLine : null;
    return runOne(subject, values.seed, {
      stormMs,
      replay,
      report,
      transcript,
      history,
      output,
      commands,
      onLine,
    });
  }
  refuse(values, ['twice', 'mutant', ...OF_A_RECORD], 'is for one run: name its seed with --seed');
  if (values.lab !== undefined)
    refuse(
      values,
      ['no-trials', 'require-marks', 'until-marks', 'coverage'],
      "is for EnvelopeDB's world, not for a lab",
    );
  if (values['no-trials'] === true)
    refuse(values, NEEDS_TRIALS, 'needs the trials, which --no-trials leaves out');
  if (IS_BUILT) refuse(values, ['coverage', 'until-marks'], 'needs a clone of the repository');
  const minutes = count(values.minutes, 'minutes', 0, 1);
  const seconds = 60 * minutes + count(values.seconds, 'seconds', 0, 1);
  const seedsMin = count(values['until-marks'], 'until-marks', 0, 1);
  const campaign = new Campaign({
    first: count(values.first, 'first', 1),
    seeds: values.seeds === undefined && seconds > 0 ? null : count(values.seeds, 'seeds', DEFAULT_SEEDS, 1),
    seconds: seconds > 0 ? seconds : null,
    ...(values.lab !== undefined && { lab: values.lab }),
    stormMs: values.lab !== undefined && isUsualStorm ? null : stormMs,
    trials: values['no-trials'] === true ? 'none' : 'all',
    jobs: values.jobs === undefined ? null : count(values.jobs, 'jobs', 1, 1),
    untilFailure: values['until-failure'] === true,
    failures: values.failures ?? null,
    requireMarks: values['require-marks'] === true || seedsMin > 0,
    ...(seedsMin > 0 && { enough: { seeds: seedsMin, marks: declaredMarks('sometimes') } }),
    coverage: values.coverage === true,
  });
  // The first Ctrl-C ends the campaign with a summary. The second exits at once.
  process.once('SIGINT', () => campaign.stop());
  const summary = await campaign.run();
  process.stdout.write(
    values.json === true ? `${JSON.stringify(summary, null, 2)}\n` : formatSummary(summary),
  );
  return summary.ok ? 0 : 1;
}

function printLine(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function runOne(subject: Subject, seed: string, options: ReportOptions): Promise<number> {
  const startedAt = performance.now();
  const result = await runWithReport(subject, seed, options);
  process.stdout.write(describeRun(result, (performance.now() - startedAt) / 1000, options.replay));
  return result.failure === null ? 0 : 1;
}

/** Compares two runs of a seed event by event. */
async function runTwice(subject: Subject, seed: string, stormMs: number, replay: string): Promise<number> {
  const comparison = new Comparison();
  const startedAt = performance.now();
  const result = await subject.play(seed, stormMs, comparison.first);
  process.stdout.write(describeRun(result, (performance.now() - startedAt) / 1000, replay));
  const again = await subject.play(seed, stormMs, comparison.second);
  const { difference } = comparison;
  if (difference === null && again.hash === result.hash) {
    process.stdout.write('the second run has the same hash\n');
    return result.failure === null ? 0 : 1;
  }
  process.stdout.write(
    `the second run differs: hash ${again.hash}, ${difference ?? 'in nothing that is shown'}\n`,
  );
  return 1;
}

function verdictOf({ failure, undecided }: RunResult): string {
  if (failure !== null) return `FAILED: ${failure.check}`;
  return undecided === 0 ? 'every check held' : 'no check failed';
}

/** @param replay The arguments that repeat the run. */
export function describeRun(result: RunResult, seconds: number, replay: string): string {
  const { events, operations, faults, crashes, lab } = result;
  const lines = [
    `seed ${result.seed}: ${verdictOf(result)}`,
    `  ${result.simulatedSeconds.toFixed(1)} s simulated in ${seconds.toFixed(2)} s: ${formatFigure(result.simulatedSeconds / seconds)} simulated seconds per second`,
    lab === undefined
      ? `  ${events} events, ${operations} operations, ${result.entries} entries committed, ${faults} faults, ${crashes} crashes, ${result.elections} elections`
      : `  ${events} events, ${labCounts(result, lab.successes)}`,
  ];
  if (result.undecided > 0)
    lines.push('  NOT DECIDED whether the history is linearizable: it was too hard to search');
  if (lab?.timeline) lines.push('', lab.timeline);
  if (result.failure !== null) lines.push('', result.failure.message, '', `replay: ${SIM} ${replay}`);
  return `${lines.join('\n')}\nhash ${result.hash}\n`;
}
