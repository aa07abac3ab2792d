/**
 * Translates Jepsen's operations for the built-in model: `:read`, `:write` and `:cas` on one register or on independent ones,
 * and `:txn` with the micro-operations `:r`, `:w` and `:append`.
 *
 * A list that is appended to becomes a text with each element in brackets, such as `[1][2]`, so equal texts mean equal lists.
 */
import type { HistoryField } from './history_field.ts';
import type { JepsenOperation } from './jepsen_events.ts';
import type { KeyOp, Op, Result } from './model.ts';

export interface Translated {
  readonly from: JepsenOperation;
  readonly op: Op;
  readonly result: Result;
}

/** The key of a history with a single register. */
const ONLY_KEY = 'register';
const FUNCTIONS: readonly string[] = ['read', 'write', 'cas', 'txn'];
const OK: Result = { type: 'ok' };
const UNKNOWN: Result = { type: 'unknown' };

/**
 * Leaves out failed operations. Jepsen's `:fail` says only that nothing happened, while our failed cas also says that the
 * value differed.
 *
 * @throws HistoryFileError
 */
export function translateJepsen(operations: readonly JepsenOperation[]): Translated[] {
  const other = operations.find(({ f }) => !FUNCTIONS.includes(f));
  other?.invocation.fail(
    `the built-in model has :read, :write, :cas and :txn, but no :${other.f}: give a model with --model`,
  );
  const isIndependent = hasTuples(
    operations.filter(({ f, invocation }) => f !== 'txn' && !invocation.has('key')),
  );
  const isList = listKeys(operations.filter(({ f }) => f === 'txn'));
  return operations
    .filter(({ outcome }) => outcome !== 'fail')
    .map((from) => (from.f === 'txn' ? transactionOf(from, isList) : registerOf(from, isIndependent)));
}

/** Whether values are the `[key value]` tuples of jepsen.independent. They are printed like any other pair. */
function hasTuples(operations: readonly JepsenOperation[]): boolean {
  const showsKey = ({ f, invocation }: JepsenOperation): boolean => {
    const [first, second] = invocation.orNull('value').pair() ?? [];
    if (first === undefined || second === undefined) return false;
    return f === 'read'
      ? second.isNull
      : f === 'cas' && !first.isNull && !first.isList && second.pair() !== null;
  };
  if (operations.some(showsKey)) return true;
  const writes = operations.filter(({ f }) => f === 'write');
  const read = operations.find(({ f, completion }) => f === 'read' && completion?.orNull('value').pair());
  if (
    read !== undefined &&
    writes.length > 0 &&
    writes.every(({ invocation }) => invocation.orNull('value').pair())
  ) {
    read.invocation.fail(
      'pairs may be [key value] tuples or the values of one register: invoke reads with [key nil], or give each operation a :key',
    );
  }
  return false;
}

function registerOf(from: JepsenOperation, isIndependent: boolean): Translated {
  const { f, invocation, completion } = from;
  const ownKey = invocation.optional('key')?.stored();
  const split = (value: HistoryField): [key: string, value: HistoryField] => {
    if (ownKey !== undefined || !isIndependent) return [ownKey ?? ONLY_KEY, value];
    const [key, inner] = value.pair() ?? value.refuse('is no [key value] tuple, as the other values are');
    return [key.stored(), inner];
  };
  const [key, asked] = split(invocation.orNull('value'));
  const echo = f === 'read' ? completion?.get('value') : completion?.optional('value');
  const [answeredKey, answered] = echo === undefined || echo === null ? [key, asked] : split(echo);
  if (answeredKey !== key) echo?.refuse(`has another key than its invocation in ${invocation.where}`);
  if (f === 'read') {
    if (!asked.isNull && typeof asked.data() === 'object' && asked.stored() !== answered.storedOrNull())
      asked.refuse('may say what to read, which the built-in model cannot know: give a model with --model');
    return {
      from,
      op: { type: 'read', key },
      result: completion === null ? UNKNOWN : { type: 'ok', value: answered.storedOrNull() },
    };
  }
  if (!asked.isNull && !answered.isNull && asked.stored() !== answered.stored()) {
    answered.refuse(`differs from that of its invocation in ${invocation.where}`);
  }
  const noted = from.info?.optional('value') ?? null;
  if (asked.isNull && noted !== null && noted.stored() !== invocation.orNull('value').storedOrNull())
    noted.refuse(`may be the value that was written, but its invocation in ${invocation.where} has nil`);
  const value = asked.isNull ? answered : asked;
  return {
    from,
    op: f === 'write' ? writeOf(key, value) : casOf(key, value),
    result: completion === null ? UNKNOWN : OK,
  };
}

