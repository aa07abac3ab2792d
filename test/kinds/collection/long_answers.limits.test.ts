/** Answers that are sent in pieces from one pinned state. */
import { afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { format } from '../../../sim/database/world/clients/dialect.ts';
import { setRareProbe } from '../../../src/base/rare.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { concatBytes, fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { ANSWER_LAPSE_MS } from '../../../src/replica/open_answers.ts';
import { keyIn, ShardRig } from '../../shards/rig.ts';

const MIB = 1024 * 1024;
const LARGE = { store: {}, log: {} };
const range = (count: number) => Array.from({ length: count }, (_none, at) => `${at}`);
const resp = (...commands: string[]) =>
  commands.map((command) => format(command.split(' '), 'resp')).join('');

function clientsOf(rig: ShardRig, id: number) {
  const clients = rig.machine(id).node?.internals.clients;
  if (clients === undefined) throw new Error(`node ${id} is down`);
  return clients;
}
const openAnswers = (rig: ShardRig) =>
  rig.machines.reduce((sum, { node }) => sum + (node?.internals.pieces.answers.size ?? 0), 0);

/** A client that sends its commands and QUIT. The test decides when it reads. */
class Reader {
  isClosed = false;
  readonly connection;
  readonly #rig: ShardRig;
  readonly #chunks: Uint8Array[] = [];

  constructor(rig: ShardRig, id: number, input: string) {
    const onEnd = () => {
      this.isClosed = true;
    };
    this.#rig = rig;
    this.connection = rig.dial(id, {
      onData: (bytes) => this.#chunks.push(bytes.slice()),
      onEnd,
      onClose: onEnd,
    });
    this.connection.write(utf8(input + resp('QUIT')));
    this.connection.pause();
    rig.run(300);
  }

  readAll(): string {
    this.connection.resume();
    for (let ms = 0; !this.isClosed && ms < 60_000; ms += 10) this.#rig.run(10);
    expect(this.isClosed).toBe(true);
    this.#rig.run(50);
    this.#rig.expectNoFailure();
    return fromUtf8(concatBytes(this.#chunks));
  }
}

/** Fills a list with elements of 64 KiB, and returns the reply to its LRANGE. */
function fillList(rig: ShardRig, key: string, count: number): string {
  const client = rig.client();
  const elements = range(count).map((at) => at.padEnd(64 * 1024, '.'));
  for (let at = 0; at < count; at += 25) client.ask(['RPUSH', key, ...elements.slice(at, at + 25)]);
  return format(elements, 'resp');
}

/** Keeps a failure's message short. */
function expectSame(actual: string, expected: string): void {
  expect([actual.length, actual.slice(-40), actual === expected]).toEqual([
    expected.length,
    expected.slice(-40),
    true,
  ]);
}

afterEach(() => {
  setTinySizes([]);
  setRareProbe(null);
});

describe.each([
  ['one group', []],
  ['shards, of which a node lacks some', ['SHARD SET REPLICAS 1', 'SHARD SPLIT INTO 3']],
])('tiny pieces, with %s,', (_name, operations) => {
  const some = range(12);
  const READS = [
    ...[
      'SMEMBERS set',
      'SMEMBERS none',
      'SMEMBERS list',
      'LRANGE list 2 -2',
      'LPOS list x COUNT 0',
      'LPOS list x',
    ],
    ...[
      'SUNION {s}1 {s}2 {s}none',
      'SINTER {s}1 {s}2',
      'SDIFF {s}1 {s}2',
      'SUNION {s}1 set',
      'HGETALL hash',
      'HKEYS hash',
      'HVALS hash',
      'HGETALL wide',
      'HMGET hash 3 none 1',
    ],
    ...['ZRANGE zset 0 -1 WITHSCORES', 'ZREVRANGEBYSCORE zset 9 2 LIMIT 1 5', 'ZRANGE zset 5 1'],
    ...['XRANGE stream - +', 'XREVRANGE stream + 3 COUNT 4', 'XRANGE stream 5 2', 'XPENDING stream g - + 9'],
    ...['KEYS *', 'KEYS k*1', 'MGET {a}1 {a}2 {a}3', `MGET ${some.map((at) => `k${at}`).join(' ')}`],
  ];
  let rig: ShardRig;

  beforeAll(() => {
    rig = new ShardRig(3);
    rig.operate(...operations);
    const pairs = (names: string[]) => names.map((at) => `${at} v${at}`).join(' ');
    rig.client().pipeline(
      `SADD set ${some.join(' ')}`,
      `SADD {s}1 ${range(400).join(' ')}`,
      `SADD {s}2 ${range(530).slice(390).join(' ')}`,
      `RPUSH list ${some.join(' x ')}`,
      `HSET hash ${pairs(some.toReversed())}`,
      `HSET wide ${pairs(range(130))}`,
      `ZADD zset ${pairs(some)}`,
      ...some.map((at) => `XADD stream ${at}-1 f ${at}`),
      'XGROUP CREATE stream g 0',
      'XREADGROUP GROUP g ann STREAMS stream >',
      `MSET {a}1 one {a}3 three ${range(150)
        .map((at) => `k${at} ${at}`)
        .join(' ')}`,
    );
  });

  it.each([
    ['RESP2', resp(...READS)],
    ['RESP3', resp('HELLO 3', ...READS)],
    ['text', `${READS.join('\n')}\n`],
    ['stale reads', resp('CONSISTENCY STALE', ...READS, 'READ STALE REV LRANGE list 0 -1')],
  ])('give the bytes of the whole answers in %s', (_dialect, input) => {
    // Idle times, the client's id and revisions differ from one run to the next.
    const ask = (id: number) => new Reader(rig, id, input).readAll().replace(/(ann\r\n:|id\r\n:)\d+/g, '$1');
    for (const id of [1, 2, 3]) {
      const whole = ask(id);
      let pieces = 0;
      setTinySizes(['answer-piece-bytes', 'listed-keys-step-records', 'merged-answer-bytes']);
      setRareProbe({
        sometimes: (name) => (pieces += Number(name === 'an answer is sent in pieces')),
        maybe: (name) => name === 'short-slice',
      });
      expect(ask(id)).toBe(whole);
      setTinySizes([]);
      setRareProbe(null);
      expect([pieces > 200, openAnswers(rig)]).toEqual([true, 0]);
    }
  });
});

it('sends an answer above the limit, which a transaction and a script still refuse', () => {
  const rig = new ShardRig(1, LARGE);
  const reply = fillList(rig, 'l', 400);
  expectSame(new Reader(rig, 1, resp('LRANGE l 0 -1')).readAll(), `${reply}+OK\r\n`);
  const script = ['EVAL', "return #redis.call('LRANGE', 'l', 0, -1)", '0'];
  const refused = expect.stringContaining('max answer bytes');
  expect(rig.client().pipeline('MULTI', 'LRANGE l 0 -1', 'EXEC', script).slice(2)).toEqual([
    refused,
    refused,
  ]);
});

describe('a client that does not read', () => {
  const [key, other] = [keyIn(0, 2), keyIn(1, 2)];
  const read = resp(`LRANGE ${key} 0 -1`);
  let rig: ShardRig;
  let reply: string;
  /** The node with the only replica of the list, and one without. */
  let holder: number;
  let stranger: number;

  beforeAll(() => {
    rig = new ShardRig(3, LARGE);
    rig.operate('SHARD SET REPLICAS 1', 'SHARD SPLIT INTO 2');
    reply = fillList(rig, key, 100);
    holder = rig.client().shards()[0].leader;
    stranger = (holder % 3) + 1;
  });

  it('costs little memory, and gets the state at the place of its read in the pipeline', () => {
    for (const id of [holder, stranger]) {
      const around = [
        `SET ${other} 1`,
        `LRANGE ${key} 0 -1`,
        `INCR ${other}`,
        `RPUSH ${key} late`,
        `RPOP ${key}`,
      ];
      const reader = new Reader(rig, id, resp(...around));
      expect(clientsOf(rig, id).memory.recount()).toBeLessThan(1.5 * MIB);
      const writer = rig.client();
      const before = writer.ask(`LINDEX ${key} 99`);
      writer.ask(`LSET ${key} 99 changed`);
      rig.run(20_000);
      expectSame(reader.readAll(), `+OK\r\n${reply}:2\r\n:101\r\n$4\r\nlate\r\n+OK\r\n`);
      writer.ask(['LSET', key, '99', before]);
      expect(openAnswers(rig)).toBe(0);
    }
  });

  it('costs little memory if it only reads, from both shards in turn', () => {
    const reader = new Reader(rig, stranger, (resp(`EXISTS ${other}`) + read).repeat(2));
    expect(clientsOf(rig, stranger).memory.recount()).toBeLessThan(1.5 * MIB);
    expectSame(reader.readAll(), `${`:1\r\n${reply}`.repeat(2)}+OK\r\n`);
  });

  it('can still send a long pipeline first', () => {
    const reader = new Reader(rig, holder, read + resp(`SET ${other} ${'v'.repeat(MIB)}`).repeat(4));
    expect(reader.connection.bufferedBytes).toBe(0);
    expectSame(reader.readAll(), reply + '+OK\r\n'.repeat(5));
  });

  it('gets its answer although the link to the holder breaks for a while', () => {
    const reader = new Reader(rig, stranger, read);
    rig.network.block(`node${holder}`, `node${stranger}`);
    reader.connection.resume();
    rig.run(4000);
    rig.network.healAll();
    expectSame(reader.readAll(), `${reply}+OK\r\n`);
    rig.run(3000);
  });

  it('frees the pinned state when it leaves or is killed', () => {
    const [leaving] = [holder, stranger].map((id) => new Reader(rig, id, resp('CLIENT SETNAME slow') + read));
    expect(openAnswers(rig)).toBe(2);
    // Bytes that are still on their way then meet a closed socket.
    leaving.connection.resume();
    rig.run(0);
    leaving.connection.destroy();
    const operator = rig.client(stranger);
    expect(
      operator.ask(`CLIENT KILL ID ${/^id=(\d+) .*name=slow/m.exec(operator.ask('CLIENT LIST'))?.[1]}`),
    ).toBe(1);
    rig.run(1500);
    expect(openAnswers(rig)).toBe(0);
  });

  it('is refused while the memory for clients is used up', () => {
    const isFull = vi.spyOn(clientsOf(rig, stranger).memory, 'isFull', 'get').mockReturnValue(true);
    expect(new Reader(rig, stranger, read).readAll()).toMatch(/^-OOM overloaded/);
    isFull.mockRestore();
    expect(openAnswers(rig)).toBe(0);
  });

  it.each([
    ['it has stalled for minutes', () => rig.run(ANSWER_LAPSE_MS + 2000)],
    ['the holder is lost', () => rig.crash(holder)],
  ])('is disconnected, with no other reply after a part of the list, once %s', (_why, happen) => {
    const reader = new Reader(rig, stranger, read + resp('PING'));
    happen();
    expect(openAnswers(rig)).toBe(0);
    const got = reader.readAll();
    expect([got.length < reply.length, reply.startsWith(got)]).toEqual([true, true]);
  });
});

it('goes on at a follower through a change of leader', () => {
  const rig = new ShardRig(3, LARGE);
  const reply = fillList(rig, 'l', 100);
  const leader = rig.leader();
  const reader = new Reader(rig, (leader % 3) + 1, resp('LRANGE l 0 -1'));
  expect(openAnswers(rig)).toBe(1);
  rig.crash(leader);
  rig.run(3000);
  expect(rig.client().ask('DEL l')).toBe(1);
  expectSame(reader.readAll(), `${reply}+OK\r\n`);
});

it('ends the longest stalled answers when they pin too many memtables', () => {
  const rig = new ShardRig(1, {
    store: { memtableBytes: 8 * MIB, immutableMemtablesMax: 1 },
    log: {},
    memoryBytes: 180 * MIB,
  });
  const reply = fillList(rig, 'l', 100);
  const readers = range(7).map(() => {
    fillList(rig, 'filler', 125);
    return new Reader(rig, 1, resp('LRANGE l 0 -1'));
  });
  rig.run(1500);
  expect(readers[0].readAll().length).toBeLessThan(reply.length);
  expectSame(readers[6].readAll(), `${reply}+OK\r\n`);
});
