/** Checks a history for linearizability against a model that the user wrote, one key at a time. */
import { toError } from '../../src/base/errors.ts';
import { cutShort, showValue } from './canonical.ts';
import { EmptyHistoryError } from './empty_history.ts';
import { describeDeadEnd, evidenceOf } from './own_model_explain.ts';
import { ModelRunner, OutOfBudget } from './own_model_runner.ts';
import { nameOf, searchModel } from './own_model_search.ts';
import {
  type Model,
  type ModelCall,
  ModelError,
  type ModelOptions,
  type ModelVerdict,
} from './own_model_types.ts';

export {
  type Model,
  type ModelCall,
  ModelError,
  type ModelOptions,
  type ModelVerdict,
} from './own_model_types.ts';

/** The default budget: some seconds, and more for a long history. */
const STEPS_BASE = 2_000_000;
const STEPS_PER_CALL = 100;

/**
 * Without `isOver`, the same calls always get the same verdict.
 *
 * @throws EmptyHistoryError if no call succeeded; ModelError if the model or a call is malformed.
 */
export function checkModel<State, Op>(
  model: Model<State, Op>,
  calls: readonly ModelCall<Op>[],
  {
    stepsMax = STEPS_BASE + STEPS_PER_CALL * calls.length,
    isOver = () => false,
    processNoun = 'process',
  }: ModelOptions = {},
): ModelVerdict<Op> {
  expectModel(model);
  calls.forEach(expectCall);
  if (!calls.some(({ result }) => result.type === 'ok')) throw new EmptyHistoryError(calls.length);
  const runner = new ModelRunner(model, stepsMax, isOver, processNoun);
  let undecided: string | null = null;
  for (const [key, part] of partsOf(model, calls)) {
    const name = key === null ? '' : `key ${showValue(key)}: `;
    try {
      const before = part.map(({ op }) => nameOf(op));
      const end = searchModel(runner, part);
      const changed = before.find((text, at) => text !== nameOf(part[at].op));
      if (changed !== undefined)
        throw new ModelError(
          `the model's step changed the operation ${cutShort(changed ?? '')}: change a copy`,
        );
      if (end === null) continue;
      const unlimited = new ModelRunner(model, Number.POSITIVE_INFINITY, () => false, processNoun);
      const message = name + describeDeadEnd(unlimited, part, end);
      // The search returns one of the calls that it was given.
      const culprit = end.culprit as ModelCall<Op>;
      return { type: 'not-linearizable', culprit, evidence: evidenceOf(part, end), message };
    } catch (error) {
      if (!(error instanceof OutOfBudget)) throw error;
      // Keep going: if only memory ran out, another key may still show a violation.
      undecided ??= name + error.message;
    }
  }
  return undecided === null ? { type: 'linearizable' } : { type: 'undecided', why: undecided };
}

/** @throws ModelError */
export function expectModel(model: unknown): asserts model is Model {
  if (typeof model !== 'object' || model === null) {
    throw new ModelError(`a model is an object with initial and step, not ${showValue(model)}`);
  }
  if (!('initial' in model)) throw new ModelError('the model has no initial state: give it a field initial');
  if (!('step' in model) || typeof model.step !== 'function')
    throw new ModelError('the model has no function step');
  if ('keyOf' in model && model.keyOf !== undefined && typeof model.keyOf !== 'function') {
    throw new ModelError("the model's keyOf is not a function");
  }
}

/** @throws ModelError */
export function expectCall(call: ModelCall, at: number): void {
  const problem = problemOf(call);
  if (problem !== null) throw new ModelError(`calls[${at}].${problem}`);
}

function problemOf({ call, return: returned, result }: ModelCall): string | null {
  if (!['ok', 'fail', 'unknown'].includes(result?.type)) return 'result.type is not one of ok, fail, unknown';
  if (!Number.isFinite(call)) return `call is not a finite number: ${showValue(call)}`;
  if (result.type !== 'ok') return null;
  if (returned === null || !Number.isFinite(returned))
    return `return is ${showValue(returned)}, but the result is 'ok'`;
  return returned < call ? 'return is before the call' : null;
}

/** The calls of each key, without refused ones. Short lists come first, so that a hard key does not use up their budget. */
function partsOf<Op>(
  model: Model<unknown, Op>,
  calls: readonly ModelCall<Op>[],
): [unknown, ModelCall<Op>[]][] {
  const parts = new Map<unknown, ModelCall<Op>[]>();
  for (const call of calls) {
    if (call.result.type === 'fail') continue;
    const key = keyOf(model, call.op);
    const part = parts.get(key);
    if (part === undefined) parts.set(key, [call]);
    else part.push(call);
  }
  return [...parts].sort(([, a], [, b]) => a.length - b.length);
}

/** Null if the model has no keys. */
function keyOf<Op>(model: Model<unknown, Op>, op: Op): unknown {
  if (model.keyOf === undefined) return null;
  let key: unknown;
  try {
    key = model.keyOf(op);
  } catch (error) {
    throw new ModelError(`the model's keyOf threw for ${showValue(op)}: ${toError(error).message}`, error);
  }
  if (typeof key === 'string' || typeof key === 'number' || typeof key === 'bigint') return key;
  throw new ModelError(
    `the model's keyOf returned ${showValue(key)} for ${showValue(op)}: it must return a string or a number`,
  );
}
