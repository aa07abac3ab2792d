/** Runs a lab whose code may be `async`. Between two events all its promises settle: see `turns.ts`. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RunResult } from '../database/world/result.ts';
import type { Recorder } from '../report/recorder.ts';
import { Guard } from './guard.ts';
import type { LabSource } from './lab.ts';
import { captureConsole } from './machine_console.ts';
import { freshEngine } from './postgres/engine.ts';
import { importLibraries } from './runtime/libraries.ts';
import { Sources } from './runtime/sources.ts';
import { drawScenario, type LabScenario } from './scenario.ts';
import { type LabSettings, settingsOf } from './settings.ts';
import { describeTimeline } from './timeline.ts';
import { Turns } from './turns.ts';
import { LabWorld } from './world.ts';

export interface PlayOptions {
  /** Replaces the lab's own. A scenario has its own too. */
  readonly stormMs?: number | undefined;
  /** One line per event. */
  readonly onLine?: ((line: string) => void) | null | undefined;
  /** Called before the run. */
  readonly onWorld?: (world: LabWorld) => void;
  readonly makeRecorder?: (settings: LabSettings, scenario: LabScenario) => Recorder;
}

export interface Played {
  readonly result: RunResult;
  readonly settings: LabSettings;
  readonly scenario: LabScenario;
  readonly world: LabWorld;
}

/** Runs wait for each other, because the guard changes globals. */
let latest: Promise<unknown> = Promise.resolve();
let sharedSources: Sources | null = null;

/** @param what A seed, or a scenario. */
export function play(
  source: LabSource,
  what: string | LabScenario,
  options: PlayOptions = {},
): Promise<Played> {
  const played = latest.then(() => playAlone(source, what, options));
  latest = played.catch(() => {});
  return played;
}

async function playAlone(
  source: LabSource,
  what: string | LabScenario,
  options: PlayOptions,
): Promise<Played> {
  await nextTurn();
  const settings = settingsOf(source);
  const sources = settings.processes.size > 0 ? await currentSources() : null;
  const postgres = settings.lab.postgres ? await freshEngine() : null;
  let world: LabWorld | null = null;
  let scenario: LabScenario;
  let early: string | null = null;
  let isPrinting = false;
  const onLine =
    options.onLine &&
    ((line: string): void => {
      isPrinting = true;
      options.onLine?.(line);
      isPrinting = false;
    });
  const turns = new Turns((error, origin) => world?.onUncaught(error, origin === 'unhandledRejection'));
  const guard = new Guard({
    tolerate: settings.lab.tolerate ?? [],
    isWatched: () => turns.isInLab && !isPrinting && world?.isInNode !== true,
    onUse: (message) => {
      early ??= message;
      world?.fail('determinism', message);
    },
  });
  try {
    scenario = typeof what === 'string' ? drawScenario(settings, what, options.stormMs) : what;
    world = new LabWorld(settings, scenario, {
      onLine,
      recorder: options.makeRecorder?.(settings, scenario),
      sources,
      postgres,
    });
    if (early !== null) world.fail('determinism', early);
    using _marks = world.marks.listen();
    using _console = captureConsole(world, () => turns.isInLab && !isPrinting);
    options.onWorld?.(world);
    const steps = world.steps();
    await turns.run(() => {
      guard.onSettled(sources !== null);
      return steps.next().done === true;
    });
  } finally {
    guard.close();
  }
  return { result: resultOf(world, scenario), settings, scenario, world };
}

async function currentSources(): Promise<Sources> {
  const libraries = await importLibraries();
  sharedSources ??= new Sources(libraries);
  sharedSources.refresh();
  return sharedSources;
}

function resultOf(world: LabWorld, { seed }: LabScenario): RunResult {
  const { hosts, workload, failure, injector } = world;
  const marksOf = (isReached: boolean): string[] =>
    [...world.marks.reached].flatMap(([name, was]) => (was === isReached ? name : [])).sort();
  return {
    seed,
    failure,
    simulatedSeconds: world.nowUs / 1e6,
    events: hosts.trace.count,
    operations: Math.max(workload.performed.length, workload.successes),
    operationsHeldMax: workload.performed.length,
    wholeChecks: 0,
    undecided: failure === null && world.isUndecided ? 1 : 0,
    faults: injector.faults,
    crashes: injector.crashes,
    elections: 0,
    entries: 0,
    marks: marksOf(true),
    injuries: 0,
    machinesLost: 0,
    waited: 0,
    hash: hosts.trace.hash(),
    lab: {
      successes: workload.successes,
      timeline: failure === null ? '' : describeTimeline(world),
      missedMarks: marksOf(false),
    },
  };
}
