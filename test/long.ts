/**
 * How much the tests do. The release run, `npm run test:long`, has three times as many cases of each property, every failure point instead of
 * a sample, and the tests that are declared under `if (IS_LONG)`.
 */
export const IS_LONG = process.env.ENVELOPEDB_LONG_TESTS === '1';

const FACTOR = 3;

/** Scales a number of runs or seeds. */
export function runs(bounded: number): number {
  return IS_LONG ? bounded * FACTOR : bounded;
}

/** Scales a test's time limit. */
export function limitMs(bounded: number): number {
  return IS_LONG ? bounded * FACTOR : bounded;
}
