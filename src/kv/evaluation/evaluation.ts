/**
 * Runs a script, or a transaction with scripts or scans in it, on a draft over the leader's state (`workspace.ts`). Only the
 * effects enter the log: the writes that were made. So replicas need no interpreter, and end in the same state whatever version
 * they run.
 *
 * A short script ends at once, since each generator on its way would cost about as much as one of its commands. Any other
 * evaluation returns `Work` that has begun, so the caller must take its first step at once. It yields after some commands and
 * within long ones. Scripts first run in place. If one cannot pause
 * in time there, the evaluation begins again, with its scripts on a thread. That is safe because the first attempt only wrote to a draft.
 */

import { assert } from '../../base/assert.ts';
import type { Clock } from '../../io/clock.ts';
import { footprintOf } from '../operations/footprint.ts';
import { answerBytes } from '../operations/request_batch.ts';
import {
  ANSWER_BYTES_MAX,
  type Evaluated,
  type Request,
  type RequestOf,
  type Script,
  type Step,
} from '../requests/request.ts';
import { errorResult, type Result } from '../requests/result.ts';
import { type LaneWrite, recordOfScript } from '../shard/lane_writes.ts';
import { isWork, type ResultOrWork } from '../slices.ts';
import type { StateMachine } from '../state_machine.ts';
import {
  bytesOfMessage,
  type Message,
  SCRIPT_MESSAGE_BYTES_MAX,
  withMessages,
} from '../transactions/messages.ts';
import type { EffectsEntry } from '../transactions/script_effects.ts';
import { overLimit, type ScriptLimits, TooLarge } from '../transactions/script_limits.ts';
import { KeyCollector, withTouchedKeys } from '../transactions/touched_keys.ts';
import { aborted } from '../transactions/transaction.ts';
import type { Work } from '../work.ts';
import { type Attempt, OutsideShard, Workspace, type WorkspaceOptions } from './workspace.ts';

/** The interface through which a script reads and writes the store. */
export interface ScriptStore {
  /** The time of the script's entry, on the scale of the wall clocks. */
  readonly nowMs: number;
  readonly limits: ScriptLimits;
  /** Used only to measure how long a command takes. */
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /**
   * The caller must take the first step of the work at once.
   * @throws errors that end the script. The interpreter must pass them on.
   */
  call(step: Exclude<Step, Script>): ResultOrWork;
  /** Keeps a message, to be published if the script commits. @throws as `call` */
  publish(message: Message): void;
  /** Reports the steps that the script has used. */
  spend(steps: number): void;
}

/** How a script ended. If it `failed`, all its writes are discarded. */
export interface ScriptEnding {
  readonly end: 'returned' | 'failed';
  readonly result: Result;
  /** The cost that it has not yielded. */
  readonly cost?: number | undefined;
}

/** Where a script runs: `in-place`, on the event loop, or on a `thread`. */
export type Place = 'in-place' | 'thread';

/** @throws TooLongInPlace, and what the store has thrown. */
export type Interpreter = (
  script: Script,
  store: ScriptStore,
  place: Place,
) => ScriptEnding | Work<ScriptEnding>;

/** The script would hold the event loop for too long. */
export class TooLongInPlace {}

/** What executes the commands of scripts: a workspace, or several in different shards. */
export type CommandTarget = Pick<ScriptStore, 'nowMs' | 'call'>;

export interface ScriptOptions extends Pick<ScriptStore, 'clock' | 'limits'> {
  readonly interpret: Interpreter;
}

export interface Effects {
  /** Null if nothing is to be written. */
  readonly write: EffectsEntry | LaneWrite | null;
  /** The client's answer, once the write is applied. */
  readonly result: Result;
  /** It touched several slots, or one that it had not declared. A cluster with shards would run it more slowly. */
  readonly crossesSlots?: boolean;
  readonly attempt?: Attempt | undefined;
  /** The cost that the evaluation has not yielded. */
  readonly cost?: number;
}

/**
 * Runs a script or transaction on a draft, and returns its result and the writes to replicate.
 * @param machine Holds all entries before `index`; it is not changed.
 * @throws CorruptionError, DiskError
 */
