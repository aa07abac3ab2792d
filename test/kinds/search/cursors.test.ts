import { beforeEach, describe, expect, it } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { type ShardClient, ShardRig } from '../../shards/rig.ts';

const OLDEST_50 = 'FT.AGGREGATE i * LOAD 1 @__key SORTBY 1 @n MAX 50 WITHCURSOR COUNT 10';
const keysUpTo = (count: number, from = 0) =>
  Array.from({ length: count - from }, (_none, n) => `k${from + n}`);

function fill(client: ShardClient, count: number, padding = ''): void {
  client.pipeline(
    'FLUSHALL',
    'FT.CREATE i SCHEMA n NUMERIC g TAG',
    ...keysUpTo(count).map((key, n) => `HSET ${key} n ${n} g g${n % 30} p x${padding}`),
  );
}

const CHANGED = expect.stringMatching(/they have changed since its first page/);

/** The first value of each row, and then the error, if any. `between` gets those of a page, and returns the client that reads the next. */
function readAll(client: ShardClient, command: string, between = (_keys: string[]) => client): string[] {
  const all: string[] = [];
  for (let reply = client.ask(command); all.length < 1000;) {
    if (typeof reply === 'string') return [...all, reply];
    const [[, ...rows], cursor] = reply;
    const keys = rows.map((row: string[]) => row[1]);
    all.push(...keys);
    if (cursor === 0) break;
    reply = between(keys).ask(`FT.CURSOR READ i ${cursor}`);
  }
  return all;
}

const heldBy = (client: ShardClient) => Number(client.fields('INFO memory').cursor_rows_bytes);

