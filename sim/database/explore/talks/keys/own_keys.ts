/** Commands whose values the model does not hold, because they are large or inexact. Each talk has a key of its own. */

import type { Entry } from '../../../../../src/log/entry.ts';
import { sealed, stringOf } from '../../../model/commands/payloads.ts';
import { EDGE_INTEGERS } from '../../../model/edges.ts';
import { ANY_ERROR } from '../../../model/execute.ts';
import { bigEndian, littleEndian } from '../../../model/rdb/packing.ts';
import { moduleIdOf } from '../../../model/rdb/values.ts';
import { type Matcher, Refusal, type Reply, textOf } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import { DATA } from '../../../world/lifecycle.ts';
import { hasSetting, VALUE_BYTES } from '../../run/settings.ts';
import { times } from '../helpers/lists.ts';
import { between, type Talk, type Topic, talk } from '../talk.ts';

/** The largest relative error of each type of float. */
const PRECISIONS: Readonly<Record<string, number>> = {
  BF16: 2 ** -7,
  FP16: 2 ** -10,
  FP32: 2 ** -23,
  FP64: 0,
};

/** The longest key, member and value. */
const LIMITS: Readonly<Record<string, number | undefined>> = {
  KEY: 64 * 1024,
  MEMBER: 1024 * 1024,
  VALUE: VALUE_BYTES,
};
/** A write with one of those words, and a read that shows it. */
const LIMITED = [
  ...['SET', 'APPEND', 'SETNX', 'GETSET', 'MSET'].map((verb) => `${verb} k VALUE; GET k`),
  ...[
    'HSET k f VALUE',
    'HSET k f v MEMBER v',
    'HSETNX k f VALUE',
    'HSETEX k EX 999 FIELDS 1 f VALUE',
    'HINCRBY k MEMBER 1',
  ].map((write) => `${write}; HGETALL k`),
  'RPUSH k a VALUE; LRANGE k 0 -1',
  'SADD k a MEMBER; SMEMBERS k',
  'ZADD k 1 a 2 MEMBER; ZRANGE k 0 -1',
  'ZINCRBY k 1 MEMBER; ZPOPMIN k',
  'GEOADD k 1 1 MEMBER; ZSCAN k 0',
  'SET KEY v; KEYS __*',
  'RPUSH KEY v; LMPOP 1 KEY LEFT',
];

