/** The meaning of a command: its request to the state machine, without the bucket. */
import { utf8 } from '../../src/codec/bytes.ts';
import type {
  Condition,
  Expiry,
  Guard,
  Point as KvPoint,
  LongRead,
  PointWrite,
  Read,
  Write,
} from '../../src/kv/request.ts';
import { type Answer, refused } from './answer.ts';

type Unbound<Variant> = Variant extends { readonly bucket: string }
  ? Omit<Variant, 'bucket' | 'toBucket'>
  : Variant;

export type Point = Unbound<KvPoint>;

export type Asked =
  | Point
  | Unbound<LongRead>
  | { readonly type: 'drop-bucket'; readonly bucket?: string }
  | Extract<Write, { type: 'session-open' | 'session-close' }>
  | {
      readonly type: 'transaction';
      readonly guards: readonly Unbound<Guard>[];
      readonly success: readonly Point[];
      readonly failure: readonly Point[];
    };

/** A request, or an answer that the server gives without one (usually an error). */
export type Meaning = Asked | { readonly says: Answer };

export function says(answer: Answer): Meaning {
  return { says: answer };
}

type SetIf = Unbound<Extract<PointWrite, { type: 'set-if' }>>;

const SECOND = 1000;

/** The meaning of SET with options, and of its variants such as SETNX. */
export function setIf(
  key: string,
  value: string,
  options: readonly string[],
  answer?: SetIf['answer'],
): Meaning {
  let condition: Condition | null = null;
  let expiry: Expiry | null = null;
  let answers = answer ?? 'status';
  /** An option may be repeated. */
  let expiryName = '';
  const rest = [...options];
  for (let option = rest.shift(); option !== undefined; option = rest.shift()) {
    if (option === 'GET') answers = 'old';
    else if (option === 'REV') answers = 'revision';
    else if (['NX', 'XX', 'IFEQ', 'IFREV'].includes(option)) {
      if (condition !== null && (option.startsWith('IF') || condition.type !== conditionOf(option, '').type))
        return says(refused('takes one condition'));
      condition = conditionOf(option, option.startsWith('IF') ? (rest.shift() ?? '') : '');
    } else {
      const next = option === 'KEEPTTL' ? ({ type: 'keep' } as const) : expiryOf(option, rest.shift() ?? '');
      if (next === null) return says(refused('invalid expire time'));
      if (expiry !== null && option !== expiryName) return says(refused('takes one expiry'));
      expiry = next;
      expiryName = option;
    }
  }
  return {
    type: 'set-if',
    key: utf8(key),
    value: utf8(value),
    condition: condition ?? { type: 'always' },
    expiry: expiry ?? { type: 'never' },
    answer: answers,
  };
}

function conditionOf(option: string, argument: string): Condition {
  if (option === 'IFEQ') return { type: 'value', value: utf8(argument) };
  if (option === 'IFREV') return { type: 'revision', revision: Number(argument) };
  return { type: option === 'NX' ? 'absent' : 'present' };
}

/** Parses the argument of EX, PX, EXAT or PXAT. Returns null if it is invalid. */
export function expiryOf(
  option: string,
  amount: string,
  least = 1,
): Exclude<Expiry, { type: 'never' | 'keep' }> | null {
  const number = Number(amount);
  if (!Number.isInteger(number) || number < least) return null;
  const ms = option.startsWith('P') ? number : number * SECOND;
  return { type: option.endsWith('AT') ? 'at' : 'after', ms };
}

/** Parses one condition after the IF of a TXN. */
export function guardOf([kind, key, is, operand]: readonly string[]): Unbound<Guard> {
  const of = { key: utf8(key) };
  if (kind === 'EXISTS') return { type: 'revision', is: '!=', revision: 0, ...of };
  if (kind === 'ABSENT') return { type: 'revision', is: '=', revision: 0, ...of };
  if (kind === 'REV') return { type: 'revision', is: is as '<', revision: Number(operand), ...of };
  return { type: 'value', is: is as '=', value: utf8(operand), ...of };
}

export function isImmediateAnswer(meaning: object): meaning is { readonly says: Answer } {
  return 'says' in meaning;
}

const POINT_READS: ReadonlySet<string> = new Set<KvPoint['type']>([
  'get',
  'json-get',
  'exists',
  'get-many',
  'get-revision',
  'revisions',
  'length',
  'kind',
  'get-range',
  'describe',
  'expiry',
]);
const LONG_READS: ReadonlySet<string> = new Set<LongRead['type']>([
  'list-buckets',
  'count',
  'keys',
  'range',
  'feed',
  'random-key',
]);
const NOT_OF_KEYS: ReadonlySet<string> = new Set([
  ...LONG_READS,
  'drop-bucket',
  'transaction',
  'session-open',
  'session-close',
]);

/** Whether the command reads or writes named keys, so that TXN accepts it. */
export function isPoint(meaning: object): meaning is Point {
  return 'type' in meaning && !NOT_OF_KEYS.has(String(meaning.type));
}

export function isRead(request: Write | Read): request is Read {
  return POINT_READS.has(request.type) || LONG_READS.has(request.type);
}

/** Fills in the bucket wherever the request names none. */
export function bind(asked: Asked, bucket: string): Write | Read {
  if (asked.type === 'session-open' || asked.type === 'session-close' || asked.type === 'list-buckets')
    return asked;
  if (asked.type === 'copy') return { ...asked, bucket, toBucket: bucket };
  if (asked.type !== 'transaction') return { bucket, ...asked } as Write | Read;
  const inBucket = (items: readonly object[]): unknown[] => items.map((item) => bind(item as Asked, bucket));
  const { guards, success, failure } = asked;
  return {
    type: 'transaction',
    guards: inBucket(guards) as Guard[],
    success: inBucket(success) as KvPoint[],
    failure: inBucket(failure) as KvPoint[],
  };
}
