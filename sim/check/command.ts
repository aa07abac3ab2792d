/** `npm run sim -- check FILE`: is the history in a file linearizable, or do its transactions keep a consistency level? */

import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Option } from 'commander';
import { EnvelopeError, toError } from '../../src/base/errors.ts';
import { readBytes, UsageError } from '../cli/arguments.ts';
import { choiceOption, commandLine } from '../cli/command_line.ts';
import { checkCalls, wasAnswered } from './check_calls.ts';
import { EmptyHistoryError } from './empty_history.ts';
import { explain } from './explain.ts';
import { builtInCalls, type HistoryFile, openHistory, parseModelHistory } from './history_file.ts';
import { expectListCalls, listCallsIfAny } from './jepsen_lists.ts';
import { checkListAppend } from './list_append/check_list_append.ts';
import { DEFAULT_LEVEL, LEVELS } from './list_append/levels.ts';
import type { ConsistencyLevel, ListCall } from './list_append/types.ts';
import { checkModel, expectModel, type Model, ModelError } from './own_model.ts';
import { formatModelCalls } from './own_model_explain.ts';
import type { Order } from './problem.ts';

const ABOUT =
  "Checks whether the history in a file is linearizable: JSON lines with one operation a line, or Jepsen's EDN or " +
  'JSON, plain or gzip, as docs/histories.md says. In a list-append history, it names the anomalies.';
const EXIT_CODES =
  '0 linearizable or consistent, 1 not, 2 bad input, no operation that succeeded, or wrong usage, 3 not decided in time';
const PROGRAM_ORDER =
  "program: a process's operations on the same or joined keys also take effect in the order of their calls, as in a pipeline";

/** The command's input, output and clock. */
export interface CheckSurroundings {
  readonly read: (file: string) => string | Uint8Array;
  readonly write: (text: string) => void;
  readonly writeError: (text: string) => void;
  /** Wall time, only for the limit. */
  readonly nowMs: () => number;
}

interface Values {
  readonly model?: string;
  readonly timeout?: number;
  readonly order: Order;
  readonly level?: ConsistencyLevel;
}

/** Limits per partition. Each corresponds to about a gigabyte of memory. */
const STATES_MAX = 20_000_000;
const CELLS_MAX = 50_000_000;
const KEYS_SHOWN_MAX = 5;

/** Error codes that mean the file cannot be checked. */
const FILE_ERRORS: readonly string[] = ['HISTORY', 'ENCODING', 'EMPTY_HISTORY'];

const SURROUNDINGS: CheckSurroundings = {
  read: readBytes,
  write: (text) => process.stdout.write(text),
  writeError: (text) => process.stderr.write(text),
  nowMs: () => performance.now(),
};

export function checkCommand(args: readonly string[]): number | Promise<number> {
  return checkWith(args, SURROUNDINGS);
}

/** Returns a promise only if it has to import a model. @throws UsageError, or an error from reading the file. */
export function checkWith(
  args: readonly string[],
  { read, write, writeError, nowMs }: CheckSurroundings,
): number | Promise<number> {
  const line = commandLine('check', ABOUT, EXIT_CODES)
    .argument('<file>', '- is standard input')
    .option(
      '--model <file>',
      'a module whose default export is your own model (default: keys that hold strings)',
    )
    .option('--timeout <seconds>', 'stop after so long', seconds)
    .addOption(choiceOption('--order <order>', PROGRAM_ORDER, ['real-time', 'program']))
    .addOption(
      new Option('--level <level>', `what a list-append history must keep (default: ${DEFAULT_LEVEL})`)
        .choices(Object.keys(LEVELS))
        .conflicts(['model', 'order']),
    )
    .parse(args, { from: 'user' });
  const [file] = line.args;
  const { model, timeout, order, level } = line.opts<Values>();
  const until = nowMs() + (timeout ?? Number.POSITIVE_INFINITY) * 1000;
  const isOver = (): boolean => nowMs() > until;
  const report = ({ code, text }: Outcome): number => {
    write(text);
    return code;
  };
  const refuse = (error: unknown): number => {
    const isOfFile = error instanceof EnvelopeError && FILE_ERRORS.includes(error.code);
    if (!isOfFile && !(error instanceof ModelError)) throw error;
    writeError(`${isOfFile ? file : model}: ${error.message}\n`);
    return 2;
  };
  if (model !== undefined) {
    if (order === 'program') throw new UsageError('--order program works only with the built-in model');
    return importModel(model)
      .then((own) => report(checkOwn(own, read(file), isOver)))
      .catch(refuse);
  }
  try {
    const history = openHistory(read(file));
    if (level !== undefined) return report(checkLists(expectListCalls(history), level));
    const lists = order === 'program' ? null : listCallsIfAny(history);
    return report(lists === null ? checkBuiltIn(history, order, isOver) : checkLists(lists, DEFAULT_LEVEL));
  } catch (error) {
    return refuse(error);
  }
}

