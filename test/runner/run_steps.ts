/**
 * Runs the steps of `plans.ts`, and keeps their output short. A step that passes leaves one line, and says which tests it left out. A
 * step that fails shows its output. In a terminal one line shows the progress; elsewhere a line follows every few seconds.
 */
import { spawn } from 'node:child_process';
import { stripVTControlCharacters } from 'node:util';

export interface Count {
  passed: number;
  failed: number;
  /** The name of each skipped test. */
  skipped?: readonly string[];
  /** The name and the first line of the error of each failed test. */
  failures?: readonly string[];
}

export interface Step {
  readonly name: string;
  /** Later steps need its files, so it runs whenever one of them does, and its failure ends the run. */
  readonly isPreparation?: boolean;
  /** Counts passes and failures. @param run Runs Node, or another Node's executable. */
  check(run: (args: readonly string[], node?: string) => Promise<Ended>): Promise<Count>;
}

export interface Ended {
  readonly code: number;
  /** Standard output and standard error. */
  readonly output: string;
}

export interface StepOptions {
  readonly directory: string;
  readonly out: { readonly isTTY?: boolean; readonly columns?: number; write(text: string): unknown };
  /** How often the progress is shown. */
  readonly progressMs?: number;
  /** The names of the steps to run. By default all run. */
  readonly chosen?: readonly string[];
  /** With `fail`, a skipped test or a note that something was left out fails its step. */
  readonly skips?: 'count' | 'fail';
  /** How many test files the steps have left out. Each counts as one skip. */
  readonly plannedSkips?: number;
  /** Hears of each step that is no preparation. */
  readonly onEnd?: (step: string, outcome: 'passed' | 'failed') => void;
  /** Lines to print after the last step. */
  readonly summary?: () => readonly string[];
}

/** A step's line that begins with this replaces its progress. */
export const PROGRESS = 'progress: ';
/** A step's line that begins with this is shown at once. */
export const FAILING = 'failing: ';
/** The same two, as the simulator prints them in a campaign or a hunt. */
const SIM_PROGRESS = /^\d+\/\d+ (seeds|bugs), /;
const SIM_FAILURE = /^seed \S+ FAILED: | s {2}NOT FOUND in /;
const LEFT_OUT = /^left out: .*/gm;
const CLEAR_LINE = '\r\x1b[K';

/** Returns whether all steps have passed. The last line is `N passed, N failed, N skipped`. */
export async function runSteps(steps: readonly Step[], options: StepOptions): Promise<boolean> {
  const { out, chosen, progressMs = out.isTTY === true ? 200 : 15_000 } = options;
  const print = (line: string): unknown => out.write(`${out.isTTY === true ? CLEAR_LINE : ''}${line}\n`);
  const total = { passed: 0, failed: 0, skipped: 0 };
  /** Repeated at the end, because a CI service may keep only the end of the output. */
  const failures: string[] = [];
  const startedAt = performance.now();
  const isChosen = ({ name }: Step): boolean => chosen?.includes(name) ?? true;
  const due = steps.filter((step, at) =>
    step.isPreparation ? steps.slice(at).some(isChosen) : isChosen(step),
  );
  for (const [at, step] of due.entries()) {
    const title = `[${at + 1}/${due.length}] ${step.name}`;
    const stepStartedAt = performance.now();
    let [progress, output, hasError] = ['running', '', false];
    const timer = setInterval(() => {
      const line = `     ${title}: ${progress}, ${secondsSince(stepStartedAt)} s`;
      if (out.isTTY === true) out.write(CLEAR_LINE + line.slice(0, (out.columns || 80) - 1));
      else print(line);
    }, progressMs);
    const count = await step.check(async (args, node = process.execPath) => {
      const ended = await run(node, args, options.directory, (line) => {
        if (SIM_FAILURE.test(line)) print(`     ${line}`);
        if (line.startsWith(PROGRESS)) progress = line.slice(PROGRESS.length);
        else if (SIM_PROGRESS.test(line)) progress = line;
        else if (line.startsWith(FAILING)) print(`     ${line}`);
        else return 'kept';
        return 'taken';
      });
      output += ended.output;
      hasError ||= ended.code !== 0;
      return ended;
    });
    clearInterval(timer);
    const notes = [...new Set(output.match(LEFT_OUT))];
    const skips = (count.skipped ?? []).map((name) => `skipped: ${name}`);
    const unplanned = options.skips === 'fail' ? [...notes, ...skips] : [];
    const skipped = options.skips === 'fail' ? 0 : skips.length;
    // A step that exits with an error has failed, even if it names no failure.
    const errors = Math.max(count.failed, Number(hasError));
    const failed = errors + unplanned.length;
    total.passed += count.passed;
    total.failed += failed;
    total.skipped += skipped;
    if (errors > 0) print(output.trimEnd());
    if (failed > 0)
      failures.push(
        ...(errors > 0 ? (count.failures ?? []) : []),
        ...unplanned,
        `in the step '${step.name}'`,
      );
    const counts = `${count.passed} passed${failed > 0 ? `, ${failed} failed` : ''}${skipped > 0 ? `, ${skipped} skipped` : ''}`;
    print(`${failed > 0 ? 'FAIL' : 'ok  '} ${title}: ${counts} in ${secondsSince(stepStartedAt)} s`);
    for (const line of notes) print(`     ${line}`);
    if (!step.isPreparation)
      options.onEnd?.(step.name, failed === 0 && count.passed > 0 ? 'passed' : 'failed');
    else if (failed > 0) break;
  }
  total.skipped += options.plannedSkips ?? 0;
  const isPassed = total.failed === 0 && total.passed > 0;
  print('');
  for (const line of options.summary?.() ?? []) print(line);
  for (const failure of failures) print(`FAILED ${failure}`);
  const success = due.length < steps.length ? 'The chosen steps passed' : 'All steps passed';
  print(`${isPassed ? success : 'The run FAILED'} in ${secondsSince(startedAt)} s`);
  print(`${total.passed} passed, ${total.failed} failed, ${total.skipped} skipped`);
  return isPassed;
}

function secondsSince(ms: number): number {
  return Math.round((performance.now() - ms) / 1000);
}

function run(
  node: string,
  args: readonly string[],
  cwd: string,
  onLine: (line: string) => 'kept' | 'taken',
): Promise<Ended> {
  return new Promise((resolve) => {
    const child = spawn(node, args, { cwd, stdio: ['ignore', 'pipe', 'pipe'] });
    let output = '';
    const take = (raw: string): void => {
      const line = stripVTControlCharacters(raw);
      if (onLine(line) === 'kept') output += `${line}\n`;
    };
    for (const stream of [child.stdout, child.stderr]) {
      let rest = '';
      stream.setEncoding('utf8').on('data', (text: string) => {
        const lines = (rest + text).split(/\r?\n/);
        rest = lines.pop() ?? '';
        lines.forEach(take);
      });
      stream.on('end', () => rest !== '' && take(rest));
    }
    child.on('error', (error) => take(error.message));
    child.on('close', (code, signal) => {
      if (signal !== null) take(`ended by ${signal}`);
      resolve({ code: code ?? 1, output });
    });
  });
}
