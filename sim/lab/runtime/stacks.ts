/**
 * The stack traces of a simulated process show only its own files. Applications send and store them, so frames of the simulator,
 * which differ between a campaign and a replay, would change the run.
 */
import { relative } from 'node:path';

/** The files that any process of this thread has loaded. */
export const APPLICATION_FILES = new Set<string>();

export const FRAMES_MAX = 30;

export function formatStack(error: Error, frames: readonly NodeJS.CallSite[]): string {
  const own = frames.filter((frame) => APPLICATION_FILES.has(frame.getFileName() ?? ''));
  return [Error.prototype.toString.call(error), ...own].join('\n    at ');
}

/** Names the package, or else the application's file, whose code is running. */
export function ownerOfCaller(): string {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Error.stackTraceLimit = FRAMES_MAX;
  Error.prepareStackTrace = (_error, frames) =>
    frames.map((frame) => frame.getFileName() ?? '').find((file) => APPLICATION_FILES.has(file));
  const file = new Error().stack;
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  if (file === undefined) return 'it';
  const name = /.*\/node_modules\/((@[^/]+\/)?[^/]+)/.exec(file.replaceAll('\\', '/'))?.[1];
  return name === undefined ? relative('.', file) : `the package ${name}`;
}
