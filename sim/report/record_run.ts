/**
 * Runs a seed or a scenario, and records it. Recording does not change a run whose storm lasts up to a minute. Longer runs
 * differ: their clients normally pause so that old history can be discarded, but not while recording.
 */
import type { Operation } from '../check/history.ts';
import type { Failure, RunResult } from '../database/world/result.ts';
import { runWorld } from '../database/world/run.ts';
import type { Scenario } from '../database/world/scenario.ts';
import { World } from '../database/world/world.ts';
import { explainWrongAnswer } from './evidence.ts';
import type { RunRecord } from './record.ts';
import { Recorder } from './recorder.ts';

export interface RecordOptions {
  /** How long faults are injected when running a seed. A saved scenario has its own length. */
  readonly stormMs: number;
  /** The command that plays the run again. */
  readonly replay: string;
  /** The git commit of the sources, if known. */
  readonly commit: string | null;
  readonly onLine?: (line: string) => void;
}

export interface RecordedRun {
  readonly result: RunResult;
  readonly record: RunRecord;
  /** The clients' requests and replies. */
  readonly operations: readonly Operation[];
}

/** @param subject A seed, or a scenario to be played. */
export function recordRun(
  subject: string | Scenario,
  options: RecordOptions,
  run = (world: World): RunResult => runWorld(world, options.stormMs),
): RecordedRun {
  const script = typeof subject === 'string' ? null : subject;
  const seed = typeof subject === 'string' ? subject : subject.seed;
  const made: Recorder[] = [];
  const world = new World(seed, script, options.onLine ?? null, (topology) => {
    made.push(new Recorder(topology));
    return made[0];
  });
  const [recorder] = made;
  const result = run(world);
  const { events, operations, entries, elections, faults, crashes } = result;
  const record = recorder.finish({
    seed,
    commit: options.commit,
    replay: options.replay,
    check: result.failure?.check ?? null,
    message: result.failure === null ? null : explain(result.failure, recorder),
    hash: result.hash,
    figures: { events, operations, 'entries committed': entries, elections, faults, crashes },
    options: world.options,
    operations: world.history.operations(),
  });
  return { result, record, operations: world.history.operations() };
}

/** The recorder also knows which node has given a wrong answer. */
function explain(failure: Failure, recorder: Recorder): string {
  const { check } = failure;
  if (recorder.offending.length === 0 || (check !== 'linearizability' && check !== 'expiry')) {
    // The final check may also have objected, after the failure that is shown.
    recorder.onOffending([]);
    return failure.message;
  }
  const { offending, answeringLane } = recorder;
  const node = answeringLane === null ? null : `node ${answeringLane}`;
  return explainWrongAnswer(check, offending, node);
}
