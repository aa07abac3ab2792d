/** Bitmaps that are stored in chunks: their limits and costs, and the commands that know only strings. */
import { afterEach, describe, expect, it } from 'vitest';
import { problemOfRecords } from '../../../sim/database/world/audit/records.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { isPoint, runPoint } from '../../../src/kv/operations/operation.ts';
import { Owner, rangeOf } from '../../../src/kv/records/key_space.ts';
import { finished, isWork } from '../../../src/kv/slices.ts';
import { keyIn, ShardRig } from '../../shards/rig.ts';
import { memoryKeys } from '../collection/memory_keys.ts';
import { loneMachine } from '../lone_machine.ts';

const MIB = 1024 * 1024;
const LAST_BIT = 2 ** 32 - 1;
const TOO_LONG = expect.stringMatching(/read it in parts with GETRANGE \(max value bytes\)$/);

afterEach(() => void setTinySizes([]));

const opened = () => loneMachine();

describe('a bitmap', () => {
  it('has up to 2^32 bits, whose zeros take no space', () => {
    const client = new ShardRig(1).client();
    expect(
      client.pipeline(
        `SETBIT a ${LAST_BIT} 1`,
        'SETBIT a 200000000 1',
        `BITFIELD a INCRBY u8 ${LAST_BIT - 7} 2`,
        `GETBIT a ${LAST_BIT}`,
        'STRLEN a',
        'TYPE a',
        'BITCOUNT a',
        'BITPOS a 1',
        'BITPOS a 1 25000001',
        'GETRANGE a -2 -1',
        `SETBIT b ${LAST_BIT} 1`,
        'BITOP XOR c a b',
        'BITCOUNT c -2 -1 BIT',
      ),
    ).toEqual([0, 0, [3], 1, 512 * MIB, 'string', 3, 200_000_000, LAST_BIT - 1, '\0\x03', 0, 512 * MIB, 1]);
    expect(client.ask('MEMORY USAGE a')).toBeLessThan(100);
    expect(client.ask(`SETBIT a ${LAST_BIT + 1} 1`)).toContain('out of range');
    for (const beyond of [`BITFIELD a SET u2 ${LAST_BIT} 1`, 'APPEND a x', `SETRANGE a ${512 * MIB} x`])
      expect(client.ask(beyond)).toContain('max bitmap bytes');
    expect(client.pipeline('BITOP NOT c a', 'BITCOUNT c')).toEqual([
      expect.stringContaining('max built collection bytes'),
      2,
    ]);
  });

  it('of 300 million dense bits is built and copied, but not by the requests of revision 20', () => {
    const { run } = opened();
    run('SETBIT one 299999999 1');
    expect(() => run('BITOP NOT all one', 20)).toThrow('max built collection bytes');
    run('BITOP NOT all one');
    expect(() => run('COPY all copy', 20)).toThrow('max transaction value bytes');
    run('COPY all copy');
    run('BITOP ONE all copy one');
    expect(run('BITCOUNT all')).toEqual({ type: 'count', count: 300_000_000 });
  });

  it('writes as little for a change at any size, and frees its chunks with its key', () => {
    const { store, run, writtenBy } = opened();
    for (const [key, bytes] of [
      ['small', 32 * 1024],
      ['large', 8 * MIB],
    ] as const) {
      run(`SETBIT ${key} ${8 * bytes - 1} 1`);
      run(`BITOP NOT ${key} ${key}`);
      run(`SETBIT ${key} ${key === 'large' ? LAST_BIT : 0} 1`);
      for (const change of [
        `SETBIT ${key} ${4 * bytes} 0`,
        `BITFIELD ${key} SET u8 99 0`,
        `SETRANGE ${key} 999 x`,
      ])
        expect(writtenBy(change), change).toSatisfy((written: number) => written > 2048 && written < 4500);
    }
    expect(run('BITCOUNT large')).toEqual({ type: 'count', count: 64 * MIB - 13 });
    run('DEL large');
    run('SET small x');
    expect(problemOfRecords(store)).toBeNull();
  });

  it('stays a plain string under old requests, which also work on chunks', () => {
    const { run, writtenBy } = opened();
    const earlier = 15;
    for (const beyond of [
      `SETBIT a ${128 * MIB} 1`,
      `BITFIELD a SET u1 ${128 * MIB} 1`,
      `SETRANGE a ${16 * MIB} x`,
    ])
      expect(() => run(beyond, earlier)).toThrow('max value bytes');
    expect(writtenBy('SETBIT a 800000 1', earlier)).toBeGreaterThan(100_000);
    expect(writtenBy('BITFIELD a SET u1 1 1', earlier)).toBeGreaterThan(100_000);
    run('PEXPIREAT a 9000');
    for (const [change, revision] of [
      ['SETBIT a 2 1'],
      ['SETBIT a 3 1', earlier],
      ['BITFIELD a SET u1 4 1', earlier],
    ] as const)
      expect(writtenBy(change, revision), change).toBeLessThan(100);
    expect([run('BITCOUNT a'), run('PEXPIRETIME a')]).toMatchObject([{ count: 5 }, { count: 9000 }]);
  });

  it('does not disturb WATCH unless it changes', () => {
    const client = new ShardRig(1).client();
    const watched = (...commands: string[]) =>
      client.pipeline('WATCH a', ...commands, 'MULTI', 'PING', 'EXEC').at(-1);
    client.ask('SETRANGE a 100000 x');
    const idle = ['SETBIT a 7 0', 'BITFIELD a SET u8 0 0', 'SETBIT a 800001 1'];
    expect([watched(...idle), watched('SETBIT a 9 1'), watched(...idle)]).toEqual([['PONG'], null, ['PONG']]);
  });
});