interface Outcome {
  readonly code: number;
  readonly text: string;
}

function checkLists(calls: readonly ListCall[], level: ConsistencyLevel): Outcome {
  const verdict = checkListAppend(calls, { level });
  return verdict.type === 'valid'
    ? { code: 0, text: `${level}: ${calls.length} transactions\n` }
    : { code: 1, text: `${verdict.message}\n` };
}

function checkBuiltIn(history: HistoryFile, order: Order, isOver: () => boolean): Outcome {
  const { calls, count } = builtInCalls(history);
  if (!calls.some(wasAnswered)) throw new EmptyHistoryError(count);
  const verdict = checkCalls(calls, { order, statesMax: STATES_MAX, cellsMax: CELLS_MAX, isOver });
  switch (verdict.type) {
    case 'linearizable':
      // Failures can prove a violation. Without one they more likely mean that the store was never reached.
      if (!calls.some(({ result }) => result.type === 'ok')) throw new EmptyHistoryError(count);
      return { code: 0, text: `linearizable: ${count} operations, ${verdict.statesVisited} states\n` };
    case 'not linearizable': {
      const { reason, table } = explain(verdict, order);
      return { code: 1, text: `not linearizable\n${reason}\n\n${table}\n` };
    }
    case 'gave up': {
      const { keys, statesVisited } = verdict;
      const more = keys.length > KEYS_SHOWN_MAX ? ` and ${keys.length - KEYS_SHOWN_MAX} joined keys` : '';
      const named = keys.slice(0, KEYS_SHOWN_MAX).join(', ') + more;
      const lacking = isOver() ? 'time' : 'memory';
      return {
        code: 3,
        text: `not decided: gave up on ${named} after ${statesVisited} states, out of ${lacking}\n`,
      };
    }
  }
}

function checkOwn(model: Model, source: string | Uint8Array, isOver: () => boolean): Outcome {
  const calls = parseModelHistory(source);
  const verdict = checkModel(model, calls, { stepsMax: Number.POSITIVE_INFINITY, isOver });
  switch (verdict.type) {
    case 'linearizable':
      return { code: 0, text: `linearizable: ${calls.length} operations\n` };
    case 'not-linearizable':
      return {
        code: 1,
        text: `not linearizable\n${verdict.message}\n\n${formatModelCalls(verdict.evidence, verdict.culprit)}\n`,
      };
    case 'undecided':
      return { code: 3, text: `not decided: ${verdict.why}\n` };
  }
}

/** @throws ModelError */
async function importModel(file: string): Promise<Model> {
  let exported: { default?: unknown };
  try {
    exported = await import(pathToFileURL(resolve(file)).href);
  } catch (error) {
    throw new ModelError(
      `cannot be imported: ${toError(error).message.replace(/ imported from .*/, '')}`,
      error,
    );
  }
  if (exported.default === undefined)
    throw new ModelError('has no default export: write export default { initial, step }');
  expectModel(exported.default);
  return exported.default;
}

/** @throws UsageError */
function seconds(text: string): number {
  if (!/^\d{1,9}(\.\d+)?$/.test(text)) throw new UsageError(`--timeout takes seconds, not '${text}'`);
  return Number(text);
}
