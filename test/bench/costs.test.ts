import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { withConnections } from '../../bench/costs/connection.ts';
import { reportCosts } from '../../bench/costs/report.ts';
import { SHAPES } from '../../bench/costs/shapes.ts';
import { COMMANDS } from '../../src/server/features/command_table.ts';

it('every command has a shape, and every shape a name of its own', () => {
  const verbs = new Set(SHAPES.flatMap(({ commands }) => commands.map(([verb]) => verb)));
  expect([...verbs].sort()).toEqual(Object.keys(COMMANDS).sort());
  expect(new Set(SHAPES.map(({ name }) => name)).size).toBe(SHAPES.length);
});

it('a connection finds the end of each reply, however the bytes arrive', async () => {
  const replies = [
    '+OK\r\n',
    '$-1\r\n',
    '$4\r\na\r\nb\r\n',
    '*0\r\n',
    '*2\r\n*1\r\n$0\r\n\r\n:1\r\n',
    '*-1\r\n',
  ];
  const server = createServer({ noDelay: true }, (socket) =>
    socket.once('data', async () => {
      for (const byte of replies.join(''))
        await new Promise((done) => socket.write(byte, () => setImmediate(done)));
    }),
  ).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const received = await withConnections(port, 1, ([one]) => one.pipeline(replies.map(() => ['PING'])));
  expect(received.map(String)).toEqual(replies);
});

it('the report ranks by ratio, and names failures and growth that Redis lacks', () => {
  const row = (name: string, size: number, ours: number, redis: number) => ({
    name,
    size,
    ours: { us: ours },
    redis: { us: redis },
  });
  const report = reportCosts([
    row('KEYS', 100, 20, 10),
    row('DBSIZE', 100, 30, 10),
    row('KEYS', 1000, 400, 100),
    row('DBSIZE', 1000, 300, 10),
    { name: 'FEED', size: 100, ours: 'FEED: ERR too old', redis: 'unknown command' },
  ]);
  expect(report.match(/^\| \w+, \d+/gm)?.map((cell) => cell.slice(2))).toEqual([
    'DBSIZE, 1000',
    'KEYS, 1000',
    'DBSIZE, 100',
    'KEYS, 100',
    'FEED, 100',
  ]);
  expect(report.split('\n\n')[1]).toMatch(
    /^FAILED FEED, 100: FEED: ERR too old\nDBSIZE grows 10.0 times, and in Redis 1.0 times\nmedian ratio .*; 1 of 4 are above 10\n$/,
  );
});