describe('a cursor', () => {
  const rig = new ShardRig(3);
  const clients = [1, 2, 3].map((id) => rig.client(id));
  const [client] = clients;
  let turn = 0;
  const writing =
    (commandsOf: (key: string) => string[], pauseMs = 0) =>
    (keys: string[]) => {
      for (const at of [0, 1]) client.pipeline(...keys.flatMap((key) => commandsOf(key)[at] ?? []));
      rig.run(pauseMs);
      return clients[turn++ % 3];
    };
  const deleting = (key: string) => [`DEL ${key}`];
  const renewing = (key: string) => [`HSET ${key} n 20.5`];
  const recreating = (key: string) => [`DEL ${key}`, `HSET ${key} n 45.5`];
  rig.operate('SHARD SPLIT 0');
  beforeEach(() => fill(client, 70));

  it.each([deleting, renewing, recreating])(
    'sends each row once, at any node, while its reader is %o',
    (writes) => expect(readAll(client, OLDEST_50, writing(writes))).toEqual(keysUpTo(50)),
  );

  it.each([deleting, recreating])(
    'keeps its limit without its held rows, while its reader is %o',
    (writes) => {
      expect(readAll(client, `${OLDEST_50} MAXIDLE 1`, writing(writes, 5))).toEqual(keysUpTo(50));
    },
  );

  it.each([
    ['a row that it has sent moves ahead', 'HSET k3 n 20.5'],
    ['a row that it has not sent moves back', 'HSET k30 n 0.5'],
    ['a row that it has not sent is deleted', 'DEL k30'],
  ])('fails without its held rows if %s', (_what, write) => {
    const moving = writing(() => [write], 5);
    expect(readAll(client, `${OLDEST_50} MAXIDLE 1`, moving)).toEqual([...keysUpTo(10), CHANGED]);
  });

  it('goes on when it loses its rows after some pages', () => {
    const losing = (keys: string[]) => writing(deleting, keys[0] === 'k20' ? 1000 : 0)(keys);
    expect(readAll(client, `${OLDEST_50} MAXIDLE 900`, losing)).toEqual(keysUpTo(50));
  });

  it('skips its offset once, and counts the rows that a later filter drops', () => {
    const command = `${OLDEST_50} MAXIDLE 1 LIMIT 5 40 FILTER @n%2`;
    expect(readAll(client, command, writing(deleting, 5))).toEqual(
      keysUpTo(45, 5).filter((_key, at) => at % 2 === 0),
    );
  });

  it('that does not sort ends although its reader writes the documents anew', () => {
    const keys = readAll(client, 'FT.AGGREGATE i * LOAD 1 @__key WITHCURSOR COUNT 25', writing(recreating));
    expect(keys.sort()).toEqual(keysUpTo(70).sort());
  });

  it('that does not sort sends each document once although all are changed meanwhile', () => {
    let round = 0;
    const changingAll = () => {
      client.pipeline(...keysUpTo(70).map((key) => `HSET ${key} g other${round}`));
      return clients[round++ % 3];
    };
    const keys = readAll(client, 'FT.AGGREGATE i * LOAD 1 @__key WITHCURSOR COUNT 25', changingAll);
    expect(keys.sort()).toEqual(keysUpTo(70).sort());
  });

  it('fetches the later blocks of a long answer from the node that has them', () => {
    fill(client, 50, 'x'.repeat(30_000));
    expect(readAll(client, `${OLDEST_50} LOAD 1 p`, writing(renewing))).toEqual(keysUpTo(50));
  });

  it.each<[string, (cursor: number) => unknown]>([
    ['at its end', (cursor) => client.ask(`FT.CURSOR READ i ${cursor} COUNT 99`)],
    ['when it is deleted', (cursor) => clients[1].ask(`FT.CURSOR DEL i ${cursor}`)],
    ['when it is idle', () => rig.run(1000)],
  ])('frees its rows at all nodes %s', (_when, end) => {
    const [, cursor] = client.ask('FT.AGGREGATE i * GROUPBY 1 @g WITHCURSOR COUNT 7 MAXIDLE 900');
    rig.run(50);
    expect(Math.min(...clients.map(heldBy))).toBeGreaterThan(0);
    end(cursor);
    rig.run(300);
    expect(clients.map(heldBy)).toEqual([0, 0, 0]);
  });

  it('gives up its rows when memory is short, and still goes on', () => {
    const memory = rig.machine(1).node?.internals.clients.memory;
    if (memory === undefined) throw new Error('node 1 is down');
    const pressing = () => {
      memory.isPressed = true;
      rig.run(300);
      memory.isPressed = false;
      expect(heldBy(client)).toBe(0);
      return client;
    };
    expect(readAll(client, OLDEST_50, pressing)).toEqual(keysUpTo(50));
  });

  it('gives a revision with each page to a reader that asks for one', () => {
    const [, cursor] = client.ask(OLDEST_50);
    const [, [[, ...rows]]] = client.ask(`READ STALE REV FT.CURSOR READ i ${cursor}`);
    expect(rows.map((row: string[]) => row[1])).toEqual(keysUpTo(20, 10));
  });

  it('is unknown once it is deleted', () => {
    const [, cursor] = client.ask(OLDEST_50);
    expect(client.ask(`FT.CURSOR DEL i ${cursor}`)).toBe('OK');
    rig.run(50);
    expect(clients[2].ask(`FT.CURSOR READ i ${cursor}`)).toMatch(/Cursor not found/);
  });

  it('sends no held row that its user may no longer read', () => {
    client.ask('ACL SETUSER reader on >secret ~* +@all');
    const reader = rig.client(1);
    reader.ask('AUTH reader secret');
    const narrow = () => {
      client.ask('ACL SETUSER reader resetkeys ~k4?');
      return reader;
    };
    expect(readAll(reader, OLDEST_50, narrow)).toEqual([...keysUpTo(10), CHANGED]);
  });

  it('holds no rows if the rights change while it runs', () => {
    client.ask('ACL SETUSER reader on >secret ~* +@all');
    const reader = rig.client(1);
    reader.ask('AUTH reader secret');
    for (const other of [2, 3]) rig.machine(other).disk.setFaults({ syncUs: { min: 20_000, max: 20_000 } });
    setTinySizes(['search-backlog-keys']);
    client.pipeline('FT.DROPINDEX i', 'FT.CREATE i SCHEMA n NUMERIC');
    reader.send(OLDEST_50);
    rig.run(10);
    client.ask('ACL SETUSER reader resetkeys ~k4?');
    expect(reader.poll()).toBeUndefined();
    const [, cursor] = reader.next();
    setTinySizes([]);
    expect(readAll(reader, `FT.CURSOR READ i ${cursor}`)).toEqual([CHANGED]);
  });

  it('outlives its node', () => {
    const others = () => {
      if (rig.machine(1).node !== null) {
        client.pipeline(...keysUpTo(10).flatMap(renewing));
        rig.kill(1);
        rig.run(3000);
      }
      return clients[1];
    };
    expect(readAll(client, OLDEST_50, others)).toEqual(keysUpTo(50));
  });
});
