/** The keys that the shapes use, and the words that stand for their arguments. A collection has `size` members. */

import { createHash } from 'node:crypto';
import { encode } from '@msgpack/msgpack';
import { PROMOTION_REQUEST } from '../../src/wire/backup/promotion.ts';
import { memberOf, randomBelow } from '../types/commands.ts';
import type { Words } from './connection.ts';
import { PREPARED_HEADS, SKETCH_TEXTS } from './sketch_shapes.ts';

/** There are this many strings for each member of a collection. */
const KEYS_PER_MEMBER = 11;
const BITS_PER_MEMBER = 1000;
const SMALL = 10;
const AT_ONCE = 500;
const DIMENSIONS = 32;
const DAY_MS = 86_400_000;
const VALUE = 'v'.repeat(50);

const LIMITER = `local count = redis.call('INCR', KEYS[1])
if count == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end
return count`;
const READER = "return redis.call('GET', KEYS[1])";
const STATE_QUESTION = Buffer.from(encode(PROMOTION_REQUEST.encode({ type: 'state' })));
const digestOf = (source: string): string => createHash('sha1').update(source).digest('hex');

const TEXTS: Readonly<Record<string, string>> = {
  value: VALUE,
  parameter: '$point',
  limiter: LIMITER,
  limiterDigest: digestOf(LIMITER),
  reader: READER,
  readerDigest: digestOf(READER),
  stateQuestion: STATE_QUESTION.toString('latin1'),
  stateDigest: createHash('sha256').update(STATE_QUESTION).digest('hex'),
  ...SKETCH_TEXTS,
};

/** Each server is asked for these words before a shape. */
export const PREPARED: Readonly<Record<string, Words>> = {
  dump: ['DUMP', 'hash:small'],
  revision: ['SET', 'fed', 'v', 'REV'],
  ...PREPARED_HEADS,
};

/** What the words of a shape depend on. */
export interface Round {
  readonly size: number;
  readonly connection: number;
  /** Rises with each round of any connection. */
  readonly count: number;
  readonly prepared: Readonly<Record<string, string>>;
}

/** Puts values in place of the words that begin with `$`. */
export function fillIn(command: Words, round: Round): Words {
  return command.flatMap((word) =>
    word === '$vector' ? drawVector() : word.replace(/\$([a-zA-Z]+)/g, (_all, name) => textOf(name, round)),
  );
}

function textOf(name: string, { size, connection, count, prepared }: Round): string {
  switch (name) {
    case 'key':
      return keyOf(randomBelow(KEYS_PER_MEMBER * size));
    case 'member':
      return memberOf(randomBelow(size));
    case 'middle':
      return memberOf(size >> 1);
    case 'index':
      return `${randomBelow(size)}`;
    case 'bit':
      return `${randomBelow(BITS_PER_MEMBER * size)}`;
    case 'id':
      return `1-${1 + randomBelow(size)}`;
    case 'new':
      return `new:${count}`;
    case 'own':
      return `own:${connection}`;
    case 'later':
      return `${Math.floor((Date.now() + DAY_MS) / 1000)}`;
    case 'laterMs':
      return `${Date.now() + DAY_MS}`;
    case 'count':
      return `${count}`;
    default:
      return TEXTS[name] ?? prepared[name];
  }
}