export function evaluate(
  machine: StateMachine,
  request: Evaluated,
  options: EvaluationOptions,
): Effects | Work<Effects> {
  const { once } = request;
  const known = machine.shardRefusal(request) ?? (once && machine.answerInLane(once)) ?? null;
  return known === null ? evaluateAt('in-place', machine, request, options) : { write: null, result: known };
}

type EvaluationOptions = WorkspaceOptions & ScriptOptions;

function evaluateAt(
  place: Place,
  machine: StateMachine,
  request: Evaluated,
  options: EvaluationOptions,
): Effects | Work<Effects> {
  const workspace = new Workspace(machine, options);
  workspace.keepTo(footprintOf(request));
  const onError = (error: unknown): Effects | Work<Effects> => {
    if (error instanceof TooLarge)
      return effectsOf(request, workspace, {
        end: 'failed',
        result: failedEvaluation(request, error.message),
      });
    if (error instanceof OutsideShard) return { write: null, result: error.result };
    if (!(error instanceof TooLongInPlace)) throw error;
    assert(place === 'in-place', 'a thread runs a script to its end');
    return evaluateOnThread(machine, request, options);
  };
  try {
    const evaluation = new Evaluation(workspace, options, place);
    const started =
      request.type === 'script' ? evaluation.start(request) : runProgram(request, workspace, evaluation);
    return isWork(started)
      ? finishEvaluation(started, request, workspace, onError)
      : effectsOf(request, workspace, started);
  } catch (error) {
    return onError(error);
  }
}

function* runProgram(
  program: RequestOf<'program'>,
  workspace: Workspace,
  evaluation: Evaluation,
): Work<ScriptEnding> {
  const failed = yield* workspace.compare(program.guards);
  return failed === null ? yield* evaluation.run(program) : { end: 'failed', result: failed };
}

function* finishEvaluation(
  work: Work<ScriptEnding>,
  request: Evaluated,
  workspace: Workspace,
  onError: (error: unknown) => Effects | Work<Effects>,
): Work<Effects> {
  try {
    return effectsOf(request, workspace, yield* work);
  } catch (error) {
    const started = onError(error);
    return isWork(started) ? yield* started : started;
  }
}

function* evaluateOnThread(
  machine: StateMachine,
  request: Evaluated,
  options: EvaluationOptions,
): Work<Effects> {
  yield 'wait';
  const started = evaluateAt('thread', machine, request, options);
  return isWork(started) ? yield* started : started;
}

function effectsOf({ once }: Evaluated, workspace: Workspace, ending: ScriptEnding): Effects {
  const { end, result } = ending;
  const { crossesSlots } = workspace;
  const cost = (ending.cost ?? 0) + workspace.takeSteps();
  const write = end === 'failed' ? null : workspace.toEntry();
  const record = recordOfScript(once, result, write !== null);
  if (write === null) return { write: record, result, crossesSlots, attempt: undefined, cost };
  return {
    write: record === null ? write : { ...record, write },
    result,
    crossesSlots,
    attempt: workspace.toAttempt(),
    cost,
  };
}

/** Continues with `next` at once, or as work if the script has not ended yet. */
export function whenEnded<Ending extends ScriptEnding>(
  started: Ending | Work<Ending>,
  next: (ending: Ending) => ScriptEnding,
): ScriptEnding | Work<ScriptEnding> {
  return isWork(started) ? finishAndContinue(started as Work<Ending>, next) : next(started as Ending);
}

function* finishAndContinue<Ending>(
  work: Work<Ending>,
  next: (ending: Ending) => ScriptEnding,
): Work<ScriptEnding> {
  return next(yield* work);
}

/** Work that starts a script at its first step, and yields the last of its cost too. */
export function* withAllCost<Ending extends ScriptEnding>(start: () => Ending | Work<Ending>): Work<Ending> {
  const started = start();
  const ending = isWork(started) ? yield* started as Work<Ending> : (started as Ending);
  yield ending.cost ?? 0;
  return { ...ending, cost: 0 };
}

