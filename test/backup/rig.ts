/** Helpers for copies of simulated stores: read a store's contents, and run a backup task in a simulated process. */
import { runLength } from '../../sim/env/run_length.ts';
import type { Outcome } from '../../src/base/errors.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { Engine } from '../../src/embedded/engine.ts';
import { runSteps, type Steps } from '../../src/io/steps.ts';
import { userKeyOf, userRange } from '../../src/kv/records/key_space.ts';
import { decodeStored } from '../../src/kv/records/stored_value.ts';
import type { EngineRig } from '../embedded/rig.ts';

const US_MAX = 600_000_000;

/** All values, keyed by bucket and key. */
export function contentsOf(engine: Engine): Record<string, string> {
  const contents: Record<string, string> = {};
  const iterator = engine.iterator(userRange, null);
  while (iterator.next()) {
    const { bucket, key } = userKeyOf(iterator.key());
    contents[`${bucket}/${fromUtf8(key)}`] = fromUtf8(decodeStored(iterator.value()).value);
  }
  iterator.close();
  return contents;
}

/** Opens a store and returns its contents, or the error. */
export function contentsIn(rig: EngineRig, directory: string): Record<string, string> | Error {
  const opened = outcomeOf<Engine>(rig, (done) => {
    const { process, clock } = rig;
    const disk = rig.disk.attach(process);
    Engine.open(
      {
        disk,
        directory,
        clock,
        logger: { log: () => {} },
        bufferedMs: 50,
        compressions: [runLength],
        // Some tests open thousands of stores, and default-sized memtables would outrun the garbage collector.
        store: { memtableBytes: 1 << 16 },
      },
      done,
    );
  });
  if (opened === null) throw new Error('it does not open');
  if (!opened.ok) return opened.error;
  const contents = contentsOf(opened.value);
  rig.process.run(() => {
    opened.value.close(() => {});
    // Without a last flush, the directory stays as it is.
    opened.value.store.close();
  });
  rig.pass(1_000_000);
  return contents;
}

/** Runs a task and returns its outcome, or null if the process crashed. */
export function outcomeOf<T>(
  rig: EngineRig,
  start: (done: (outcome: Outcome<T>) => void) => void,
): Outcome<T> | null {
  let outcome: Outcome<T> | null = null;
  const { generation } = rig.process;
  rig.process.run(() => {
    start((found) => {
      outcome = found;
    });
  });
  const end = rig.scheduler.nowUs + US_MAX;
  while (outcome === null && rig.process.generation === generation && rig.scheduler.stepUntil(end)) {
    // Run until the task ends.
  }
  return rig.process.generation === generation ? outcome : null;
}

/** As `outcomeOf`. */
export function run<T>(rig: EngineRig, steps: () => Steps<T>): Outcome<T> | null {
  return outcomeOf(rig, (done) => runSteps(steps(), rig.clock, () => null, done));
}
