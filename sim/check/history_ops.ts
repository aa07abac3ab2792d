/** Reads the built-in model's operations and results from the fields of a history file. */
import type { HistoryField } from './history_field.ts';
import type { Guard, KeyOp, Op, Result, Value } from './model.ts';

const KEY_OPS = [
  'read',
  'write',
  'cas',
  'append',
  'delete',
  'exists',
  'increment',
  'getset',
  'set-if',
] as const;
const OPS = [...KEY_OPS, 'mget', 'scan', 'transaction'] as const;

export function parseOp(at: HistoryField): Op {
  const type = at.get('type').oneOf(OPS);
  switch (type) {
    case 'mget':
      return { type, keys: at.get('keys').list((one) => one.stored()) };
    case 'scan':
      return {
        type,
        prefix: at.optional('prefix')?.text() ?? '',
        from: at.optional('from')?.text() ?? null,
        to: at.optional('to')?.text() ?? null,
        limit: at.optional('limit')?.count() ?? null,
      };
    case 'transaction':
      at.optional('guard')?.fail('is unknown: write guards, with a list');
      return {
        type,
        guards: at.optional('guards')?.list(parseGuard) ?? [],
        steps: at.get('steps').list(parseKeyOp),
      };
    default:
      return parseKeyOp(at);
  }
}

function parseGuard(at: HistoryField): Guard {
  return { key: at.get('key').stored(), expected: at.get('expected').storedOrNull() };
}

function parseKeyOp(at: HistoryField): KeyOp {
  const type = at.get('type').oneOf(KEY_OPS);
  const key = at.get('key').stored();
  switch (type) {
    case 'read':
    case 'delete':
    case 'exists':
      return { type, key };
    case 'write':
    case 'getset':
      return { type, key, value: at.get('value').stored() };
    case 'append':
      return { type, key, value: at.get('value').text() };
    case 'cas':
      return { type, key, expected: at.get('expected').storedOrNull(), value: at.get('value').stored() };
    case 'increment':
      if (!at.has('by')) at.optional('value')?.fail('is not the amount: write by');
      return { type, key, by: at.optional('by')?.integer() ?? 1 };
    case 'set-if': {
      const when = at.get('when').oneOf(['absent', 'present'] as const);
      return { type, key, value: at.get('value').stored(), when };
    }
  }
}

export function parseResult(at: HistoryField, op: Op): Result {
  const type = at.get('type').oneOf(['ok', 'fail', 'unknown'] as const);
  return type === 'ok' ? parseAnswer(at, op) : { type };
}

function parseAnswer(at: HistoryField, op: Op): Result {
  const type = 'ok';
  switch (op.type) {
    case 'write':
    case 'append':
      return { type };
    case 'cas':
    case 'set-if':
      if (at.optional('value')?.data() === false)
        at.get('value').fail(`is false, but 'ok' means that the ${op.type} wrote: use the type 'fail'`);
      return { type };
    case 'delete': {
      const existed = at.optional('value');
      return existed === null ? { type } : { type, value: existed.flag() };
    }
    case 'exists':
      return { type, value: at.get('value').flag() };
    case 'increment':
      return { type, value: at.get('value').integer() };
    case 'read':
    case 'getset':
      return { type, value: at.get('value').storedOrNull() };
    case 'mget': {
      const value = at.get('value').list((one) => one.storedOrNull());
      if (value.length !== op.keys.length) at.get('value').fail('is not as long as the keys');
      return { type, value };
    }
    case 'scan':
      return { type, value: at.get('value').list(parseEntry) };
    case 'transaction': {
      // An MSET reports only that it was executed, without a result per step.
      const answers = at.optional('value');
      return answers === null ? { type } : { type, value: parseAnswers(answers, op.steps) };
    }
  }
}

function parseEntry(at: HistoryField): readonly [string, string] {
  const [key, value] = at.pair() ?? at.fail('is no pair of key and value');
  // Keys that are numbers would come in another order than the model's.
  return [key.text(), value.stored()];
}

function parseAnswers(at: HistoryField, steps: readonly KeyOp[]): Value {
  const answers = at.list((one) => one);
  if (answers.length !== steps.length) at.fail('is not as long as the steps');
  return answers.map((answer, step) => parseResult(answer, steps[step]));
}