/** The client's reply once a script's writes have been applied: the script's result, or an error if they failed. */
export function resultOfEffects(evaluated: Result, applied: Result): Result {
  return applied.type === 'transaction' ? evaluated : applied;
}

/** The error for an evaluation that was ended from outside its scripts. */
export function failedEvaluation(request: Request, why: string): Result {
  return errorResult(request.type === 'script' ? 'invalid' : 'aborted', why);
}

/** One run of a script, or of the steps of a transaction. Its caller has compared the guards. */
export class Evaluation implements ScriptStore {
  readonly clock: ScriptStore['clock'];
  readonly limits: ScriptLimits;
  readonly #target: CommandTarget;
  readonly #interpret: Interpreter;
  readonly #place: Place;
  /** The messages of the current script. */
  #messages: Message[] = [];
  #messageBytes = 0;
  #steps = 0;
  /** Null unless a script has `reportsKeys`. */
  #touched: KeyCollector | null = null;

  constructor(target: CommandTarget, { interpret, clock, limits }: ScriptOptions, place: Place) {
    this.clock = clock;
    this.limits = limits;
    this.#target = target;
    this.#interpret = interpret;
    this.#place = place;
  }

  get nowMs(): number {
    return this.#target.nowMs;
  }

  call(step: Exclude<Step, Script>): ResultOrWork {
    this.#touched?.onStep(step);
    return this.#target.call(step);
  }

  spend(steps: number): void {
    this.#steps += steps;
  }

  publish(message: Message): void {
    this.#messageBytes += bytesOfMessage(message);
    if (this.#messageBytes > SCRIPT_MESSAGE_BYTES_MAX)
      throw new TooLarge(
        `the messages have more than ${SCRIPT_MESSAGE_BYTES_MAX} bytes (max script message bytes)`,
      );
    this.#messages.push(message);
  }

  /** @throws TooLarge, TooLongInPlace, and what the target has thrown. */
  start(request: Evaluated): ScriptEnding | Work<ScriptEnding> {
    if (request.type === 'script' ? reportsKeys(request) : request.steps.some(reportsKeys))
      this.#touched = new KeyCollector();
    if (request.type !== 'script') return this.#runSteps(request.steps);
    return whenEnded(this.#interpret(request, this, this.#place), ({ end, result: plain, cost }) => {
      const result = this.#withKeys(request, plain);
      return { end, result: end === 'failed' ? result : withMessages(result, this.#messages), cost };
    });
  }

  /** Like `start`, as work that has not begun, and that yields all of its cost. */
  run(request: Evaluated): Work<ScriptEnding> {
    return withAllCost(() => this.start(request));
  }

  #withKeys(step: Step, result: Result): Result {
    return this.#touched !== null && reportsKeys(step)
      ? withTouchedKeys(result, this.#touched.take())
      : result;
  }

  *#runSteps(steps: readonly Step[]): Work<ScriptEnding> {
    const results: Result[] = [];
    let bytes = 0;
    for (const [at, step] of steps.entries()) {
      const { stepsMax } = this.limits;
      if (this.#steps > stepsMax)
        throw new TooLarge(overLimit('stepsMax', `the scripts take more than ${stepsMax} steps`));
      const started =
        step.type === 'script'
          ? (yield* withAllCost(() => this.#interpret(step, this, this.#place))).result
          : this.#target.call(step);
      const result = isWork(started) ? yield* started : started;
      if (result.type === 'error' || result.type === 'script-error')
        return { end: 'failed', result: aborted(at, result.message) };
      bytes += answerBytes(result);
      if (bytes > ANSWER_BYTES_MAX)
        throw new TooLarge(`the answer is longer than ${ANSWER_BYTES_MAX} bytes (max answer bytes)`);
      results.push(withMessages(this.#withKeys(step, result), this.#messages));
      this.#messages = [];
    }
    return { end: 'returned', result: { type: 'transaction', branch: 'success', results } };
  }
}

function reportsKeys(step: Step): boolean {
  return step.type === 'script' && step.reportsKeys === true;
}
