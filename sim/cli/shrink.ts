/** `npm run sim -- shrink SEED`: minimises a failing run, and saves it as a scenario. */

import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { isTrialOrProfileFailure } from '../database/world/result.ts';
import { SIM } from '../root.ts';
import { count, expectWritable, quoted, UsageError } from './arguments.ts';
import { counted } from './counted.ts';
import { ProgressLine } from './progress_line.ts';
import { openScenario, SUBJECT_HELP, SUBJECT_OPTIONS, subjectOf } from './subject.ts';

const LINES_SHOWN_MAX = 60;

const HELP = `Usage: ${SIM} shrink SEED|FILE [options]

Finds a short schedule that fails as the run of the seed, or the scenario in the file, does: leaves out faults, requests,
nodes and options as long as the same check still fails. Prints what is left, and saves it.

  --out FILE       where to save it          (default failure-SEED.json)
  --seconds S      stop after so long        (default 120)
  --noises N       runs per candidate, each with other latencies  (default 6)
  --storm-ms MS    as in a run
${SUBJECT_HELP}
Exit code: 0 when a schedule was saved, 1 when the run does not fail, 2 for wrong usage.
`;

export async function shrinkCommand(args: readonly string[]): Promise<number> {
  const { values, positionals } = parseArgs({
    args: [...args],
    allowPositionals: true,
    options: {
      out: { type: 'string' },
      seconds: { type: 'string' },
      noises: { type: 'string' },
      'storm-ms': { type: 'string' },
      ...SUBJECT_OPTIONS,
      help: { type: 'boolean' },
    },
  });
  if (values.help === true) {
    process.stdout.write(HELP);
    return 0;
  }
  const [name, ...rest] = positionals;
  if (name === undefined || rest.length > 0) throw new UsageError('shrink takes one seed or file');
  if (name === '') throw new UsageError('a seed is a text that is not empty');
  if (/\.[cm]?[jt]s$/.test(name))
    throw new UsageError(`shrink takes a seed: shrink SEED --lab ${quoted(name)}`);
  const seconds = count(values.seconds, 'seconds', 120);
  const noises = count(values.noises, 'noises', 6, 1);
  const saved = name.endsWith('.json') ? await openScenario(name, values) : null;
  const subject = saved?.subject ?? (await subjectOf(values));
  const stormMs = count(values['storm-ms'], 'storm-ms', subject.stormMs);
  const { scenario, result } =
    saved === null
      ? await subject.scenarioOf(name, stormMs)
      : { scenario: saved.scenario, result: await subject.play(saved.scenario, stormMs, null) };
  const { failure } = result;
  const title = saved === null ? `seed ${name}` : name;
  if (failure === null) {
    process.stdout.write(`${title}: every check held, there is nothing to shrink\n`);
    return 1;
  }
  if (isTrialOrProfileFailure(failure)) {
    process.stdout.write(
      `${title} fails: ${failure.check}\n${failure.message}\nthis failure is outside the seed's own schedule, and runs again with its seed alone: ${SIM} --seed ${quoted(name)} --storm-ms ${stormMs}${subject.flags}\n`,
    );
    return 1;
  }
  const out = values.out ?? `failure-${name.replaceAll(/[^\w.-]/g, '_')}.json`;
  expectWritable(out);
  const until = performance.now() + seconds * 1000;
  const progress = new ProgressLine();
  const steps = (of: object): string => counted(subject.eventCount(of), 'step');
  process.stdout.write(`${title} fails: ${failure.check}; its scenario has ${steps(scenario)}\n`);
  const shrunk = await subject.shrink(scenario, {
    check: failure.check,
    runsMax: Number.MAX_SAFE_INTEGER,
    noises,
    isOver: () => performance.now() > until,
    onProgress: (best, runs) => progress.show(() => `${runs} runs, ${steps(best)}`),
  });
  progress.end();
  if (shrunk === null) {
    const why =
      result.lab === undefined
        ? 'the race hangs on what only the seed draws'
        : 'runs of this lab differ, see --twice';
    process.stdout.write(`its schedule alone does not fail: ${why}\n`);
    return 1;
  }
  const small = shrunk.scenario;
  writeFileSync(out, subject.encode(small, out));
  const events = shrunk.result.lab?.timeline ?? head(subject.describe(small));
  process.stdout.write(
    `${steps(small)} on ${subject.hostsOf(small)} after ${counted(shrunk.runs, 'run')}:\n\n${events}\n\n${shrunk.result.failure?.check}: ${shrunk.result.failure?.message}\n\nsaved; replay: ${SIM} replay ${quoted(out)}${subject.replayFlags}\n`,
  );
  if (performance.now() > until)
    process.stdout.write(
      `the time was up; go on with: ${SIM} shrink ${quoted(out)} --out ${quoted(out)}${subject.replayFlags}\n`,
    );
  return 0;
}

/** Prints only the start of a long schedule. The file has all of it. */
function head(schedule: string): string {
  const lines = schedule.split('\n');
  if (lines.length <= LINES_SHOWN_MAX) return schedule;
  return [...lines.slice(0, LINES_SHOWN_MAX), `... and ${lines.length - LINES_SHOWN_MAX} more`].join('\n');
}
