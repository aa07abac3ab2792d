/**
 * Keeps a defect in its request. Code that runs for one request, and has stored nothing, catches what it did not expect and asks
 * here whether it may fail only that request.
 *
 * That needs somebody to report the defect to, so each `envelopedb` process sets a reporter. Without one nothing is
 * contained: the caller of the library gets the exception, and a simulated node fails, so that no test passes over a defect.
 */
import { CorruptionError, DiskError, toError } from './errors.ts';

/** How many defects this process has contained, by what it was doing. */
export const defectCounts = { parse: 0, command: 0, read: 0, script: 0, shards: 0, reply: 0, connection: 0 };

export type Stage = keyof typeof defectCounts;
export type DefectReporter = (error: Error, stage: Stage) => void;

let reporter: DefectReporter | null = null;
const fatal = new WeakSet<Error>();

export function setDefectReporter(next: DefectReporter | null): void {
  reporter = next;
}

/** Reports the defect. False: the caller must pass the error on, since it is no defect, or since the node must end. */
export function containDefect(thrown: unknown, stage: Stage): boolean {
  const error = toError(thrown);
  if (reporter === null || fatal.has(error) || error instanceof CorruptionError || error instanceof DiskError)
    return false;
  defectCounts[stage]++;
  reporter(error, stage);
  return true;
}

/** For code that changes Raft's state or the log. An error may have left that half done, so no caller may contain it. */
export function asFatal(thrown: unknown): Error {
  const error = toError(thrown);
  fatal.add(error);
  return error;
}
