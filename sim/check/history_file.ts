/**
 * Reads history files, which `docs/histories.md` describes. Our own format is JSON lines, one operation a line, in any order:
 *
 *     {"process":0,"call":12,"return":15,"op":{"type":"write","key":"k","value":"1"},"result":{"type":"ok"}}
 *
 * The content alone tells the variants apart: gzip or not, UTF-8 or UTF-16, JSON or EDN, our operations or Jepsen's events.
 */
import { utf8 } from '../../src/codec/bytes.ts';
import { utf8Of } from '../../src/codec/text_encoding.ts';
import { ednRecords, isEdn } from './edn.ts';
import { parseExactJson } from './exact_json.ts';
import { HistoryField, HistoryFileError } from './history_field.ts';
import { unpacked } from './history_gzip.ts';
import { parseOp, parseResult } from './history_ops.ts';
import { recordsOf } from './history_records.ts';
import { type Placed, placerOf, type Span, writtenOf } from './history_times.ts';
import { isJepsenEvent, type JepsenOperation, jepsenOperations } from './jepsen_events.ts';
import { translateJepsen } from './jepsen_registers.ts';
import { compareExactly } from './long_number.ts';
import type { Call, Op, Result } from './model.ts';
import type { ModelCall } from './own_model_types.ts';

export { HistoryFileError } from './history_field.ts';
export { formatHistory } from './history_format.ts';

/** The records of our own format are read on demand, and only once. */
export type HistoryFile =
  | { readonly format: 'own'; readonly records: Iterable<HistoryField> }
  | { readonly format: 'jepsen'; readonly operations: readonly JepsenOperation[] };

/** An operation of our own format as it was read, for the built-in model or a user's. */
interface Entry<O, R> extends Span {
  readonly process: number | string;
  readonly op: O;
  readonly result: R;
}

/**
 * Reads a history for `checkCalls`. Calls are numbered in file order.
 *
 * @param source Pass bytes for a file that is packed, or too large for a string.
 * @throws HistoryFileError, or EnvelopeError `ENCODING` if the bytes are not valid text or gzip.
 */
export function parseHistory(source: string | Uint8Array): Call[] {
  return builtInCalls(openHistory(source)).calls;
}

/** The count includes Jepsen's failed operations, which are not among the calls. @throws HistoryFileError */
export function builtInCalls(file: HistoryFile): { calls: Call[]; count: number } {
  if (file.format === 'own') {
    const entries = builtInEntries(file.records);
    return { calls: callsOf(entries, placerOf(entries)), count: entries.length };
  }
  const { operations } = file;
  const entries = translateJepsen(operations).map(({ from: { process, placed }, op, result }) => ({
    process,
    placed,
    op,
    result,
  }));
  return { calls: callsOf(entries, ({ placed }) => placed), count: operations.length };
}

/**
 * Reads a history for `checkModel`: operations and answers may be any values. One of Jepsen's becomes `{ type, value }`, with
 * its `:f` and the `:value` of its invocation, and with `key` if it has a `:key`. The `:value` of its completion is the answer.
 *
 * @throws As `parseHistory`.
 */
export function parseModelHistory(source: string | Uint8Array): ModelCall[] {
  const file = openHistory(source);
  if (file.format === 'own') {
    const entries = entriesOf(file.records, (at) => ({
      op: at.get('op').data(),
      result: anyResult(at.get('result')),
    }));
    const place = placerOf(entries);
    return entries.map((entry) => ({
      process: entry.process,
      ...place(entry),
      op: entry.op,
      result: entry.result,
    }));
  }
  return file.operations.map(({ process, writtenF, outcome, invocation, completion, placed }) => {
    const key = invocation.has('key') ? { key: invocation.get('key').data() } : {};
    const op = { type: writtenF, ...key, value: invocation.orNull('value').data() };
    const result =
      outcome === 'ok' ? { type: outcome, value: completion?.orNull('value').data() } : { type: outcome };
    return { process, ...placed, op, result };
  });
}