describe('a string in chunks', () => {
  it('is a string to the commands that read whole values', () => {
    setTinySizes(['plain-bitmap-bytes', 'bitmap-chunk-bytes']);
    const client = new ShardRig(1).client();
    const text = `{"v":[1,0],"pad":"${'x'.repeat(50)}"}`;
    const [position] = client.ask('FEED $');
    // The bit turns the 0 into a 1.
    client.pipeline(['SET', 'k1', text], 'SETBIT k1 71 1', 'RPUSH list 1');
    const changed = text.replace('0', '1');
    expect(client.ask('MEMORY USAGE k1')).toBeGreaterThan(changed.length + 10);
    expect(client.pipeline('GET k1', 'MGET k1', 'LCS k1 k1', 'SORT list GET k*', 'RANGE k l')).toEqual([
      changed,
      [changed],
      changed,
      [changed],
      [null, ['k1', changed]],
    ]);
    expect(client.ask(`FEED ${position}`)[1][0].slice(2)).toEqual(['k1', changed]);
    expect(client.ask('JGET k1 v')).toBe('[1,1]');
    client.pipeline('VINDEX CREATE i ON default PREFIX k PATH v DIM 2 METRIC l2', 'SET k2 {"v":[1,0]}');
    expect(client.ask('VSEARCH i K 1 VECTOR 1 1').flat()).toContain(changed);
    const guarded = (value: string) => client.ask(`TXN IF VALUE k1 = ${value} THEN 2 STRLEN k1`)[0];
    expect([guarded(changed), guarded(text)]).toEqual([1, 0]);
    expect(client.pipeline(`SET k1 y IFEQ ${text}`, `SET k1 y IFEQ ${changed}`)).toEqual([null, 'OK']);
  });

  it('is no obstacle to a new vector index while it is flushed but not swept', () => {
    const rig = new ShardRig(1);
    const client = rig.client();
    const bits = Array.from({ length: 300 }, (_, at) => [0, MIB].map((bit) => `SETBIT k${at} ${bit} 1`));
    client.pipeline(...bits.flat());
    client.pipeline(...bits.map((_, at) => ['SETRANGE', `k${at}`, '1', 'x'.repeat(9000)]));
    const search = 'VSEARCH i K 2 VECTOR 1 1';
    const found = [['a', expect.anything(), '{"v":[1,0]}']];
    const replies = client.pipeline(
      'FLUSHDB',
      'SET a {"v":[1,0]}',
      'VINDEX CREATE i ON default PATH v DIM 2 METRIC l2',
      search,
    );
    rig.run(3000);
    rig.expectNoFailure();
    expect(client.pipeline('SET b 1', search)).toEqual(['OK', found]);
    expect(replies).toEqual(['OK', 'OK', 'OK', found]);
  });

  it('is refused by those that cannot answer in pieces if it is longer than a value, but stops no scan or feed', () => {
    const client = new ShardRig(1).client();
    const [position] = client.ask('FEED $');
    client.pipeline(`SETBIT k1 ${128 * MIB} 1`, 'RPUSH list 1');
    const reads = ['GETREV k1', 'SET k1 y IFEQ x GET', 'SORT list GET k*'];
    expect(client.pipeline(...reads)).toEqual(reads.map(() => TOO_LONG));
    expect(client.ask('RANGE k l')).toEqual([null, ['k1', null]]);
    expect(client.ask(`FEED ${position}`)[1][0].slice(2)).toEqual(['k1', null]);
    expect(client.ask('TXN IF VALUE k1 = x THEN 2 DEL k1')[0]).toBe(0);
    expect(client.pipeline(`SETRANGE k1 ${20 * MIB} x`, `SETRANGE plain ${20 * MIB} x`)).toEqual([
      20 * MIB + 1,
      20 * MIB + 1,
    ]);
  });

  it('appears in a page of RANGE as it was when the page began', () => {
    setTinySizes(['plain-bitmap-bytes', 'bitmap-chunk-bytes', 'tree-inline-value-bytes']);
    const { machine, requestOf, run } = opened();
    const text = 'x'.repeat(60);
    for (const line of ['SET a 1', `SET b ${text}`, 'SETBIT b 7 1']) run(line);
    const range = requestOf('RANGE - +');
    const page = machine.walk(range.type === 'range' ? range : expect.fail('RANGE is a scan'));
    run('SETBIT b 15 1');
    const items = ['a', '1', 'b', `y${text.slice(1)}`].map((word) => ({ value: utf8(word) }));
    expect(page.step(1000)).toMatchObject({ items: [{ value: null }, { items }] });
  });

  it.each(['GET k', 'MGET k'])('is read by %s in steps', (line) => {
    const { keys } = memoryKeys();
    const { requestOf } = opened();
    const start = (command: string) => {
      const request = requestOf(command);
      return isPoint(request) ? runPoint(keys, request) : expect.fail(command);
    };
    for (const command of ['SETBIT k 800000 1', 'BITOP NOT k k']) finished(start(command));
    const started = start(line);
    // The first few steps run at once.
    expect(isWork(started) && [...started].length).toBeGreaterThan(100_000 / 2048 - 5);
  });

  it('stays sparse on its way to another shard', () => {
    const rig = new ShardRig(1);
    rig.operate('SHARD SPLIT INTO 2');
    const [client, a, b] = [rig.client(), keyIn(0, 2), keyIn(1, 2)];
    client.pipeline(`SETBIT ${a} 800000 1`, `PEXPIREAT ${a} 9000000000000`);
    expect(client.pipeline(`RENAME ${a} ${b}`, `COPY ${b} ${a}`)).toEqual(['OK', 1]);
    for (const key of [a, b]) {
      expect(client.pipeline(`BITPOS ${key} 1`, `PEXPIRETIME ${key}`)).toEqual([800_000, 9_000_000_000_000]);
      expect(client.ask(`MEMORY USAGE ${key}`)).toBeLessThan(100);
    }
    const plain = 'x'.repeat(20_000);
    expect(client.pipeline(`SET ${a} ${plain}`, `RENAME ${a} ${b}`, `GET ${b}`)).toEqual(['OK', 'OK', plain]);
  });

  it('goes to another shard or bucket, and survives a split', () => {
    const rig = new ShardRig(3);
    const [a, b, c] = [keyIn(0, 2), keyIn(1, 2), keyIn(0, 2, 'c')];
    const client = rig.client();
    client.pipeline(`SETBIT ${b} 800000 1`, `BITOP NOT ${b} ${b}`, `SETBIT ${b} ${LAST_BIT} 1`);
    client.ask(`PEXPIREAT ${b} 9000000000000`);
    rig.operate('SHARD SPLIT INTO 2');
    expect(
      client.pipeline(`RENAME ${b} ${a}`, `COPY ${a} ${b}`, `SETBIT ${b} 0 0`, `BITOP XOR ${c} ${a} ${b}`),
    ).toEqual(['OK', 1, 1, 512 * MIB]);
    expect(
      client.pipeline(`BITCOUNT ${c}`, `MOVE ${b} 1`, 'SELECT 1', `BITCOUNT ${b}`, `PEXPIRETIME ${b}`),
    ).toEqual([1, 1, 'OK', 800_007, 9_000_000_000_000]);
  });
});

