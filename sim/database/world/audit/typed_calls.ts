/** A driver's typed calls, each as the command that means the same (`docs/protocol.md`). */
import type {
  Answer,
  Body,
  GuardInit,
  Kind,
  OperationInit,
} from '../../../../src/client/driver/engine/requests.ts';
import { Comparison, type Result } from '../../../../src/wire/envelopedb_pb.ts';
import { vectorIn } from '../../model/commands/vector_search.ts';
import { bytesOf, type Reply, textOf, UNREPORTED } from '../../model/reply.ts';
import { commandsIn, isWords, type Request, type Txn } from '../../model/request.ts';
import { type Arguments, Syntax, type Words } from '../../model/syntax.ts';
import { parse, type Row, TABLE } from '../../model/table.ts';
import type { Sent } from '../drivers/sim_driver.ts';

export interface TypedCall<K extends Kind = Kind> extends Sent<K> {
  replyOf(answer: Answer<K>): Reply;
}

interface Step {
  readonly operation: OperationInit;
  replyOf(result: Result): Reply;
}

type OperationKind = NonNullable<OperationInit['kind']>;
type Operation = readonly [
  syntax: string,
  kindOf: (args: Arguments) => OperationKind,
  replyOf: (result: Result, args: Arguments) => Reply,
];

const flag = ({ ok }: Result): Reply => Number(ok);
const path = (args: Arguments): string => Buffer.from(args.one('path'), 'latin1').toString();
const OPERATIONS: readonly Operation[] = [
  [
    'GETREV key',
    () => ({ case: 'get', value: {} }),
    ({ ok, revision, value }) => (ok ? [Number(revision), textOf(value)] : null),
  ],
  [
    'SET key value:text [NX|XX|IFEQ current|IFREV revision] [PX ms] REV',
    put,
    ({ ok, revision }) => (ok ? Number(revision) : null),
  ],
  ['EXISTS anyKey', () => ({ case: 'exists', value: {} }), flag],
  ['DEL anyKey', () => ({ case: 'delete', value: {} }), flag],
  [
    'INCRBY key integer',
    (args) => ({ case: 'increment', value: { by: BigInt(args.one('integer')) } }),
    ({ number }) => number,
  ],
  ['PEXPIRE anyKey ms', (args) => ({ case: 'expire', value: { ttlMs: BigInt(args.one('ms')) } }), flag],
  ['PERSIST anyKey', () => ({ case: 'expire', value: { ttlMs: 0n } }), flag],
  ['PTTL anyKey', () => ({ case: 'timeToLive', value: {} }), ({ ok, number }) => (ok ? Number(number) : -2)],
  [
    'JGET key path',
    (args) => ({ case: 'jsonGet', value: { path: path(args) } }),
    ({ ok, value }) => (ok ? unquoted(value) : null),
  ],
  [
    'JSET key path json',
    (args) => ({ case: 'jsonSet', value: { path: path(args), json: bytesOf(args.one('json')) } }),
    ({ ok }) => (ok ? 'OK' : null),
  ],
  ['JDEL key path', (args) => ({ case: 'jsonDelete', value: { path: path(args) } }), flag],
  [
    'VADD key FP32 blob member',
    (args) => ({
      case: 'vectorAdd',
      value: { element: bytesOf(args.one('member')), vector: [...vectorIn(args)] },
    }),
    flag,
  ],
  [
    'VREM key element',
    (args) => ({ case: 'vectorRemove', value: { element: bytesOf(args.one('element')) } }),
    flag,
  ],
];
const GRAMMARS = OPERATIONS.map(([syntax]) => new Syntax(syntax));
const SEARCH = new Syntax(
  'VSIM key FP32 blob [COUNT count] WITHSCORES WITHATTRIBS [FILTER filter] [TRUTH] [EF effort]',
);
const COMPARISONS: Readonly<Record<string, Comparison>> = {
  '!=': Comparison.NOT_EQUAL,
  '<': Comparison.LESS,
  '>': Comparison.GREATER,
};

/** The rows from which the generator draws commands that have a typed call. */
export const TYPED_ROWS: readonly Row[] = [...GRAMMARS, SEARCH, new Syntax('MGET key...')].flatMap(
  (grammar) => {
    const [verb] = grammar.literals;
    const row = TABLE.find((one) => one.grammar.literals.has(verb));
    return row === undefined ? [] : Array<Row>(verb === 'SET' ? 4 : 1).fill({ ...row, grammar });
  },
);

