/** `npm run sim -- [run]`: runs one seed, or a campaign of many. */

import type { Command } from 'commander';
import type { RunResult } from '../database/world/result.ts';
import { IS_BUILT, SIM } from '../root.ts';
import { quoted, UsageError } from './arguments.ts';
import { Campaign } from './campaign.ts';
import { collect, commandLine, countOption, namesUnder, refuse } from './command_line.ts';
import { Comparison } from './comparison.ts';
import { formatFigure } from './format_figure.ts';
import { declaredMarks } from './marks.ts';
import { type Outputs, outputOptions, type ReportOptions, runWithReport } from './outputs.ts';
import { type Chosen, openSeed, type Subject, subjectOf, subjectOptions, WORLD_STORM_MS } from './subject.ts';
import { formatSummary, labCounts } from './summary.ts';

const OF_MANY = 'Many seeds:';
const OF_ONE = 'With --seed:';
const NOT_FOR_LABS = ['world', 'until-marks', 'coverage'];
const DEFAULT_SEEDS = 200;

interface Values extends Chosen, Outputs {
  readonly seed?: string;
  readonly stormMs?: number;
  readonly seeds?: number;
  readonly minutes?: number;
  readonly seconds?: number;
  readonly first: number;
  readonly world?: string[];
  readonly jobs?: number;
  readonly untilFailure?: true;
  readonly failures?: string;
  readonly requireMarks?: true;
  readonly untilMarks?: number;
  readonly coverage?: true;
  readonly json?: true;
  readonly twice?: true;
}

export function runLine(): Command {
  const about =
    "Runs EnvelopeDB's server code, or your own lab, in a simulated world, deterministically from a seed.";
  const positive = { min: 1 };
  const line = subjectOptions(commandLine('[run]', about))
    .option('--seed <seed>', 'run this one seed (any text) and print what it did')
    .addOption(
      countOption(
        '--storm-ms <ms>',
        `simulated time with faults, in a lab or the general storm (default: the lab's, or ${WORLD_STORM_MS})`,
      ),
    )
    .optionsGroup(OF_MANY)
    .addOption(
      countOption(
        '--seeds <n>',
        `so many (default: ${DEFAULT_SEEDS}); Ctrl-C ends with the summary`,
        positive,
      ),
    )
    .addOption(countOption('--minutes <n>', 'run seeds for so long instead', positive))
    .addOption(countOption('--seconds <n>', 'the same, in seconds', positive))
    .addOption(countOption('--first <n>', 'the number of the first seed', { fallback: 1 }))
    .option('--world <name>', 'only this world, such as search or general; may be repeated', collect)
    .addOption(countOption('--jobs <n>', 'worker threads (default: cores)', positive))
    .option('--until-failure', 'stop at the first failing seed')
    .option('--failures <file>', 'keep failing seeds there, and run them first the next time')
    .option('--require-marks', 'fail when a mark in the code was never reached')
    .addOption(
      countOption(
        '--until-marks <n>',
        'the same, but stop once n seeds have run and no mark is missing',
        positive,
      ),
    )
    .option('--coverage', 'list the branches of src that no seed ran, and the features that never met')
    .option('--json', 'the summary as JSON')
    .optionsGroup(OF_ONE)
    .option('--twice', 'run it twice and report the first event that differs');
  return outputOptions(line);
}

export async function runCommand(args: readonly string[]): Promise<number> {
  const line = runLine().parse(args, { from: 'user' });
  const values = line.opts<Values>();
  if (values.seed === '') throw new UsageError('--seed takes a text that is not empty');
  const { subject, seed } =
    values.seed === undefined
      ? { subject: await subjectOf(values), seed: null }
      : await openSeed(values.seed, values);
  const { lab, minutes = 0, untilMarks, stormMs = subject.stormMs } = values;
  const isUsualStorm = stormMs === subject.stormMs;
  if (seed !== null) {
    refuse(line, namesUnder(line, OF_MANY), 'is for many seeds, not for the one of --seed');
    const replay = `--seed ${quoted(seed)}${isUsualStorm ? '' : ` --storm-ms ${stormMs}`}${subject.flags}`;
    if (!values.twice) return runOne(subject, seed, { ...values, stormMs, replay });
    const outputs = namesUnder(line, OF_ONE).filter((name) => name !== 'twice');
    refuse(line, outputs, 'does not go with --twice');
    return runTwice(subject, seed, stormMs, replay);
  }
  refuse(line, ['mutant', ...namesUnder(line, OF_ONE)], 'is for one run: name its seed with --seed');
  if (lab !== undefined) refuse(line, NOT_FOR_LABS, "is for EnvelopeDB's world, not for a lab");
  if (values.world !== undefined) refuse(line, ['require-marks', 'until-marks'], 'needs all worlds');
  if (IS_BUILT) refuse(line, ['coverage', 'until-marks'], 'needs a clone of the repository');
  const seconds = 60 * minutes + (values.seconds ?? 0);
  const campaign = new Campaign({
    first: values.first,
    seeds: values.seeds ?? (seconds > 0 ? null : DEFAULT_SEEDS),
    seconds: seconds > 0 ? seconds : null,
    ...(lab !== undefined && { lab }),
    stormMs: lab !== undefined && isUsualStorm ? null : stormMs,
    ...(values.world && { worlds: values.world }),
    jobs: values.jobs ?? null,
    untilFailure: values.untilFailure === true,
    failures: values.failures ?? null,
    requireMarks: values.requireMarks === true || untilMarks !== undefined,
    ...(untilMarks !== undefined && { enough: { seeds: untilMarks, marks: declaredMarks('sometimes') } }),
    coverage: values.coverage === true,
  });
  // A signal ends the campaign with a summary, and a second Ctrl-C exits at once. `timeout` sends its SIGTERM twice.
  const stop = (signal: string): void => {
    process.stderr.write(`\n${signal}: the campaign ends after its running seeds\n`);
    campaign.stop();
  };
  process
    .once('SIGINT', stop)
    .once('SIGTERM', stop)
    .on('SIGTERM', () => {});
  const summary = await campaign.run();
  process.stdout.write(values.json ? `${JSON.stringify(summary, null, 2)}\n` : formatSummary(summary));
  return summary.ok ? 0 : 1;
}

export async function runOne(
  subject: Subject,
  what: string | object,
  options: ReportOptions,
): Promise<number> {
  const startedAt = performance.now();
  const result = await runWithReport(subject, what, options);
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
  const figures = [
    `  ${result.simulatedSeconds.toFixed(1)} s simulated in ${seconds.toFixed(2)} s: ${formatFigure(result.simulatedSeconds / seconds)} simulated seconds per second`,
    lab === undefined
      ? `  ${events} events, ${operations} operations, ${result.entries} entries committed, ${faults} faults, ${crashes} crashes, ${result.elections} elections`
      : `  ${events} events, ${labCounts(result, lab.successes)}`,
  ];
  // A trial counts nothing.
  const lines = [`seed ${result.seed}: ${verdictOf(result)}`, ...(events > 0 || lab ? figures : [])];
  if (result.undecided > 0)
    lines.push('  NOT DECIDED whether the history is linearizable: it was too hard to search');
  if (lab?.timeline) lines.push('', lab.timeline);
  if (result.failure !== null) lines.push('', result.failure.message, '', `replay: ${SIM} ${replay}`);
  return `${lines.join('\n')}\nhash ${result.hash}\n`;
}