function anyResult(at: HistoryField): ModelCall['result'] {
  const type = at.get('type').oneOf(['ok', 'fail', 'unknown'] as const);
  return type === 'ok' && at.has('value') ? { type, value: at.get('value').data() } : { type };
}

/** @throws As `parseHistory`. */
export function openHistory(source: string | Uint8Array): HistoryFile {
  const bytes = utf8Of(typeof source === 'string' ? encode(source) : unpacked(source));
  const [first] = fieldsOf(bytes);
  return first !== undefined && isJepsenEvent(first)
    ? { format: 'jepsen', operations: jepsenOperations(fieldsOf(bytes)) }
    : { format: 'own', records: fieldsOf(bytes) };
}

function* fieldsOf(bytes: Uint8Array): Generator<HistoryField> {
  let record = 0;
  let lastLine = 0;
  for (const one of isEdn(bytes) ? ednRecords(bytes) : recordsOf(bytes)) {
    const { line } = one;
    record++;
    const place = line === lastLine ? { line, record } : line;
    lastLine = line;
    yield new HistoryField(place, '', 'text' in one ? parseExactJson(one.text, place) : one.value);
  }
}

/** A lone surrogate has no UTF-8 encoding, so replacing it could merge two keys. */
function encode(text: string): Uint8Array {
  const half = text.search(/\p{Surrogate}/u);
  if (half < 0) return utf8(text);
  const line = text.slice(0, half).split('\n').length;
  throw new HistoryFileError(line, '', 'holds half of a surrogate pair: write it as \\u and four digits');
}

function builtInEntries(records: Iterable<HistoryField>): Entry<Op, Result>[] {
  const listsRead = new Map<string, HistoryField>();
  const entries = entriesOf(records, (at) => {
    const op = parseOp(at.get('op'));
    const result = parseResult(at.get('result'), op);
    const answer = op.type === 'read' && result.type === 'ok' ? at.get('result').get('value') : null;
    if (op.type === 'read' && answer?.isList) listsRead.set(op.key, answer);
    return { op, result };
  });
  for (const { op } of entries) {
    if (op.type === 'append')
      listsRead.get(op.key)?.fail('is a list, but append joins strings: give a model with --model');
  }
  return entries;
}

/** Reads our own format. `parseBody` reads the operation and its result. */
function entriesOf<O, R extends { type: string }>(
  records: Iterable<HistoryField>,
  parseBody: (at: HistoryField) => { op: O; result: R },
): Entry<O, R>[] {
  const entries: Entry<O, R>[] = [];
  for (const at of records) {
    const process = at.get('process').process();
    const call = at.get('call').time();
    const returned = at.get('return').timeOrNull();
    if (returned !== null && compareExactly(returned, call) < 0) at.get('return').fail('is before the call');
    const { op, result } = parseBody(at);
    const { type } = result;
    if (returned === null && type !== 'unknown')
      at.get('return').fail(`is null, but the result is '${type}'`);
    // An operation of unknown outcome may take effect even after its error arrived, so drop its return time.
    entries.push({ process, call, return: type === 'unknown' ? null : returned, op, result });
  }
  return entries;
}

/** Gives each named process a number that no other process has. */
function callsOf<E extends Omit<Entry<Op, Result>, keyof Span>>(
  entries: readonly E[],
  place: (entry: E) => Placed,
): Call[] {
  const taken = new Set(entries.map(({ process }) => process));
  const numbers = new Map<string, number>();
  let free = 0;
  const numberOf = (name: string): number => {
    while (taken.has(free)) free++;
    const number = numbers.get(name) ?? free++;
    numbers.set(name, number);
    return number;
  };
  // Objects are written out, because those made by spreading take several times the memory.
  return entries.map((entry, id) => {
    const { process: name, op, result } = entry;
    const process = typeof name === 'number' ? name : numberOf(name);
    const placed = place(entry);
    const { call, return: returned } = placed;
    if (placed.written === undefined && process === name)
      return { id, process, call, return: returned, op, result };
    const times = placed.written ?? writtenOf(placed);
    const written = { process: name, call: times.call, return: times.return };
    return { id, process, call, return: returned, op, result, written };
  });
}
