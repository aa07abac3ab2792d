/**
 * Runs a script that fills several levels, with one fault or crash at each position in turn. Short runs sample the
 * positions.
 */
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { DiskError } from '../../src/base/errors.ts';
import type { StoreOptions } from '../../src/lsm/store.ts';
import { IS_LONG } from '../long.ts';
import { EngineRun, type Step, type Write } from './engine_run.ts';
import { type Counted, FailingDisk } from './failing_disk.ts';

/** The distance between tested positions. */
const STRIDE = IS_LONG ? 1 : 17;
/** Most operations are views of a table's bytes, so even the long run samples them. */
const FAILURES: readonly (readonly [Counted, number])[] = IS_LONG
  ? [
      ['all but views', 1],
      ['everything', 13],
    ]
  : [['changes', STRIDE]];
const PATIENCE_MS = 900_000;

const SHAPES: readonly Partial<StoreOptions>[] = [
  { compaction: 'levelled', mergeAtTables: 2, levelBytes: 400, levelGrowth: 2 },
  { compaction: 'size-tiered', mergeAtTables: 3 },
];
const TINY = { memtableBytes: 500, blockBytes: 96, restartInterval: 3, stepBytes: 256, tableBytes: 256 };

function drawWrite(random: SimRandom, at: number): Write {
  const name = (): string => `k${String(random.below(24)).padStart(2, '0')}`;
  if (random.chance(60)) return { do: 'range', gte: name(), lt: name() };
  if (random.chance(150)) return { do: 'delete', key: name() };
  return { do: 'put', key: name(), value: `${at}`.padEnd(random.below(60), '.') };
}

const SCRIPT: readonly Step[] = (() => {
  const random = new SimRandom('script');
  const steps: Step[] = [];
  for (let at = 0; at < 22; at++) {
    const writes = Array.from({ length: random.between(1, 6) }, () => drawWrite(random, at));
    steps.push({ do: 'entry', writes });
    if (at % 6 === 2) steps.push({ do: 'snapshot' });
    if (at % 4 === 3) steps.push({ do: 'settle' });
    if (at === 13) steps.push({ do: 'merge' });
    if (at === 15) steps.push({ do: 'release' });
  }
  steps.push({ do: 'settle' });
  return steps;
})();

/** Plays the script and returns its disk error, or null. Other errors are thrown. */
function play(run: EngineRun, steps: readonly Step[]): Error | null {
  try {
    for (const one of steps) run.apply(one);
    return null;
  } catch (error) {
    const cause = run.rig.failure ?? error;
    if (cause instanceof DiskError) return cause;
    throw error;
  }
}

function withFailure(run: EngineRun, nth: number, counted: Counted): FailingDisk {
  const { rig } = run;
  const disk = new FailingDisk(rig.disk.attach(rig.process), nth, (task) => rig.later(task), counted);
  run.options = { ...run.options, disk };
  return disk;
}

for (const shape of SHAPES) {
  describe(`a ${shape.compaction} store`, () => {
    for (const then of ['crash', 'reopen'] as const) {
      it.each(FAILURES)(
        `reports any single failed disk operation, and is correct after a ${then}, counting %s`,
        (counted, stride) => {
          let nth = 1;
          for (let hasFailed = true; hasFailed; nth += stride) {
            const run = new EngineRun(`${nth}`, { ...TINY, ...shape });
            const disk = withFailure(run, nth, counted);
            let error: Error | null = null;
            try {
              run.apply({ do: 'reopen' });
            } catch (failure) {
              if (!(failure instanceof DiskError)) throw failure;
              error = failure;
            }
            if (error === null) error = play(run, SCRIPT);
            ({ hasFailed } = disk);
            // A failed removal is not an error. The next open removes the file.
            run.options = { ...TINY, ...shape };
            run.apply({ do: then });
            run.end();
          }
          expect(nth).toBeGreaterThan(100);
        },
        PATIENCE_MS,
      );
    }

    it(
      'recovers by itself from running out of space at any point, and loses nothing',
      () => {
        let nth = 1;
        for (let hasFailed = true; hasFailed; nth += STRIDE) {
          const run = new EngineRun(`${nth}`, { ...TINY, ...shape });
          const disk = withFailure(run, nth, 'space');
          try {
            run.apply({ do: 'reopen' });
          } catch (failure) {
            // The caller must retry an open that ran out of space.
            if (!(failure instanceof DiskError)) throw failure;
            run.apply({ do: 'reopen' });
          }
          expect(play(run, SCRIPT)).toBeNull();
          run.end();
          ({ hasFailed } = disk);
        }
        expect(nth).toBeGreaterThan(60);
      },
      PATIENCE_MS,
    );

    it(
      'recovers to a whole entry after a crash at any step, and is correct after replay',
      () => {
        let crashes = 0;
        for (let at = 2; at < SCRIPT.length; at += IS_LONG ? 1 : 5) {
          for (let steps = 0; ; steps += IS_LONG ? 1 : 3) {
            const run = new EngineRun(`${at} ${steps}`, { ...TINY, ...shape });
            for (const one of SCRIPT.slice(0, at)) if (one.do !== 'settle') run.apply(one);
            run.rig.steps(steps);
            const isIdle = !run.rig.scheduler.step();
            run.apply({ do: 'crash' });
            crashes++;
            if (isIdle) break;
          }
        }
        expect(crashes).toBeGreaterThan(20);
      },
      PATIENCE_MS,
    );
  });
}
