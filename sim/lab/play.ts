/**
 * Runs a lab whose code may be `async`.
 *
 * A run never returns to the event loop: between two events it only waits for `process.nextTick`, which comes when all promises
 * have settled. So no real timer or I/O can slip in, and nothing else in the thread runs while the guard watches.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Recorder } from '../report/recorder.ts';
import type { RunResult } from '../world/result.ts';
import { describeError } from './errors.ts';
import { Guard } from './guard.ts';
import type { LabSource } from './lab.ts';
import { drawScenario, type LabScenario } from './scenario.ts';
import { expectSeed, type LabSettings, settingsOf } from './settings.ts';
import { describeTimeline } from './timeline.ts';
import { LabWorld } from './world.ts';

export interface PlayOptions {
  /** Replaces the lab's own. A scenario has its own too. */
  readonly stormMs?: number | undefined;
  /** One line per event. */
  readonly onLine?: ((line: string) => void) | null | undefined;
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

/**
 * Runs one seed of a lab, in this thread.
 * @throws RangeError if the lab is invalid.
 */
export async function playLab<Op>(
  lab: LabSource<Op>,
  seed: string,
  options: Pick<PlayOptions, 'stormMs' | 'onLine'> = {},
): Promise<RunResult> {
  expectSeed(seed);
  return (await play(lab as LabSource, seed, options)).result;
}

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
  const stopListening = takeOverRejections((error) =>
    world?.fail('exception', `nobody awaits a promise that was rejected: ${describeError(error)}`),
  );
  const guard = new Guard({
    tolerate: settings.lab.tolerate ?? [],
    isWatched: () => !isPrinting && world?.isInNode !== true,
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
    });
    if (early !== null) world.fail('determinism', early);
    for (const _event of world.run()) await guard.settled();
    for (const _event of world.check()) await guard.settled();
  } finally {
    guard.close();
    // Node reports unhandled rejections only now.
    await nextTurn();
    stopListening();
  }
  return { result: resultOf(world, scenario), settings, scenario, world };
}

/** Returns a function that restores the other listeners, such as a test runner's. */
function takeOverRejections(listener: (error: unknown) => void): () => void {
  const others = process.listeners('unhandledRejection');
  process.removeAllListeners('unhandledRejection').on('unhandledRejection', listener);
  return () => {
    process.off('unhandledRejection', listener);
    for (const other of others) process.on('unhandledRejection', other);
  };
}

function resultOf(world: LabWorld, { seed }: LabScenario): RunResult {
  const { hosts, workload, failure } = world;
  return {
    seed,
    failure,
    simulatedSeconds: world.nowUs / 1e6,
    events: hosts.trace.count,
    operations: Math.max(workload.performed.length, workload.successes),
    operationsHeldMax: workload.performed.length,
    wholeChecks: 0,
    undecided: failure === null && world.isUndecided ? 1 : 0,
    faults: hosts.faults,
    crashes: hosts.crashes,
    elections: 0,
    entries: 0,
    marks: [],
    injuries: 0,
    machinesLost: 0,
    waited: 0,
    hash: hosts.trace.hash(),
    lab: { successes: workload.successes, timeline: failure === null ? '' : describeTimeline(world) },
  };
}
