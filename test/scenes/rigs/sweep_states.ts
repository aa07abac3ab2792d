/** The states that sweeps start from, and the words at the edges of each family's slots. */

import type { Slots } from '../../../sim/database/model/command.ts';
import { STREAMS } from '../../../sim/database/model/commands/streams.ts';
import { EDGE_INTEGERS } from '../../../sim/database/model/edges.ts';
import { FAR_MS, HOUR_MS } from './mirror.ts';
import { series } from './tables.ts';

export interface State {
  readonly family: string;
  /** See `commandsOf`. The first key is drawn most often, and one with a colon never. All but the second get an expiry. */
  readonly build: () => string;
  /** These replace the family's slots. */
  readonly slots?: Slots;
  /** Words that a slot sometimes has instead. */
  readonly edges?: Readonly<Record<string, readonly string[] | undefined>>;
  /** It tries only the commands with such a syntax. */
  readonly only?: RegExp;
  /** Multiplies the number of trials. */
  readonly weight?: number;
  readonly members?: number;
  readonly hasLapsedFields?: true;
}

const oneOf =
  (...words: (string | number)[]): Slots[string] =>
  ({ random }) =>
    `${random.pick(words)}`;
const long = (start: string, length: number): string => start.padEnd(length, '_');

/** No two durations are close, so that GT and LT do not depend on the clock. */
export const TIME_SLOTS: Slots = {
  seconds: (draws) => `${Number(draws.word('ms')) / 1000}`,
  ms: (draws) => `${(draws.unique() + draws.random.pick([0, 1e6])) * HOUR_MS}`,
  farMs: (draws) => `${FAR_MS + draws.unique()}`,
  atSeconds: oneOf(1, FAR_MS / 1000, FAR_MS / 1000 + 1, 1e11),
  atMs: oneOf(1, FAR_MS, FAR_MS + 1, FAR_MS + 999, FAR_MS + 1000, 1e14),
};

const HUGE = ['2147483648', '4294967296', '4294967297', '9007199254740993'];
const INDEXES = ['0', '-1', ...HUGE, ...HUGE.map((word) => `-${word}`)];
const ODD = ['', '\0', 'm1\0', '\xff', '\xfe', 'M1', long('m', 124), long('m', 513), `${long('m', 512)}x`];
/** The last two have the same FNV-1a hash. */
const MEMBERS = [
  'm1',
  "''",
  'm10',
  '\xff',
  'm2',
  'm1\0',
  long('m', 513),
  '7',
  'm3',
  '\xc3\xa9',
  `${long('m', 512)}x`,
  'm4',
  'costarring',
  'liquid',
];
const SCORES = [
  '1',
  '0',
  '-1',
  '1',
  'inf',
  '-inf',
  '1.9999999999999998',
  '2',
  '-1.0000000000000002',
  '.5',
  '1E2',
  '4294967296.5',
  '1',
  '-2.',
];
const DECIMALS = [
  '0',
  '-0.0',
  '10',
  '100',
  '1e2',
  '1E+2',
  '.5',
  '5.',
  '-0.05',
  '1e-17',
  '123456789012345678901.5',
  '1e100',
];
const BOUNDS = ['(-inf', '(+inf', '+inf', '-inf', '(0', '-0', '(-0', '1e999', '(-1e999'];
const NAME_BOUNDS = ['[', '(', '[\xff', '(m1', '[m1', '[m', '[+', '(-'];
const COLLECTION = {
  slots: { anyMember: ({ random, membersMax }) => `m${random.below(membersMax + 3)}` },
  edges: {
    member: ODD,
    anyMember: ODD,
    element: ODD,
    content: [...ODD, ...DECIMALS],
    count: HUGE,
    countOrZero: HUGE,
    signedCount: HUGE,
    index: INDEXES,
    start: INDEXES,
    stop: INDEXES,
    rank: INDEXES.slice(1),
    integer: ['0', ...EDGE_INTEGERS],
    decimal: DECIMALS,
    min: BOUNDS,
    max: BOUNDS,
    minName: NAME_BOUNDS,
    maxName: NAME_BOUNDS,
    weight: ['-inf', '-0', '1e308', '-2.5'],
  },
} satisfies Partial<State>;

