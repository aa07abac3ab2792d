/**
 * Remembers that a defect of ours has ended the node. Every replica applies the same entries, so a defect in the resident set
 * would end them all, and again at each start. The set decides no record, so the next run goes without it.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { AssertionError, toError } from '../base/errors.ts';

export const DEFECT_FILE = 'defect';
const MESSAGE_LENGTH_MAX = 500;

/** Ignores the errors of disks, networks and settings, which all have a code. */
export function noteDefect(directory: string, thrown: unknown): void {
  const error = toError(thrown);
  if ('code' in error && !(error instanceof AssertionError)) return;
  try {
    writeFileSync(`${directory}/${DEFECT_FILE}`, error.message.slice(0, MESSAGE_LENGTH_MAX));
  } catch {
    // The defect is the error to report.
  }
}

/** Returns the message of the defect that ended the last run, or null. The run after this one tries the resident set again. */
export function takeDefectNote(directory: string): string | null {
  const path = `${directory}/${DEFECT_FILE}`;
  try {
    const message = readFileSync(path, 'utf8');
    rmSync(path);
    return message;
  } catch {
    return null;
  }
}