function writeOf(key: string, value: HistoryField): KeyOp {
  return value.isNull ? { type: 'delete', key } : { type: 'write', key, value: value.stored() };
}

function casOf(key: string, values: HistoryField): Op {
  const [old, value] = values.pair() ?? values.refuse('is no pair of the old and the new value');
  const expected = old.storedOrNull();
  if (!value.isNull) return { type: 'cas', key, expected, value: value.stored() };
  return { type: 'transaction', guards: [{ key, expected }], steps: [{ type: 'delete', key }] };
}

export interface MicroOperation {
  readonly type: 'read' | 'write' | 'append';
  readonly key: string;
  readonly value: HistoryField;
}

const MICRO_TYPES = { r: 'read', read: 'read', w: 'write', write: 'write', append: 'append' } as const;

/** With the answers, if the transaction completed. */
export function microOperationsOf({ invocation, completion }: JepsenOperation): MicroOperation[] {
  if (completion === null) return parseMicroOperations(invocation.get('value'), 'invocation');
  const answered = parseMicroOperations(completion.get('value'), 'completion');
  const invoked = invocation.optional('value');
  const asked = invoked === null ? answered : parseMicroOperations(invoked, 'invocation');
  const isAnswerTo = ({ type, key, value }: MicroOperation, at: number): boolean =>
    type === answered[at].type &&
    key === answered[at].key &&
    (type === 'read' || value.isNull || value.stored() === answered[at].value.storedOrNull());
  if (asked.length !== answered.length || !asked.every(isAnswerTo))
    completion.get('value').refuse(`has other micro-operations than its invocation in ${invocation.where}`);
  return answered;
}

function parseMicroOperations(list: HistoryField, event: 'invocation' | 'completion'): MicroOperation[] {
  return list.list((at) => {
    const parts = at.isList ? at.list((one) => one) : [];
    const [f, key, value = at] = parts;
    const type = f && MICRO_TYPES[f.oneOf(['r', 'w', 'append', 'read', 'write'] as const)];
    // Nothing uses the value of a read's invocation, and Elle lets it be left out.
    const isShortRead = parts.length === 2 && type === 'read' && event === 'invocation';
    if (parts.length !== 3 && !isShortRead) at.refuse('is no micro-operation [f key value]');
    return { type, key: key.stored(), value };
  });
}

/** In a history with appends, every key that is never written holds a list. */
function listKeys(transactions: readonly JepsenOperation[]): (key: string) => boolean {
  const steps = transactions.flatMap(microOperationsOf);
  const written = new Set(steps.filter(({ type }) => type === 'write').map(({ key }) => key));
  const appends = steps.filter(({ type }) => type === 'append');
  const mixed = appends.find(({ key }) => written.has(key));
  mixed?.value.fail(`is appended to the key ${mixed.key}, which is also written: give a model with --model`);
  return (key) => appends.length > 0 && !written.has(key);
}

function transactionOf(from: JepsenOperation, isList: (key: string) => boolean): Translated {
  const micro = microOperationsOf(from);
  const steps = micro.map(({ type, key, value }): KeyOp => {
    if (type === 'read') return { type, key };
    return type === 'write' ? writeOf(key, value) : { type, key, value: elementOf(value) };
  });
  const op: Op = { type: 'transaction', guards: [], steps };
  if (from.completion === null) return { from, op, result: UNKNOWN };
  const answers = micro.map(({ type, key, value }): Result => {
    if (type !== 'read') return OK;
    if (value.isNull || !isList(key)) return { type: 'ok', value: value.storedOrNull() };
    // An empty list is a key that nothing was appended to.
    return { type: 'ok', value: value.list(elementOf).join('') || null };
  });
  return { from, op, result: { type: 'ok', value: answers } };
}

function elementOf(at: HistoryField): string {
  const text = at.stored();
  return `[${/^[\w.-]+$/.test(text) ? text : JSON.stringify(text)}]`;
}