const hashes =
  (): string => `HSET ~a ${MEMBERS.map((field, at) => `${field} ${[at, "''", -1.5, long('v', 510 + (at >> 2))][at % 4]}`).join(' ')}
  HDEL ~a m10; HSET ~a m10 0; HSET ~b m1 9223372036854775806 m2 -9223372036854775807 m3 0; HSET ~c m1 1`;
const TIMED_HASH: State = {
  ...COLLECTION,
  family: 'timed-hash',
  build:
    () => `${hashes()}; HPEXPIREAT ~a ${FAR_MS} FIELDS 4 m1 '' m2 liquid; HPEXPIREAT ~a ${FAR_MS + 1000} FIELDS 3 m3 7 \xff
    HPEXPIREAT ~b ${FAR_MS + 1} FIELDS 2 m1 m3; HPEXPIREAT ~c ${FAR_MS} FIELDS 1 m1`,
};
const ZSET = { ...COLLECTION, family: 'zset', slots: { ...COLLECTION.slots, score: oneOf(...SCORES, '-0') } };

const SEQUENCE_MAX = 2n ** 64n - 1n;
const IDS = [
  '0-1',
  '1-0',
  '1-1',
  '1-255',
  '1-256',
  `1-${SEQUENCE_MAX}`,
  '2-0',
  '3-4294967296',
  '4-0',
  '5-0',
  '6-0',
  '2147483648-1',
  '9007199254740993-0',
  `${2n ** 63n}-5`,
];
const STREAM = {
  family: 'stream',
  slots: {
    ms: oneOf(0, 0, HOUR_MS, 3 * HOUR_MS),
    timeMs: ({ random, nowMs }) => `${random.pick([-1, 0, nowMs - 2 * HOUR_MS, nowMs + HOUR_MS])}`,
    // The clock decides what `*` means, unless the last id is ahead of it.
    newId: (draws) => {
      const id = STREAMS.slots.newId(draws);
      return id === '*' && !(draws.stored?.type === 'stream' && draws.stored.content.lastId >> 64n > FAR_MS)
        ? '900-*'
        : id;
    },
  },
  edges: {
    count: HUGE,
    limit: HUGE,
    length: HUGE,
    consumer: ['new', '\xff', long('c', 1024)],
    field: ODD,
    value: ODD,
    trimLimit: ['100', '199'],
  },
} satisfies Partial<State>;

const entries = (key: string, count: number): string =>
  series(count, (at) => `XADD ${key} ${at + 1} f ${at}`, ';');
const deliver = (key: string, consumer: string, count: number): string =>
  `XREADGROUP GROUP g ${consumer} COUNT ${count} STREAMS ${key} >`;

/** Around a town, the date line, both poles and the origin. */
const CENTRES = [
  [13, 52],
  [179.9, 0],
  [-179.9, 0],
  [13, 84.9],
  [-70, -84.9],
  [0, 0],
];

