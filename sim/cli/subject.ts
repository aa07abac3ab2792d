/** What the commands run: EnvelopeDB's own world, a short scenario, or a user's lab. */

import { dirname, relative, resolve } from 'node:path';
import { type Command, Option } from 'commander';
import { formatHistory } from '../check/history_file.ts';
import { toCalls } from '../check/linearizability.ts';
import { playShortScenario, SHORT_SEED, scriptOf } from '../database/explore/run/short_run.ts';
import {
  encodeShortScenario,
  isShortScenario,
  parseShortScenario,
} from '../database/explore/scenario_file.ts';
import { eventCountOf, shrinkShortScenario } from '../database/explore/search/smaller.ts';
import { describeShortScenario, type ShortScenario } from '../database/explore/short_scenario.ts';
import { type NamedSeed, named, playSeed } from '../database/seeds/play_seed.ts';
import { GENERAL } from '../database/seeds/worlds.ts';
import type { ShrinkOptions, Shrunk } from '../database/world/reducer.ts';
import type { RunResult } from '../database/world/result.ts';
import { recordSeed, runScenario } from '../database/world/run.ts';
import * as worldScenario from '../database/world/scenario.ts';
import { shrinkScenario } from '../database/world/shrink.ts';
import { World } from '../database/world/world.ts';
import { SimRandom } from '../env/random.ts';
import { loadLab } from '../lab/load.ts';
import { play } from '../lab/play.ts';
import { recordLab } from '../lab/record_lab.ts';
import * as labScenario from '../lab/scenario.ts';
import * as labFile from '../lab/scenario_file.ts';
import { settingsOf } from '../lab/settings.ts';
import { shrinkLab } from '../lab/shrink.ts';
import type { RunRecord } from '../report/record.ts';
import { type RecordOptions, recordRun } from '../report/record_run.ts';
import { IS_BUILT } from '../root.ts';
import { quoted, readInput, UsageError } from './arguments.ts';
import { counted } from './counted.ts';

type OnLine = ((line: string) => void) | null;

/** The values of `subjectOptions`. */
export interface Chosen {
  readonly lab?: string | undefined;
  readonly mutant?: string | undefined;
}

/** `S` is its kind of scenario. Where `what` is a text, it is a seed. */
export interface Subject<S = object> {
  /** The options that choose it, each after a space. */
  readonly flags: string;
  /** The same beside a scenario's file, which names its lab by itself. */
  readonly replayFlags: string;
  /** The default. */
  readonly stormMs: number;
  play(what: string | S, stormMs: number, onLine: OnLine): Promise<RunResult>;
  /** Like `play`, for a report. */
  record(
    what: string | S,
    options: RecordOptions,
  ): Promise<{ result: RunResult; record: RunRecord; history: () => string }>;
  scenarioOf(seed: string, stormMs: number): Promise<{ scenario: S; result: RunResult }>;
  shrink(scenario: S, options: ShrinkOptions<S>): Promise<Shrunk<S> | null>;
  /** @throws EnvelopeError `FORMAT` */
  parse(text: string, file: string): S;
  encode(scenario: S, file: string): string;
  /** One line for each event. */
  describe(scenario: S): string;
  eventCount(scenario: S): number;
  /** As in "3 nodes". */
  hostsOf(scenario: S): string;
}

export function subjectOptions(line: Command): Command {
  const mutant = new Option(
    '--mutant <name>',
    'with a known bug planted; npm run mutants -- --list names them',
  );
  return line
    .option('--lab <file>', "your own lab instead of EnvelopeDB's world; see docs/lab.md")
    .addOption(mutant.hideHelp(IS_BUILT));
}

export const WORLD_STORM_MS = 20_000;

/** `sim/main.ts` has already planted the bug. @throws UsageError, LabError */
export async function subjectOf(chosen: Chosen): Promise<Subject> {
  const { lab, mutant } = chosen;
  if (mutant !== undefined && IS_BUILT)
    throw new UsageError("--mutant changes EnvelopeDB's sources, so it needs a clone of the project");
  const flags = mutant === undefined ? '' : ` --mutant ${mutant}`;
  return (lab === undefined ? worldSubject(flags) : await labSubject(lab, flags)) as Subject;
}

/** The subject that runs this seed, and the seed with the name of its world. @throws UsageError, LabError */
export async function openSeed(given: string, chosen: Chosen): Promise<{ subject: Subject; seed: string }> {
  const general = await subjectOf(chosen);
  if (chosen.lab !== undefined) return { subject: general, seed: given };
  const drawn = named(given);
  return { subject: subjectOfWorld(general, drawn), seed: drawn.seed };
}

