import * as fc from 'fast-check';
import { describe, it } from 'vitest';
import type { StoreOptions } from '../../src/lsm/store.ts';
import { runs } from '../long.ts';
import { EngineRun, step } from './engine_run.ts';

/** Tiny, so that a few dozen entries fill several levels. */
const SHAPES: readonly Partial<StoreOptions>[] = [
  {
    compaction: 'levelled',
    mergeAtTables: 2,
    tableBytes: 256,
    levelBytes: 512,
    levelGrowth: 2,
    deadRunKeys: 1,
  },
  {
    compaction: 'levelled',
    mergeAtTables: 4,
    tableBytes: 64,
    levelBytes: 256,
    levelGrowth: 3,
    deadRunKeys: 2,
  },
  { compaction: 'size-tiered', mergeAtTables: 3, tableBytes: 256, deadRunKeys: 1 },
];

describe('a store', () => {
  for (const shape of SHAPES) {
    it(`matches a sorted map, including snapshots and open iterators, with options ${JSON.stringify(shape)}`, async () => {
      await fc.assert(
        fc.property(fc.string(), fc.array(step, { maxLength: 80, size: 'max' }), (seed, steps) => {
          const run = new EngineRun(seed, {
            memtableBytes: 512,
            blockBytes: 96,
            restartInterval: 3,
            stepBytes: 128,
            ...shape,
          });
          for (const one of steps) run.apply(one);
          run.end();
        }),
        { numRuns: runs(25) },
      );
    }, 900_000);
  }
});