export const STATES: Readonly<Record<string, State>> = {
  string: {
    family: 'string',
    build: () =>
      `MSET ~a ohmytext\xff\0abcabcab ~b mynewtext\xffbcaabcb ~c '' ~d ${'abcdefghij'.repeat(7)} ~e ohmy; SETBIT ~d 700 1`,
    edges: {
      index: [...INDEXES, '69', '87', '88', '-88', '-89'],
      count: ['0', '-1'],
      text: ['', 'nx?', '\0'.repeat(20)],
    },
  },
  number: {
    family: 'number',
    build: () =>
      'MSET ~a 10 ~b 9223372036854775806 ~c -9223372036854775807 ~d 0.5 ~e 0 ~f -1.999999999999999995',
    edges: { integer: ['0', '1', '-1', ...EDGE_INTEGERS], decimal: DECIMALS },
    weight: 2,
  },
  bits: {
    family: 'bits',
    build:
      () => `MSET ~a ${'\xff'.repeat(14)}${'\0'.repeat(15)}\x10${'abc\xfe'.repeat(6)} ~b 0123456789\xff\x80\0abcd ~c '' ~d ${'\xff'.repeat(55)}\xfe ~e \xff\xff\xff
      SETBIT ~a 600 1; SETBIT ~d 447 1; SETBIT ~f 500 0`,
    edges: {
      position: INDEXES,
      operand: EDGE_INTEGERS,
      type: ['u7', 'i9', 'u31', 'i33', 'u53', 'u54', 'i63'],
    },
    weight: 2,
  },
  sketch: {
    family: 'sketch',
    build: () =>
      `PFADD ~a ${series(200, String)}; PFADD ~b ${series(20, (at) => '\xfe'.repeat(at + 1))}; PFADD ~c`,
    edges: { element: ODD },
  },
  hash: { ...COLLECTION, family: 'hash', build: hashes },
  'timed-hash': { ...TIMED_HASH, only: /FIELDS|HM?SET|HINCR|HDEL/ },
  'lapsed-hash': { ...TIMED_HASH, hasLapsedFields: true, weight: 0.3 },
  list: {
    ...COLLECTION,
    family: 'list',
    build: () =>
      `RPUSH ~a m1 m1 ${MEMBERS.join(' ')} m1 m2 m2 '' m1 m1; RPUSH ~b m1 m2 m1 m1 m2 m1; RPUSH ~c m1; RPUSH ~d '' '' ''`,
  },
  set: {
    ...COLLECTION,
    family: 'set',
    build: () =>
      `SADD ~a ${MEMBERS.join(' ')}; SADD ~b ${MEMBERS.slice(1, 9).join(' ')} m5; SADD ~c ''; SADD ~d 7 0 -1 -10 -9 10 9007199254740993 9007199254740992 -9223372036854775808; SADD ~e 7 '' m1 m5 liquid`,
    weight: 1.5,
  },
  zset: {
    ...ZSET,
    build:
      () => `ZADD ~a ${MEMBERS.map((member, at) => `${SCORES[at]} ${member}`).join(' ')}; ZADD ~b ${MEMBERS.slice(
        0,
        9,
      )
        .map((member) => `0 ${member}`)
        .join(' ')}
      ZADD ~c 3 m1; ZADD ~d -inf m2 0.1 m1 -3 '' 2 m5 inf m3; SADD ~e m1 m2 '' m6`,
  },
  geo: {
    ...COLLECTION,
    family: 'geo',
    build:
      () => `GEOADD ~a ${series(30, (at) => `${CENTRES[at % 6].map((degrees, axis) => degrees + (((at * (7 + 4 * axis)) % 31) - 15) / 170).join(' ')} m${at}`)}
      GEOADD ~b ${series(12, (at) => `${at * 31 - 170} ${((at * 67) % 160) - 80} m${at}`)} 180 85.05112878 '' -180 -84 \xff
      GEOADD ~c ${series(16, (at) => `${13 + ((at * 7) % 17) / 1e4} ${52 + ((at * at) % 37) / 2e4} m${at}`)}`,
    edges: {
      member: ['', '\xff'],
      count: HUGE,
      longitude: ['180', '-180', '0', '-70'],
      latitude: ['85.05112878', '-85.05112878', '-60'],
      length: ['0', '9.37', '90.37', '15000.37'],
    },
  },
  sort: {
    ...COLLECTION,
    family: 'sort',
    build:
      () => `RPUSH ~a 3 1 10 2 1 -1.5 1e1 '' inf 0 \t4 -inf 0e5; SADD ~b 1 2 3 10 02; ZADD ~c 3 1 2 2 2 10 0 3; RPUSH ~d ${MEMBERS.join(' ')}
      MSET ~w:1 5 ~w:2 -5 ~w:3 5 ~w:10 '' ~w: 2 ~w:1:x 9 ~w:2-> 8 ~w:3* 7 ~h:10 1 ~w:3-x 6 ~t:1 b ~t:2 ab ~t:3 a; SETBIT ~t:10 500 1
      HSET ~h:1 f 2 g->h 1; HSET ~h:2 f 1; HSETEX ~h:3 PXAT ${FAR_MS} FIELDS 1 f -1`,
    slots: {
      lookup: oneOf(
        '~w:*',
        '~w:*',
        '~t:*',
        '~w:*:x',
        '~w:*->',
        '~w:**',
        '~w:*-x',
        '~h:*',
        '~h:*->f',
        '~h:*->f',
        '~h:*->g->h',
        '*~',
        '#*',
      ),
    },
    weight: 0.6,
  },
  stream: {
    ...STREAM,
    build:
      () => `${IDS.map((id) => `XADD ~a ${id} f v`).join(';')}; XGROUP CREATE ~a g 0; XGROUP CREATE ~a gg 1-1 ENTRIESREAD 3
      ${deliver('~a', 'ann', 4)}; ${deliver('~a', 'bob', 3)}; ${deliver('~a', "''", 1)}; ${deliver('~a', 'ann', 2)}; XREADGROUP GROUP gg bob COUNT 2 STREAMS ~a >
      XCLAIM ~a g bob 0 1-0 4-0 ${IDS[12]} IDLE ${2 * HOUR_MS} RETRYCOUNT 200 FORCE; XCLAIM ~a g ann 0 1-255 ${IDS[11]} IDLE ${4 * HOUR_MS} FORCE
      XDEL ~a 1-1 1-256 4-0; XGROUP SETCONSUMER ~a g bob ${HOUR_MS} ${2 * HOUR_MS}; XGROUP SETCONSUMER ~a g an ${HOUR_MS} -1
      ${entries('~b', 7)}; XGROUP CREATE ~b g 0; XGROUP CREATE ~b f 0; ${deliver('~b', 'ann', 2)}; ${deliver('~b', 'bob', 2)}; XTRIM ~b MAXLEN 6
      ${entries('~c', 2)}; XGROUP CREATE ~c g 0; ${deliver('~c', 'ann', 1)}; XTRIM ~c MAXLEN 0`,
  },
};