function subjectOfWorld(general: Subject, { seed, world }: NamedSeed): Subject {
  if (world.kind === 'storm') return general;
  if (world.kind === 'trial') {
    const refuse = (what: string) => () =>
      Promise.reject(
        new UsageError(
          `seed ${seed} is a trial, which cannot be ${what}: try ${seed.replace(/[^/]+$/, GENERAL)}`,
        ),
      );
    return { ...general, record: refuse('recorded'), scenarioOf: refuse('shrunk') };
  }
  // The steps are drawn while they run, so a trace or a report comes from their replay.
  const short = shortSubject(general.flags);
  const draw = () => world.play(new SimRandom(seed));
  const subject: Subject<ShortScenario> = {
    ...short,
    stormMs: general.stormMs,
    play: async (what, stormMs, onLine) => {
      if (typeof what !== 'string') return short.play(what, stormMs, onLine);
      const { scenario, result } = draw();
      return { ...(onLine === null ? result : await short.play(scenario, stormMs, onLine)), seed };
    },
    record: async (what, options) => {
      const recorded = await short.record(typeof what === 'string' ? draw().scenario : what, options);
      return { ...recorded, result: { ...recorded.result, seed } };
    },
    scenarioOf: async () => draw(),
  };
  return subject as Subject;
}

/** Reads a scenario. One that a lab has saved names that lab, unless `--lab` does. */
export async function openScenario(
  file: string,
  chosen: Chosen,
): Promise<{ subject: Subject; scenario: object }> {
  const text = readInput(file);
  const named = labFile.labOfScenario(text);
  if (named === null && chosen.lab === undefined)
    throw new UsageError(`a property test has saved ${file}: name the file that exports its lab, with --lab`);
  const lab =
    chosen.lab ?? (typeof named !== 'string' ? undefined : relative('.', resolve(dirname(file), named)));
  const general = await subjectOf({ ...chosen, lab });
  const subject =
    lab === undefined && isShortScenario(text) ? (shortSubject(general.flags) as Subject) : general;
  return { subject, scenario: subject.parse(text, file) };
}

function worldSubject(flags: string): Subject<worldScenario.Scenario> {
  return {
    flags,
    replayFlags: flags,
    stormMs: WORLD_STORM_MS,
    play: async (what, stormMs, onLine) =>
      typeof what === 'string'
        ? playSeed(what, { stormMs, ...(onLine && { onLine }) })
        : runScenario(what, onLine),
    async record(what, options) {
      const { result, record, operations } = recordRun(what, options);
      return { result, record, history: () => formatHistory(operations.flatMap(toCalls)) };
    },
    scenarioOf: async (seed, stormMs) => recordSeed(seed, stormMs),
    shrink: shrinkScenario,
    parse: worldScenario.parseScenario,
    encode: worldScenario.encodeScenario,
    describe: worldScenario.describeScenario,
    eventCount: worldScenario.eventCount,
    hostsOf: ({ options }) => counted(options.nodes, 'node'),
  };
}

function shortSubject(flags: string): Subject<ShortScenario> {
  return {
    flags,
    replayFlags: flags,
    stormMs: 0,
    play: async (scenario: ShortScenario, _stormMs, onLine) =>
      playShortScenario(scenario, new World(SHORT_SEED, scriptOf(scenario), onLine)).result,
    async record(scenario: ShortScenario, options) {
      const run = recordRun(
        scriptOf(scenario),
        options,
        (world) => playShortScenario(scenario, world).result,
      );
      const history = (): never => {
        throw new UsageError('a short scenario has no history: use a storm, such as --seed 7/general');
      };
      return { ...run, history };
    },
    scenarioOf: () => Promise.reject(new UsageError('a short scenario has no seed')),
    shrink: shrinkShortScenario,
    parse: parseShortScenario,
    encode: encodeShortScenario,
    describe: describeShortScenario,
    eventCount: eventCountOf,
    hostsOf: ({ setup }) => counted(setup.nodes, 'node'),
  };
}

async function labSubject(file: string, replayFlags: string): Promise<Subject<labScenario.LabScenario>> {
  const lab = await loadLab(file);
  const settings = settingsOf(lab);
  return {
    flags: ` --lab ${quoted(file)}${replayFlags}`,
    replayFlags,
    stormMs: settings.stormMs,
    play: async (what, stormMs, onLine) => (await play(lab, what, { stormMs, onLine })).result,
    record: (what, options) => recordLab(lab, what, options),
    scenarioOf: (seed, stormMs) => play(lab, seed, { stormMs }),
    shrink: (scenario, options) => shrinkLab(lab, scenario, options),
    parse: (text, name) => labFile.parseScenario(text, name, settings),
    encode: (scenario, name) =>
      labFile.encodeScenario(scenario, relative(dirname(name), file).replaceAll('\\', '/')),
    describe: labScenario.describeScenario,
    eventCount: labScenario.eventCount,
    hostsOf: ({ nodes, clients }) =>
      [
        counted(nodes, 'node'),
        counted(settings.machines, 'machine'),
        counted(settings.processes.size, 'process', 'processes'),
        counted(clients, 'client'),
      ]
        .filter((text) => !text.startsWith('0'))
        .join(' and '),
  };
}
