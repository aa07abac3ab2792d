/**
 * Histories as text: JSON lines, one operation a line, in any order. `docs/histories.md` describes them.
 *
 *     {"process":0,"call":12,"return":15,"op":{"type":"write","key":"k","value":"1"},"result":{"type":"ok"}}
 */
import { utf8 } from '../../src/codec/bytes.ts';
import { utf8Of } from '../../src/codec/text_encoding.ts';
import { duplicateField } from './duplicate_field.ts';
import { HistoryField, HistoryFileError } from './history_field.ts';
import { recordsOf } from './history_records.ts';
import type { Call, Guard, KeyOp, Op, Result, Value } from './model.ts';

export { HistoryFileError } from './history_field.ts';

/**
 * Also accepts unambiguous variants that other tools write: one JSON list instead of lines, UTF-16, numbers as strings, and
 * names in any letter case. Calls are numbered in file order.
 *
 * @param source Pass bytes for a file that is too large for a string.
 * @throws HistoryFileError, or EnvelopeError `ENCODING` if the bytes are not valid text.
 */
export function parseHistory(source: string | Uint8Array): Call[] {
  const calls: Call[] = [];
  const bytes = typeof source === 'string' ? encode(source) : source;
  for (const { line, text } of recordsOf(utf8Of(bytes))) {
    calls.push(parseRecord(text, line, calls.length));
  }
  return calls;
}

/** A lone surrogate has no UTF-8 encoding, so replacing it could merge two keys. */
function encode(text: string): Uint8Array {
  const half = text.search(/\p{Surrogate}/u);
  if (half < 0) return utf8(text);
  const line = text.slice(0, half).split('\n').length;
  throw new HistoryFileError(line, '', 'holds half of a surrogate pair: write it as \\u and four digits');
}

/** One line a call, by time of invocation. */
export function formatHistory(calls: readonly Call[]): string {
  return [...calls]
    .sort((a, b) => a.call - b.call || a.id - b.id)
    .map((call) => `${formatCall(call)}\n`)
    .join('');
}

function formatCall({ process, call, return: returned, op, result }: Call): string {
  return JSON.stringify({ process, call, return: returned, op: withoutDefaults(op), result });
}

/** Omits fields that have their default value. */
function withoutDefaults(op: Op): object {
  if (op.type !== 'scan') return op;
  const entries = Object.entries(op).filter(([name, value]) => name === 'prefix' || value !== null);
  return Object.fromEntries(entries);
}

function parseRecord(text: string, line: number, id: number): Call {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    // V8's line numbers count within this record, not within the file.
    const why = error instanceof Error ? error.message.replace(/ \(line .*\)$/, '') : String(error);
    throw new HistoryFileError(line, '', `is not JSON: ${why}`);
  }
  const twice = duplicateField(text);
  if (twice !== null) throw new HistoryFileError(line, twice, 'is there twice');
  const at = new HistoryField(line, '', json);
  const process = at.get('process').integer();
  const call = at.get('call').time();
  const returned = at.get('return').timeOrNull();
  if (returned !== null && returned < call) at.get('return').fail('is before the call');
  const op = parseOp(at.get('op'));
  const result = parseResult(at.get('result'), op);
  if (returned === null && result.type !== 'unknown') {
    at.get('return').fail(`is null, but the result is '${result.type}'`);
  }
  // An operation of unknown outcome may take effect even after its error arrived, so drop its return time.
  return { id, process, call, return: result.type === 'unknown' ? null : returned, op, result };
}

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

function parseOp(at: HistoryField): Op {
  const type = at.get('type').oneOf(OPS);
  switch (type) {
    case 'mget':
      return { type, keys: at.get('keys').list((one) => one.text()) };
    case 'scan':
      return {
        type,
        prefix: at.optional('prefix')?.text() ?? '',
        from: at.optional('from')?.text() ?? null,
        to: at.optional('to')?.text() ?? null,
        limit: at.optional('limit')?.count() ?? null,
      };
    case 'transaction':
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
  return { key: at.get('key').text(), expected: at.get('expected').textOrNull() };
}

function parseKeyOp(at: HistoryField): KeyOp {
  const type = at.get('type').oneOf(KEY_OPS);
  const key = at.get('key').text();
  switch (type) {
    case 'read':
    case 'delete':
    case 'exists':
      return { type, key };
    case 'write':
    case 'append':
    case 'getset':
      return { type, key, value: at.get('value').text() };
    case 'cas':
      return { type, key, expected: at.get('expected').textOrNull(), value: at.get('value').text() };
    case 'increment':
      return { type, key, by: at.optional('by')?.integer() ?? 1 };
    case 'set-if': {
      const when = at.get('when').oneOf(['absent', 'present'] as const);
      return { type, key, value: at.get('value').text(), when };
    }
  }
}

function parseResult(at: HistoryField, op: Op): Result {
  const type = at.get('type').oneOf(['ok', 'fail', 'unknown'] as const);
  return type === 'ok' ? parseAnswer(at, op) : { type };
}

function parseAnswer(at: HistoryField, op: Op): Result {
  const type = 'ok';
  switch (op.type) {
    case 'write':
    case 'append':
    case 'cas':
    case 'set-if':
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
      return { type, value: at.get('value').textOrNull() };
    case 'mget': {
      const value = at.get('value').list((one) => one.textOrNull());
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
  const [key, value, ...rest] = at.list((one) => one.text());
  if (key === undefined || value === undefined || rest.length > 0)
    return at.fail('is no pair of key and value');
  return [key, value];
}

function parseAnswers(at: HistoryField, steps: readonly KeyOp[]): Value {
  const answers = at.list((one) => one);
  if (answers.length !== steps.length) at.fail('is not as long as the steps');
  return answers.map((answer, step) => parseResult(answer, steps[step]));
}
