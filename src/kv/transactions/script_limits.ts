/**
 * The limits of a script, or of a transaction with scripts or scans. Only the leader checks them, so they are settings and
 * may differ between nodes. They stop a runaway script; the defaults leave room for a job queue's housekeeping.
 */

const MIB = 1024 * 1024;

export interface ScriptLimits {
  /** A step is a little under a microsecond of work: see `script/budget.ts`. */
  readonly stepsMax: number;
  /** The memory of the interpreter. */
  readonly memoryBytesMax: number;
  /** The bytes of the values that commands look up. */
  readonly readBytesMax: number;
  /** The size of the changed records, which every replica holds in memory until the entry is applied. */
  readonly writeBytesMax: number;
  readonly scanRecordsMax: number;
}

export const DEFAULT_SCRIPT_LIMITS: ScriptLimits = {
  stepsMax: 50_000_000,
  memoryBytesMax: 192 * MIB,
  readBytesMax: 4096 * MIB,
  writeBytesMax: 256 * MIB,
  scanRecordsMax: 5_000_000,
};

/** Programs may match the words in brackets. */
const NAMES: Readonly<Record<keyof ScriptLimits, string>> = {
  stepsMax: '(max script steps): raise script-steps-max',
  memoryBytesMax: '(max script memory): raise script-memory-bytes-max',
  readBytesMax: '(max script value bytes): raise script-read-bytes-max',
  writeBytesMax: '(max script write bytes): raise script-write-bytes-max',
  scanRecordsMax: '(max script scan): raise script-scan-records-max',
};

/** The message of a refusal: what happened, and the setting that allows more. */
export function overLimit(limit: keyof ScriptLimits, what: string): string {
  return `${what} ${NAMES[limit]}`;
}

/** Ends an evaluation that has exceeded a limit. */
export class TooLarge extends Error {}