export const OWN_KEYS: Topic = {
  name: 'own keys',
  isShared: true,
  slots: {
    number: ['0', '1', '2', '-3', '10', '0.1', '-2.5', '0.5', '1e-3', '300.7', '40', '65000'],
    offset: ['0', '7', '16383', '16384', '131071', '131072', '140000', '1000000'],
    count: ['3', '3', '20', '20', '130', '130', '1100'],
    segments: ['3', '12'],
    limited: LIMITED,
    integer: EDGE_INTEGERS,
    bytes: ['10', '3000', '70000'],
  },
  rows: [
    talk('JSON.NUMPOWBY base:number exponent:number', (first) => {
      const [t, [, base, exponent]] = [first.aside(), first.words];
      const power = Number(base) ** Number(exponent);
      t.expect('OK', ['JSON.SET', 'json', '$', base]);
      t.expect(Number.isFinite(power) ? near(power, 1e-13) : ANY_ERROR, [
        'JSON.NUMPOWBY',
        'json',
        '.',
        exponent,
      ]);
    }),
    talk('JSON.SET number... FPHA (BF16|FP16|FP32|FP64)', (first) => {
      const [t, numbers, type] = [
        first.aside(),
        first.args.all('number'),
        first.words[first.words.length - 1],
      ];
      t.expect('OK', ['JSON.SET', 'json', '$', `[[${numbers}],["\\u0041",0.1234567891]]`, 'FPHA', type]);
      t.compare(JSON.parse(`${t.ask(['JSON.GET', 'json'])}`), [
        numbers.map((text) => near(Number(text), PRECISIONS[type])),
        ['A', 0.1234567891],
      ]);
    }),
    talk('JSON.MSET number', (first) => {
      const [t, [, number]] = [first.aside(), first.words];
      t.expect('OK', ['JSON.SET', 'json', '$', '{"a":{"b":1},"c":[1]}']);
      // It finds all its places before it changes any.
      t.expect('OK', [
        'JSON.MSET',
        ...['$.a 7', '$.a.b 8', `$.d ${number}`, '$.d 9', '$.c[0] 2'].flatMap((part) => [
          'json',
          ...part.split(' '),
        ]),
      ]);
      t.compare(Object.values(JSON.parse(`${t.ask(['JSON.GET', 'json'])}`)), [7, [2], Number(number)]);
      t.expect(['0', ['json']], ['SCAN', '0', 'MATCH', 'j*n', 'COUNT', '1000', 'TYPE', 'ReJSON-RL']);
    }),
    talk('BITOP (AND|OR|XOR) one:offset... WITH other:offset...', combineBitmaps),
    talk('PFADD count', (first) => {
      const [t, count] = [first.aside(), 3 * first.args.number('count')];
      t.askAll([
        ['DEL', 'sketch', 'merged'],
        ['PFADD', 'sketch', ...times(count, (at) => `${at}`)],
        ['PFMERGE', 'merged', 'sketch'],
      ]);
      const bytes = `${t.ask(['GET', 'merged'])}`;
      t.expect(0, ['PFADD', 'merged', '0']);
      t.expect(near(count, 0.03), ['PFCOUNT', 'merged', 'sketch']);
      for (const broken of [bytes.slice(0, -1), `${bytes}\0`, bytes.slice(1)])
        t.compare(
          t.askAll([
            ['SET', 'merged', broken],
            ['PFCOUNT', 'merged', 'sketch'],
          ]),
          ['OK', ANY_ERROR],
        );
    }),
    talk('PIPELINE count bytes', (first) => {
      const [t, bytes] = [first.aside(), first.args.number('bytes')];
      const count = Math.min(first.args.number('count'), Math.ceil(400_000 / bytes));
      const values = times(count, (at) => `${at}`.padEnd(bytes, '_'));
      const pushes = values.map((value) => ['RPUSH', 'long', value]);
      t.compare(t.askAll([['DEL', 'long'], ...pushes, ['LRANGE', 'long', '0', '-1'], ['DEL', 'long']]), [
        between(0, 1),
        ...values.map((_value, at) => at + 1),
        values,
        1,
      ]);
    }),
    talk('LIMIT limited', meetLimit),
    talk('JSON.GET RESTORED integer', restoreNumber),
    // The numbers of the next collections need another byte.
    talk('AGE (126|254)', (t) =>
      t
        .aside()
        .expect(null, [
          'EVAL',
          `for i = 1, ${t.words[1]} do redis.call('VADD', KEYS[1], 'VALUES', 1, 1, 'e') redis.call('DEL', KEYS[1]) end`,
          '1',
          'aged',
        ]),
    ),
    talk('FILL segments', (t) => {
      for (let left = t.args.number('segments'); left > 0; left--)
        t.aside().expect('OK', ['SET', `fill${left}`.padEnd((left % 3) * 150, '_'), `${left}.`.repeat(800)]);
    }),
    talk('READ (GET|MGET|EXISTS|KEYS) REV', (first) => {
      const [t, verb] = [first.aside(), first.words[1]];
      const revision = t.ask(['SET', 'revised', 'v', 'REV']);
      const answer = { GET: 'v', MGET: ['v'], EXISTS: 1 }[verb] ?? ['revised'];
      const read = (least: Reply): Reply[] =>
        [t.ask(['READ', 'STALE', 'MINREV', `${least}`, 'REV', verb, 'revised'])].flat();
      const [seen, reply] = read(revision);
      // With shards, a position is no number.
      t.compare(
        [typeof seen === 'number' ? seen : revision, reply, read(seen)[1]],
        [between(Number(revision), 2 ** 53), answer, answer],
      );
    }),
    talk('DIVERGE [DELETION] [LEAD]', diverge, ['node']),
  ],
};

function near(value: number, share: number): Matcher {
  const error = Math.abs(value) * share + Number.MIN_VALUE;
  return between(value - error, value + error);
}

/** One byte too many must be refused, and exactly the limit must be stored. */
function meetLimit(first: Talk): void {
  const t = first.aside();
  const [write, read] = t.words[1].split('; ').map((command) => command.split(' '));
  // Its chunks would fill thousands of small tables, and all later writes would time out. Tiny chunks would take many seconds.
  const isSmall =
    hasSetting(t.state.setup, 'small-files') ||
    t.state.world.options.tinySizes.includes('bitmap-chunk-bytes');
  if (/^(APPEND|SETRANGE)$/.test(write[0]) && isSmall) return;
  const longest = '_'.repeat(Math.max(...write.map((word) => LIMITS[word] ?? 0)));
  const filled = (words: Words, long: string): Words => words.map((word) => (word in LIMITS ? long : word));
  const clear = filled(['DEL', write[1]], longest);
  const [, refusal, , shown] = t.askAll([
    clear,
    filled(write, `${longest}_`),
    filled(write, longest),
    filled(read, longest),
    clear,
  ]);
  t.compare([refusal, Number(String(shown).split(',').includes(longest))], [new Refusal('(max '), 1]);
}

