/**
 * How much the tests do. `npm run test:long` runs twenty times as many cases of each property and seeds of each trial, and
 * every failure point instead of a sample.
 */
export const IS_LONG = process.env.ENVELOPEDB_LONG_TESTS === '1';

const FACTOR = 20;

/** Scales a number of runs or seeds. */
export function runs(bounded: number): number {
  return IS_LONG ? bounded * FACTOR : bounded;
}

/** Scales a test's time limit. */
export function limitMs(bounded: number): number {
  return IS_LONG ? bounded * FACTOR : bounded;
}
