import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

const LONG = /small_draw|test\/package\/|clients\.test|sim\/(commands|world|trials\/trials)\./;

/** A long file that starts last leaves the other core idle. */
class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).sort(
      (a, b) => Number(LONG.test(b.moduleId)) - Number(LONG.test(a.moduleId)),
    );
  }
}

export default defineConfig({
  test: {
    include: ['test/**/*.test.ts'],
    // Two cores are the smallest machine that the whole run must fit.
    maxWorkers: 2,
    sequence: { sequencer: LongFirst },
    testTimeout: process.env.ENVELOPEDB_LONG_TESTS === '1' ? 3_600_000 : 30_000,
  },
});
