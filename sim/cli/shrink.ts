/** `npm run sim -- shrink SEED`: minimises a failing run, and saves it as a scenario. */

import { statSync, writeFileSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Shrunk } from '../database/world/reducer.ts';
import { tellFailure } from '../lab/record_lab.ts';
import { SIM } from '../root.ts';
import { expectWritable, quoted, UsageError } from './arguments.ts';
import { commandLine, countOption } from './command_line.ts';
import { counted } from './counted.ts';
import { ProgressLine } from './progress_line.ts';
import { type Chosen, openScenario, openSeed, type Subject, subjectOptions } from './subject.ts';

const LINES_SHOWN_MAX = 60;
const PROGRESS_LINE_MS = 10_000;
const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

const ABOUT =
  'Finds a short schedule that fails as the run of the seed, or the scenario in the file, does: leaves out faults, ' +
  'requests, nodes and options as long as the same check still fails. Prints what is left, and saves it.\n\n' +
  'Ctrl-C, SIGTERM and the end of its time keep the shortest schedule so far. They wait for the current run. If that ' +
  'never ends, kill the process with SIGKILL: the file is up to date.';
const EXIT_CODES = '0 when a schedule was saved, 1 when the run does not fail, 2 for wrong usage';

export async function shrinkCommand(args: readonly string[]): Promise<number> {
  const line = commandLine('shrink', ABOUT, EXIT_CODES)
    .argument('<seed|file>')
    .option('--out <file>', 'where to save it (default: failure-SEED.json)')
    .addOption(countOption('--seconds <n>', 'stop after so long', { fallback: 120 }))
    .addOption(
      countOption('--noises <n>', 'runs per candidate, each with other latencies', { fallback: 6, min: 1 }),
    )
    .addOption(countOption('--storm-ms <ms>', 'as in a run'));
  subjectOptions(line).parse(args, { from: 'user' });
  const values = line.opts<Chosen & { out?: string; seconds: number; noises: number; stormMs?: number }>();
  const [name] = line.args;
  if (name === '') throw new UsageError('a seed is a text that is not empty');
  if (/\.[cm]?[jt]s$/.test(name))
    throw new UsageError(`shrink takes a seed: shrink SEED --lab ${quoted(name)}`);
  const saved = name.endsWith('.json') ? await openScenario(name, values) : null;
  const { subject, seed } = saved === null ? await openSeed(name, values) : { ...saved, seed: '' };
  const { seconds, noises, stormMs = subject.stormMs } = values;
  const { scenario, result } =
    saved === null
      ? await subject.scenarioOf(seed, stormMs)
      : { scenario: saved.scenario, result: await subject.play(saved.scenario, stormMs, null) };
  const { failure } = result;
  const title = saved === null ? `seed ${seed}` : name;
  if (failure === null) {
    process.stdout.write(`${title}: every check held, there is nothing to shrink\n`);
    return 1;
  }
  const out = values.out ?? `failure-${name.replaceAll(/[^\w.-]/g, '_')}.json`;
  expectWritable(out);
  process.stdout.write(`${title} fails: ${failure.check}; its scenario has ${stepsOf(subject, scenario)}\n`);
  const { shrunk, cutShort } = await search(subject, scenario, {
    check: failure.check,
    noises,
    seconds,
    out,
  });
  if (shrunk === null) {
    const why =
      result.lab === undefined
        ? 'the race hangs on what only the seed draws'
        : 'runs of this lab differ, see --twice';
    process.stdout.write(
      cutShort === null
        ? `its schedule alone does not fail: ${why}\n`
        : `${cutShort} before its schedule alone had failed, so nothing is saved\n`,
    );
    return 1;
  }
  const small = shrunk.scenario;
  const replay = `${SIM} replay ${quoted(out)}${subject.replayFlags}`;
  process.stdout.write(
    `${stepsOf(subject, small)} on ${subject.hostsOf(small)} after ${counted(shrunk.runs, 'run')}:\n\n${await explain(subject, shrunk)}\n\nsaved; replay: ${replay}\n`,
  );
  if (cutShort !== null)
    process.stdout.write(
      `${cutShort}; go on with: ${SIM} shrink ${quoted(out)} --out ${quoted(out)}${subject.replayFlags}\n`,
    );
  return 0;
}

interface SearchOptions {
  readonly check: string;
  readonly noises: number;
  readonly seconds: number;
  readonly out: string;
}

/** Shrinks until nothing more can go, the time is up or a signal comes. `cutShort` says why it has ended early. */
async function search(
  subject: Subject,
  scenario: object,
  { check, noises, seconds, out }: SearchOptions,
): Promise<{ shrunk: Shrunk<object> | null; cutShort: string | null }> {
  const startedAt = performance.now();
  const spentSeconds = (): number => (performance.now() - startedAt) / 1000;
  const progress = new ProgressLine(undefined, undefined, PROGRESS_LINE_MS);
  // Each better scenario is saved at once, in case the process is killed. A pipe must get only the last.
  const savesEach = statSync(out, { throwIfNoEntry: false })?.isFile() ?? true;
  let best = scenario;
  let cutShort: string | null = null;
  // It stays for further signals too, since npm passes on the Ctrl-C that this process has already had.
  const stop = (): void => {
    cutShort = 'it was stopped';
  };
  for (const signal of SIGNALS) process.on(signal, stop);
  try {
    const shrunk = await subject.shrink(scenario, {
      check,
      runsMax: Number.MAX_SAFE_INTEGER,
      noises,
      isOver() {
        if (spentSeconds() > seconds) cutShort ??= 'the time was up';
        return cutShort !== null;
      },
      onProgress(smaller) {
        best = smaller;
        if (savesEach) writeFileSync(out, subject.encode(best, out));
      },
      async beforeRun(runs) {
        progress.show(
          () =>
            `shrinking: ${stepsOf(subject, best)} left after ${counted(runs, 'run')}, ${spentSeconds().toFixed(0)} of ${seconds} s; Ctrl-C keeps the best`,
        );
        // Node delivers signals only between two turns of its event loop.
        await nextTurn();
      },
    });
    if (shrunk !== null && !savesEach) writeFileSync(out, subject.encode(shrunk.scenario, out));
    return { shrunk, cutShort };
  } finally {
    for (const signal of SIGNALS) process.off(signal, stop);
    progress.end();
  }
}

/** A lab's story, or else the schedule and its failure. */
async function explain(subject: Subject, { scenario, result }: Shrunk<object>): Promise<string> {
  if (result.lab !== undefined)
    return tellFailure(
      await subject.record(scenario, { stormMs: subject.stormMs, replay: '', commit: null }),
    );
  return `${head(subject.describe(scenario))}\n\n${result.failure?.check}: ${result.failure?.message}`;
}

function stepsOf(subject: Subject, scenario: object): string {
  return counted(subject.eventCount(scenario), 'step');
}

/** Prints only the start of a long schedule. The file has all of it. */
function head(schedule: string): string {
  const lines = schedule.split('\n');
  if (lines.length <= LINES_SHOWN_MAX) return schedule;
  return [...lines.slice(0, LINES_SHOWN_MAX), `... and ${lines.length - LINES_SHOWN_MAX} more`].join('\n');
}
