/** A script may touch any key of a split cluster, declared or not, and scan. */
import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { keyIn, type ShardClient, ShardRig } from './rig.ts';

const [A, B, C, D] = [0, 1, 2, 3].map((shard) => keyIn(shard, 4));
const MOVE = "return {redis.call('DECR', KEYS[1]), redis.call('INCR', ARGV[1])}";

function evalOf(source: string, keys: string[] = [], args: string[] = []): string[] {
  return ['EVAL', source, `${keys.length}`, ...keys, ...args];
}

/** With five nodes, the client's node lacks replicas of some shards. */
function start(nodes: number): { rig: ShardRig; client: ShardClient } {
  const rig = new ShardRig(nodes);
  rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 4');
  const id = rig.machines.find(({ id }) =>
    rig.shardsOf(id).map.all.some(({ hosted }) => hosted === null),
  )?.id;
  expect(id !== undefined).toBe(nodes > 3);
  return { rig, client: rig.client(id) };
}

describe.each([3, 5])('with %i nodes, a script across shards', (nodes) => {
  const { rig, client } = start(nodes);

  it('reads its own writes of declared and undeclared keys', () => {
    const source = `redis.call('MSET', KEYS[1], 'a', KEYS[2], 'b', '${C}', 'c') redis.call('RENAME', '${C}', '${D}')
      return redis.call('MGET', KEYS[1], KEYS[2], '${C}', '${D}')`;
    expect(client.ask(evalOf(source, [A, B]))).toEqual(['a', 'b', null, 'c']);
    expect(client.ask(`MGET ${A} ${B} ${C} ${D}`)).toEqual(['a', 'b', null, 'c']);
  });

  it.each([
    ['a watched key', [`WATCH ${B}`, 'MULTI']],
    ["another command's key", ['MULTI', `GET ${B}`]],
  ])('that declares no key keeps its place in a pipeline, even beside %s', (value, opening) => {
    client.pipeline(...opening, evalOf(`redis.call('SET', '${D}', ARGV[1])`, [], [value]));
    // In one packet, so that they share a batch.
    client.raw.send(utf8(`*1\r\n$4\r\nEXEC\r\n*2\r\n$3\r\nGET\r\n$${D.length}\r\n${D}\r\n`));
    expect([client.next(), client.next()][1]).toBe(value);
  });

  it('scans and empties a bucket', () => {
    const source =
      "local keys = redis.call('KEYS', '*') redis.call('FLUSHDB') return {keys, redis.call('DBSIZE')}";
    expect(client.ask(evalOf(source))).toEqual([[A, B, D].sort(), 0]);
    expect(client.pipeline('MULTI', `SET ${C} 1`, 'KEYS *', `DEL ${C}`, 'EXEC')[4]).toEqual(['OK', [C], 1]);
  });

  it('writes nothing if it fails, and nothing of a command that fails', () => {
    expect(client.ask(evalOf(`redis.call('MSET', '${A}', 1, '${B}', 1) error('no')`))).toMatch(/^-ERR .*no/);
    expect(client.ask('DBSIZE')).toBe(0);
    const source = `redis.call('RPUSH', KEYS[1], 'x') redis.call('SET', KEYS[2], 'text')
      local moved = pcall(redis.call, 'LMOVE', KEYS[1], KEYS[2], 'LEFT', 'LEFT')
      return {moved and 1 or 0, redis.call('LLEN', KEYS[1])}`;
    expect(client.ask(evalOf(source, [A, B]))).toEqual([0, 1]);
    expect(client.ask('FLUSHDB')).toBe('OK');
  });

  it('keeps its place among the commands of its connection', () => {
    const read = evalOf(`return redis.call('GET', '${D}')`);
    const replies = client.pipeline(`SET ${D} 1`, read, `SET ${D} 2`, evalOf(MOVE, [A], [D]), `GET ${A}`);
    expect(replies).toEqual(['OK', '1', 'OK', [-1, 3], '-1']);
    expect(client.ask('FLUSHDB')).toBe('OK');
  });

  it('runs only if its watched keys are unchanged', () => {
    const exec = () => client.pipeline('MULTI', evalOf(MOVE, [A], [D]), 'EXEC')[2];
    client.ask(`WATCH ${B}`);
    rig.client().ask(`SET ${B} 1`);
    expect(exec()).toBeNull();
    client.ask(`WATCH ${B} ${C}`);
    expect(exec()).toEqual([[-1, 1]]);
    expect(client.ask('FLUSHDB')).toBe('OK');
  });

  it('is atomic among those of other nodes, and shares its commit with those that wait', () => {
    const entries = () => rig.shardsOf(1).map.all[0].report?.lastIndex ?? 0;
    const clients = Array.from({ length: 30 }, (_none, at) => rig.client((at % 3) + 1));
    const before = entries();
    for (const one of clients) one.send(...Array(4).fill(evalOf(MOVE, [A, D], [D])));
    const replies = clients.flatMap((one) => [0, 1, 2, 3].map(() => one.next()));
    expect(replies.map(([down, up]) => down + up)).toEqual(Array(120).fill(0));
    expect(client.ask(`GET ${D}`)).toBe('120');
    rig.run(500);
    expect(entries() - before).toBeLessThan(replies.length);
  });

  it('finishes when it runs for longer than a lock usually lasts', () => {
    const source = `for i = 1, 2e6 do end return redis.call('INCR', KEYS[1]) + redis.call('INCR', KEYS[2])`;
    expect(client.ask(evalOf(source, [B, C]))).toBe(2);
    rig.expectNoFailure();
  });
});

it('INFO and the slow log name the scripts that have left their shard', () => {
  const { client } = start(3);
  client.ask('CONFIG SET slowlog-log-slower-than 0');
  client.ask(evalOf(MOVE, [A], [`{${A}}tagged`]));
  expect(client.fields('INFO').cross_shard_scripts).toBe('0');
  client.ask(evalOf(MOVE, [A], [B]));
  expect(client.ask('SLOWLOG GET 1')[0][3]).toEqual(['EVAL', A, '(across shards)']);
  expect(client.fields('INFO')).toMatchObject({
    cross_shard_scripts: '1',
    cross_shard_digests: `${createHash('sha1').update(MOVE).digest('hex')}=1`,
  });
});