/** Null if a command of the request has no typed call. */
export function typedCallOf({ database, action }: Request): TypedCall | null {
  const bucket = `db${database}`;
  if (isWords(action)) {
    if (action[0] === 'MGET')
      return typed<'getMany'>(
        { case: 'getMany', value: { bucket, keys: action.slice(1).map(bytesOf) } },
        ({ entries }) => entries.map(({ value }) => (value === undefined ? null : textOf(value))),
      );
    const search = SEARCH.parse(action);
    if (search !== null) return searchOf(bucket, search);
    // The oracle does not learn at what time a typed read is evaluated.
    const [step] = action[0] === 'PTTL' ? [] : stepOf(bucket, action);
    return step ? typed<'operation'>({ case: 'operation', value: step.operation }, step.replyOf) : null;
  }
  if (!('guards' in action)) return null;
  const [success, failure] = [action.success, action.failure].map((all) =>
    all.flatMap((words) => stepOf(bucket, words)),
  );
  const isTyped = success.length + failure.length === action.success.length + action.failure.length;
  return isTyped ? transactionOf(bucket, action, success, failure) : null;
}

/** A transaction whose commands are edits. Null unless the request is a transaction that only writes. */
export function editingCallOf({ database, action }: Request): TypedCall | null {
  if (!('guards' in action) || commandsIn(action).some((words) => parse(words).row.access !== 'write'))
    return null;
  const bucket = `db${database}`;
  const edit = (words: Words): Step => ({
    operation: {
      bucket,
      key: bytesOf(parse(words).keys[0]),
      kind: { case: 'edit', value: { words: words.map(bytesOf) } },
    },
    replyOf: () => UNREPORTED,
  });
  return transactionOf(bucket, action, action.success.map(edit), action.failure.map(edit));
}

function transactionOf(
  bucket: string,
  action: Txn,
  success: readonly Step[],
  failure: readonly Step[],
): TypedCall {
  const value = {
    guards: action.guards.map((guard) => guardOf(bucket, guard)),
    success: success.map(({ operation }) => operation),
    failure: failure.map(({ operation }) => operation),
  };
  return typed<'transaction'>({ case: 'transaction', value }, ({ succeeded, results }) => [
    Number(succeeded),
    results.map((result, at) => (succeeded ? success : failure)[at]?.replyOf(result)),
  ]);
}

function searchOf(bucket: string, args: Arguments): TypedCall {
  const value = {
    bucket,
    source: { case: 'key', value: bytesOf(args.one('key')) } as const,
    vector: [...vectorIn(args)],
    count: args.number('count', 0),
    filter: args.optional('filter') ?? '',
    effort: args.number('effort', 0),
    exact: args.has('TRUTH'),
  };
  return typed<'vectorSearch'>({ case: 'vectorSearch', value }, ({ hits }) =>
    hits.flatMap((hit) => [textOf(hit.name), `${hit.score}`, textOf(hit.value) || null]),
  );
}

function typed<K extends Kind>(body: Body<K>, replyOf: (answer: Answer<K>) => Reply): TypedCall {
  return { body, replyOf };
}

function stepOf(bucket: string, words: Words): Step[] {
  return OPERATIONS.flatMap(([, kindOf, replyOf], at) => {
    const args = GRAMMARS[at].parse(words);
    // To a driver, a time to live of 0 means none.
    if (args === null || args.number('ms', 1) <= 0) return [];
    const operation = { bucket, key: bytesOf(parse(words).keys[0]), kind: kindOf(args) };
    return { operation, replyOf: (result: Result) => replyOf(result, args) };
  });
}

function put(args: Arguments): OperationKind {
  const value = { value: bytesOf(args.one('value')), ttlMs: BigInt(args.number('ms', 0)) };
  if (args.has('IFEQ'))
    return {
      case: 'put',
      value: { ...value, condition: { case: 'ifValue', value: bytesOf(args.one('current')) } },
    };
  if (args.has('IFREV'))
    return {
      case: 'put',
      value: { ...value, condition: { case: 'ifRevision', value: BigInt(args.one('revision')) } },
    };
  if (!args.has('NX') && !args.has('XX')) return { case: 'put', value };
  return { case: 'put', value: { ...value, condition: { case: 'ifExists', value: args.has('XX') } } };
}

/** A missing key has revision 0. */
function guardOf(
  bucket: string,
  [what, key, is = what === 'EXISTS' ? '!=' : '=', operand = '0']: Words,
): GuardInit {
  const place = { bucket, key: bytesOf(key), comparison: COMPARISONS[is] ?? Comparison.UNSPECIFIED };
  if (what === 'VALUE') return { ...place, operand: { case: 'value', value: bytesOf(operand) } };
  return { ...place, operand: { case: 'revision', value: BigInt(operand) } };
}

/** JGET answers a string without its quotes. */
function unquoted(json: Uint8Array): string {
  const text = Buffer.from(json).toString();
  return textOf(text.startsWith('"') ? Buffer.from(JSON.parse(text)) : json);
}
