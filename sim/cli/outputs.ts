/** `--report FILE`, `--transcript FILE` and `--history FILE`: records a run and writes it to files. */
import { writeFileSync } from 'node:fs';
import type { Command } from 'commander';
import type { RunResult } from '../database/world/result.ts';
import { readCommit } from '../report/commit.ts';
import { renderReport } from '../report/render.ts';
import { formatCommands, formatOutput, formatTranscript } from '../report/transcript.ts';
import { SIM } from '../root.ts';
import { expectWritable } from './arguments.ts';
import type { Subject } from './subject.ts';

/** The values of `outputOptions`. */
export interface Outputs {
  readonly trace?: true;
  readonly output?: true;
  readonly commands?: string;
  readonly report?: string;
  readonly transcript?: string;
  readonly history?: string;
}

export interface ReportOptions extends Outputs {
  /** How long faults are injected when running a seed. A saved scenario has its own length. */
  readonly stormMs: number;
  /** The arguments of the simulator that repeat the run. */
  readonly replay: string;
}

export function outputOptions(line: Command): Command {
  return line
    .option('--trace', 'print one line per event to standard output')
    .option('--output', "print all that the lab's processes have printed")
    .option('--commands <host>', 'print the commands, queries and requests of one host, with their answers')
    .option('--report <file>', 'draw the run, as one HTML page')
    .option('--transcript <file>', 'write one line for each thing that happened')
    .option('--history <file>', 'write what the clients saw, for `sim check --order program`');
}

/**
 * Runs a seed or a scenario, and writes the requested files.
 * @throws UsageError before the run if a file cannot be written
 */
export async function runWithReport(
  subject: Subject,
  what: string | object,
  options: ReportOptions,
): Promise<RunResult> {
  const { stormMs, replay, report, transcript, history, output, commands, trace } = options;
  const onLine = trace ? (line: string) => process.stdout.write(`${line}\n`) : null;
  if ([report, transcript, history, commands].every((wanted) => wanted === undefined) && !output)
    return await subject.play(what, stormMs, onLine);
  for (const file of [report, transcript, history]) expectWritable(file);
  const recording = { stormMs, replay: `${SIM} ${replay}`, commit: readCommit(), ...(onLine && { onLine }) };
  const recorded = await subject.record(what, recording);
  if (report !== undefined) writeFileSync(report, renderReport(recorded.record));
  if (transcript !== undefined) writeFileSync(transcript, formatTranscript(recorded.record));
  if (history !== undefined) writeFileSync(history, recorded.history());
  if (output) process.stdout.write(formatOutput(recorded.record));
  if (commands !== undefined) process.stdout.write(formatCommands(recorded.record, commands));
  return recorded.result;
}