const names = (count: number, step = 1): string => series(count, (at) => `m${at * step}`);
const pairs = (count: number): string => series(count, (at) => `m${at} ${at}`);

/** On both sides of the sizes at which nodes split, numbers need another byte, and answers are no longer sorted. */
export const LARGE_STATES: Readonly<Record<string, State>> = {
  hash: {
    ...TIMED_HASH,
    members: 140,
    build: () =>
      `HSET ~a ${pairs(140)}; HSET ~b ${pairs(131)}; HDEL ~b m0 m5 m9; HPEXPIREAT ~a ${FAR_MS} FIELDS 70 ${names(70, 2)}`,
  },
  list: {
    ...STATES.list,
    members: 300,
    build: () => `RPUSH ~a ${series(400, (at) => at % 3)}; LPUSH ~b ${names(257)}`,
  },
  set: {
    ...STATES.set,
    members: 300,
    weight: 1,
    build: () => `SADD ~a ${names(300, 2)}; SADD ~b ${names(512)}; SADD ~c ${names(128, 3)}`,
  },
  zset: {
    ...ZSET,
    members: 200,
    weight: 0.5,
    build: () =>
      `ZADD ~a ${series(200, (at) => `${(at % 9) - 4} m${at}`)}; ZADD ~b ${series(129, (at) => `0 m${2 * at}`)}`,
  },
};