describe('bitmaps that are too long for one entry', () => {
  const [A, B, C, D] = [keyIn(0, 3), keyIn(1, 3), keyIn(2, 3), keyIn(1, 3, 'd')];
  const FAR = 9_000_000_000_000;

  function sharded(nodes = 1) {
    const rig = new ShardRig(nodes);
    rig.operate('SHARD SPLIT INTO 3');
    return rig;
  }

  /** The records of intents and their pieces. */
  function leftovers(rig: ShardRig): number {
    return rig.shardsOf(1).map.all.filter(({ hosted }) => {
      const records = hosted?.store.iterator(rangeOf(Owner.IntentWrites));
      const hasAny = records?.next();
      records?.close();
      return hasAny;
    }).length;
  }

  it('are combined across shards as in one, also in a transaction, a pipeline and a script', () => {
    setTinySizes(['plain-bitmap-bytes', 'bitmap-chunk-bytes', 'unstaged-bitmap-bytes', 'staged-step-chunks']);
    const [rig, random] = [sharded(), new SimRandom('bitmaps')];
    const text = (length: number) =>
      Array.from({ length }, () => (33 + random.below(90)).toString(36)).join('');
    const [plain, missing] = [keyIn(2, 3, 'plain'), keyIn(0, 3, 'missing')];
    const commands: (string | string[])[] = [
      ...[A, B, C, D].flatMap((key, at) => [
        `SETBIT ${key} ${9000 + 801 * at} 1`,
        `SETRANGE ${key} ${20 * at} ${text(70)}`,
      ]),
      `SET ${plain} ${text(60)}`,
    ];
    const dump = (key: string) => ['EVAL', "return redis.sha1hex(redis.call('GET', KEYS[1]))", '1', key];
    for (const operator of ['AND', 'OR', 'XOR', 'DIFF', 'DIFF1', 'ANDOR', 'ONE'])
      for (const sources of [`${B} ${A} ${plain} ${C} ${D}`, `${plain} ${missing} ${D} ${D}`])
        commands.push(`BITOP ${operator} out ${sources}`, dump('out'));
    commands.push(`BITOP NOT ${A} ${C}`, dump(A), `BITOP XOR ${A} ${A} ${B}`, dump(A));
    commands.push('MULTI', `SETBIT ${B} 20000 1`, `BITOP OR ${A} ${B} ${C}`, `BITOP XOR ${A} ${A} ${D}`);
    commands.push(`PEXPIREAT ${A} ${FAR}`, `BITCOUNT ${A}`, 'EXEC', dump(A), `PEXPIRETIME ${A}`);
    commands.push(['EVAL', "return redis.call('BITOP', 'OR', KEYS[1], KEYS[2])", '2', A, C], dump(A));
    commands.push(`RPUSH ${missing} 1`, `BITOP OR ${C} ${B} ${missing}`, dump(C));
    const [alone, client] = [new ShardRig(1).client(), rig.client()];
    expect(commands.map((command) => client.ask(command))).toEqual(alone.pipeline(...commands));
    const again = commands.filter((command) => String(command).startsWith('BITOP')).slice(0, 3);
    expect(client.pipeline(...again, dump('out'))).toEqual(alone.pipeline(...again, dump('out')));
    rig.run(100);
    expect(leftovers(rig)).toBe(0);
  });

  it('go to another shard with more dense bytes than a value, beside other commands', () => {
    const rig = sharded();
    const client = rig.client();
    client.pipeline(`SETBIT ${A} 139999999 1`, `BITOP NOT ${A} ${A}`, `PEXPIREAT ${A} ${FAR}`);
    expect(
      client.pipeline(
        `MSET ${B} 1 ${C} 1`,
        `RENAME ${A} ${B}`,
        `PEXPIRETIME ${B}`,
        `BITCOUNT ${B}`,
        `EXISTS ${A}`,
      ),
    ).toEqual(['OK', 'OK', FAR, 139_999_999, 0]);
    const script = ['EVAL', "return redis.call('BITOP', 'OR', KEYS[1], KEYS[2])", '2', C, B];
    expect(client.ask(script)).toContain('max moved bytes');
  });

  it('leave no piece and no half result if their coordinator dies', () => {
    setTinySizes(['plain-bitmap-bytes', 'bitmap-chunk-bytes', 'unstaged-bitmap-bytes', 'staged-step-chunks']);
    const rig = sharded(3);
    const client = rig.client(2);
    client.pipeline(`SETBIT ${B} 9000 1`, `BITOP NOT ${B} ${B}`, `SET ${A} old`);
    client.send(`BITOP OR ${A} ${B}`);
    const stagedSteps = () =>
      [...(rig.shardsOf(1).map.all[0].state?.intents.values() ?? [])][0]?.stagedSteps ?? 0;
    while (stagedSteps() < 3) rig.run(1);
    for (const node of [2, 1]) rig.crash(node);
    for (const node of [2, 1]) rig.boot(node);
    rig.run(5000);
    expect([rig.client(3).ask(`GET ${A}`), leftovers(rig)]).toEqual(['old', 0]);
  });
});
