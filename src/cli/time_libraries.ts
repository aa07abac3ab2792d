/** The libraries of `moment_time.ts`, which loads this file when it first needs one. The build makes a bundle of it. */
export * as chrono from 'chrono-node/en';
export { default as moment } from 'moment-timezone';