/** The commands that make the keys. A server may lack some, as Redis lacks JSON without its module. */
export function* dataOf(size: number): Iterable<Words> {
  const members = (verb: string, key: string, wordsOf: (at: number) => Words, length = size) =>
    inParts([verb, key], length, wordsOf);
  const [plain, withValue] = [(at: number) => [memberOf(at)], (at: number) => [memberOf(at), VALUE]];
  const withScore = (at: number) => [`${at}`, memberOf(at)];
  const withPlace = (at: number) => [`${13 + Math.random()}`, `${52 + Math.random()}`, memberOf(at)];
  yield* inParts(['MSET'], KEYS_PER_MEMBER * size, (at) => [keyOf(at), VALUE]);
  for (const key of ['long', 'growing']) yield ['SET', key, VALUE.repeat(size)];
  for (const key of ['bitmap', 'bitmap:2']) yield ['SETBIT', key, `${BITS_PER_MEMBER * size}`, '1'];
  yield ['SET', 'timed', VALUE, 'EX', '100000'];
  for (const key of ['visitors', 'visitors:2', 'visitors:3']) yield* members('PFADD', key, plain);
  for (const key of ['hash', 'hash:timed']) yield* members('HSET', key, withValue);
  for (const key of ['list', 'queue']) yield* members('RPUSH', key, plain);
  for (const key of ['set', 'set:2', 'pool']) yield* members('SADD', key, plain);
  for (const key of ['zset', 'scores']) yield* members('ZADD', key, withScore);
  yield* members('ZADD', 'words', (at) => ['0', memberOf(at)]);
  for (const key of ['places', 'places:2']) yield* members('GEOADD', key, withPlace);
  yield* members('HSET', 'hash:small', withValue, SMALL);
  yield* members('SADD', 'set:small', plain, SMALL);
  yield* members('ZADD', 'zset:small', withScore, SMALL);
  yield* streamsOf(size);
  yield* documentsOf(size);
  yield* productsOf(size);
  for (let at = 0; at < size; at++) yield ['VADD', 'vectors', ...drawVector(), memberOf(at)];
  for (let at = 0; at < size; at++) yield ['FT.SUGADD', 'suggestions', memberOf(at), `${1 + (at % 100)}`];
  yield* scripts();
  yield ['ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '&*', '+@all'];
}

function* streamsOf(size: number): Iterable<Words> {
  for (let at = 1; at <= size; at++) yield ['XADD', 'stream', `1-${at}`, 'field', VALUE];
  for (const group of ['group', 'acking']) yield ['XGROUP', 'CREATE', 'stream', group, '0'];
  yield ['XREADGROUP', 'GROUP', 'group', 'claimer', 'STREAMS', 'stream', '>'];
  yield ['XGROUP', 'CREATE', 'work', 'workers', '0', 'MKSTREAM'];
}

function* documentsOf(size: number): Iterable<Words> {
  const items = Array.from({ length: size }, (_none, n) => ({ n, name: memberOf(n) }));
  const document = { name: 'a', count: 1, flag: true, tags: ['a', 'b'], items };
  yield ['JSON.SET', 'document', '$', JSON.stringify(document)];
  yield ['VINDEX', 'CREATE', 'index', 'ON', 'indexed', 'PATH', 'at', 'DIM', '4'];
  yield ['USE', 'indexed'];
  for (let at = 0; at < size; at++)
    yield ['JSON.SET', `point:${at}`, '$', JSON.stringify({ at: Array.from({ length: 4 }, Math.random) })];
  yield ['USE', 'default'];
}

function* productsOf(size: number): Iterable<Words> {
  const vector = 'at VECTOR HNSW 6 TYPE INT8 DIM 4 DISTANCE_METRIC L2';
  yield `FT.CREATE products PREFIX 1 product: SCHEMA name TEXT code TAG colour TAG price NUMERIC ${vector}`.split(
    ' ',
  );
  for (let at = 0; at < size; at++)
    yield `HSET product:${at} name word${at} code ${at} colour ${at % 8} at ${`${at}000`.slice(0, 4)}`.split(
      ' ',
    );
}

function* scripts(): Iterable<Words> {
  const counting = (name: string): string =>
    `redis.register_function('${name}', function(keys) return redis.call('INCR', keys[1]) end)`;
  const reading = `redis.register_function{function_name = 'reader', flags = {'no-writes'},
    callback = function(keys) return redis.call('GET', keys[1]) end}`;
  const hundred = Array.from({ length: 100 }, (_none, at) => counting(at === 50 ? 'one_of_100' : `f${at}`));
  for (const source of [LIMITER, READER]) yield ['SCRIPT', 'LOAD', source];
  for (const [name, lines] of Object.entries({ lone: [counting('lone')], reading: [reading], hundred }))
    yield ['FUNCTION', 'LOAD', 'REPLACE', [`#!lua name=${name}`, ...lines].join('\n')];
}

function* inParts(start: Words, length: number, wordsOf: (at: number) => Words): Iterable<Words> {
  for (let first = 0; first < length; first += AT_ONCE)
    yield [
      ...start,
      ...Array.from({ length: Math.min(AT_ONCE, length - first) }, (_none, at) => wordsOf(first + at)).flat(),
    ];
}

function keyOf(number: number): string {
  return `key:${number}`;
}

function drawVector(): Words {
  return ['VALUES', `${DIMENSIONS}`, ...Array.from({ length: DIMENSIONS }, () => Math.random().toFixed(3))];
}
