/** `--report FILE`, `--transcript FILE` and `--history FILE`: records a run and writes it to files. */
import { writeFileSync } from 'node:fs';
import { formatHistory } from '../check/history_file.ts';
import { toCalls } from '../check/linearizability.ts';
import { expectWritable } from '../cli/arguments.ts';
import type { RunResult } from '../world/result.ts';
import type { Scenario } from '../world/scenario.ts';
import { runScenario, runSeed } from '../world/world.ts';
import { readCommit } from './commit.ts';
import { recordRun } from './record_run.ts';
import { renderReport } from './render.ts';
import { formatTranscript } from './transcript.ts';

export interface ReportOptions {
  /** How long faults are injected when running a seed. A saved scenario has its own length. */
  readonly stormMs: number;
  /** The arguments of `npm run sim` that repeat the run. */
  readonly replay: string;
  /** Output paths. An undefined one is not written. */
  readonly report: string | undefined;
  readonly transcript: string | undefined;
  readonly history: string | undefined;
  readonly onLine: ((line: string) => void) | null;
}

/** How the arguments are declared, for `parseArgs`. */
export const REPORT_OPTIONS = {
  report: { type: 'string' },
  transcript: { type: 'string' },
  history: { type: 'string' },
} as const;

/**
 * Runs a seed or a scenario, and writes the requested files.
 * @throws UsageError before the run if a file cannot be written
 */
export function runWithReport(subject: string | Scenario, options: ReportOptions): RunResult {
  const { stormMs, replay, report, transcript, history, onLine } = options;
  if (report === undefined && transcript === undefined && history === undefined) {
    if (typeof subject !== 'string') return runScenario(subject, onLine);
    return runSeed(subject, onLine === null ? { stormMs } : { stormMs, onLine });
  }
  for (const file of [report, transcript, history]) expectWritable(file);
  const command = `npm run sim -- ${replay}`;
  const listener = onLine === null ? {} : { onLine };
  const recording = { stormMs, replay: command, commit: readCommit(), ...listener };
  const { result, record, operations } = recordRun(subject, recording);
  if (report !== undefined) writeFileSync(report, renderReport(record));
  if (transcript !== undefined) writeFileSync(transcript, formatTranscript(record));
  if (history !== undefined) writeFileSync(history, formatHistory(operations.flatMap(toCalls)));
  return result;
}