/** Numbers at the edges of CBOR's widths, alone and in a typed array. */
function restoreNumber(first: Talk): void {
  const [t, value] = [first.aside(), BigInt(first.words[2])];
  const [major, argument] = value < 0 ? [0x20, -1n - value] : [0, value];
  const order = [8n, 16n, 32n, 64n].findIndex((bits) => argument >> bits === 0n);
  const document = `\x83${bigEndian(major + 24 + order, 1)}${bigEndian(argument, 2 ** order)}\xd8${value < 0 ? 'O' : 'G'}\x48${littleEndian(value, 8)}\xf9\xbe\0`;
  t.expect('OK', [
    'RESTORE',
    'json',
    '0',
    sealed(`\x07${moduleIdOf('ReJSON-RL', 4)}\x05${stringOf(document)}\0\x0c\0`),
    'REPLACE',
  ]);
  t.expect(`[${value},[${value}],-1.5]`, ['JSON.GET', 'json']);
}

function combineBitmaps(first: Talk): void {
  const t = first.aside();
  const [one, other] = ['one', 'other'].map((name) => t.args.all(name).map(Number));
  const all = [...new Set([...one, ...other])].sort((a, b) => a - b);
  const isInBoth = (bit: number): boolean => one.includes(bit) && other.includes(bit);
  const bits = all.filter((bit) => t.args.has('OR') || isInBoth(bit) === t.args.has('AND'));
  const bytes = Buffer.alloc((Math.max(...all) >> 3) + 1);
  for (const bit of bits) bytes[bit >> 3] |= 0x80 >> (bit & 7);
  t.askAll([
    ['DEL', 'one', 'other'],
    ...['one', 'other'].flatMap((key) => t.args.all(key).map((bit) => ['SETBIT', key, bit, '1'])),
  ]);
  t.expect(bytes.length, ['BITOP', t.words[1], 'bits', 'one', 'other']);
  t.compare(
    t.askAll([
      ['GET', 'bits'],
      ['BITCOUNT', 'bits'],
      ['BITPOS', 'bits', '1'],
    ]),
    [textOf(bytes), bits.length, bits[0] ?? -1],
  );
}

/** Enough for a follower to apply an entry, or to take over. */
const LEAD_MS = 100;

/** The client's node misreads one entry, and may then become the leader. The others must find that out, and the end of the run needs equal replicas. */
function diverge(first: Talk): void {
  const { world, setup, isDisturbed, isArmed } = first.state;
  const victim = world.machine(first.line.entrance.node);
  if (
    victim.node === null ||
    isDisturbed ||
    isArmed ||
    setup.nodes < 3 ||
    setup.splits !== undefined ||
    setup.spares ||
    hasSetting(setup, 'power-cuts') ||
    hasSetting(setup, 'repairs')
  )
    return;
  const { groupLog, store } = victim.node;
  const entries = groupLog.entries.bind(groupLog);
  const misread = (entry: Entry): Entry => {
    const at = Buffer.from(entry.payload).indexOf('misread');
    return at < 0 ? entry : { ...entry, payload: entry.payload.with(at, 0) };
  };
  if (victim.node.replica.isLeader) return;
  let isDetected = false;
  world.lifecycle.hooks.onLog = ({ id }, event) => {
    if (event === 'state-odd-one-out' && id !== victim.id)
      world.fail('divergence', `the healthy node ${id} blames itself`);
    isDetected ||= event === 'state-odd-one-out';
  };
  const t = first.as(`writer@${world.leader()}`);
  const isDeletion = first.args.has('DELETION');
  // The wrong deletion has the right answer.
  if (isDeletion) t.ask(['MSET', 'misread', 'v', '\0isread', 'v']);
  if (isDeletion) world.advance(LEAD_MS);
  groupLog.entries = (from, to, bytesMax) =>
    entries(from, to, bytesMax).map((entry) => (from === store.appliedIndex + 1 ? misread(entry) : entry));
  first.state.onFault('setup');
  t.ask(isDeletion ? ['DEL', 'misread'] : ['SET', 'misread', 'v']);
  if (first.args.has('LEAD')) {
    world.advance(LEAD_MS);
    world.operate(victim.id, `MEMBER TRANSFER ${victim.id}`);
    world.advance(LEAD_MS);
  }
  for (let left = 60; left > 0 && !isDetected; left--)
    t.ask(['INCR', 'written']) && first.state.runUntil(10, () => isDetected);
  groupLog.entries = entries;
  if (!isDetected) t.fail(`node ${victim.id} has misread an entry unnoticed`);
  // A node that loses its record of the divergence would notice it again only through a write of that key.
  const isRecorded = (): boolean => victim.disk.files().includes(`${DATA}/odd`);
  first.state.runUntil(LEAD_MS, () => isRecorded() || !victim.node?.replica.maintenance.repair.isDiverged);
  world.advance(world.options.surroundings.syncMsMax + 1);
}
