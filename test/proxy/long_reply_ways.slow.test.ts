/** A reply that is far longer than its result is sent in pieces, or refused at once, by every way in. */
import { afterEach, expect, it } from 'vitest';
import { times } from '../kinds/search/stepped.ts';
import { command, RawDriver } from '../server/driver/raw_driver.ts';
import { ProxyRig } from './rig.ts';

const ROWS = 10_000;
const TOO_LONG = /the answer is longer than \d+ bytes/;
const query = (rows: number) => `TS.MRANGE - + COUNT ${rows} AGGREGATION sum 1 EMPTY FILTER room=hall`;
const rowsOf = (count: number) => times(count, (ms) => [ms, ms === 0 ? '1' : '0']);
const REPLY = [['s', [], rowsOf(ROWS)]];

const rig = new ProxyRig(1, {}, 1);
const client = rig.client();
client.pipeline('TS.ADD s 0 1 LABELS room hall', 'TS.ADD s 9999999 1');
client.ask(['RPUSH', 'list', ...times(9000, String)]);
const clientBytes = () => rig.machine(1).node?.internals.clients.memory.recount();
afterEach(() => rig.expectNoFailure());

it.each([
  ['a node', client],
  ['the proxy', rig.application()],
])('at %s it keeps its place in a pipeline and in a transaction', (_where, sender) => {
  const sent = ['MULTI', 'GET none', query(ROWS), 'PING', 'EXEC', query(ROWS), 'EXISTS s'];
  expect(sender.pipeline(...sent).slice(4)).toEqual([[null, REPLY, 'PONG'], REPLY, 1]);
  // The proxy sends these in one call, whose replies share a frame.
  const [list, ...rest] = sender.pipeline('LRANGE list 0 -1', 'SET k v', 'LRANGE list 0 -1', 'GET k');
  expect([list, ...rest]).toEqual([times(9000, String), 'OK', list, 'v']);
});

it('a subscriber that does not read holds a few pieces, and gets its messages after the reply', () => {
  const subscriber = rig.connect(1);
  subscriber.ask('HELLO 3\r\nSUBSCRIBE news\r\n', 10);
  subscriber.connection.pause();
  subscriber.ask(`MULTI\r\n${query(300_000)}\r\nEXEC\r\n`, 1000);
  expect(clientBytes()).toBeGreaterThan(1_000_000);
  expect(clientBytes()).toBeLessThan(3_500_000);
  expect(client.ask('PUBLISH news hello')).toBe(1);
  subscriber.connection.resume();
  rig.run(1000);
  const end = ':299999\r\n,0\r\n>3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n';
  expect(subscriber.take().slice(-end.length)).toBe(end);
  expect(clientBytes()).toBeLessThan(100_000);
});

it('a driver gets it whole, unless no frame can hold it', () => {
  const driver = new RawDriver(rig, 1);
  const [, details] = driver.call(command(query(ROWS))).reply.map.items;
  const rows = details.list.items[2].list.items.map(({ list }: { list: { items: object[] } }) => list.items);
  expect(rows).toEqual(rowsOf(ROWS).map(([ms, sum]) => [{ integer: ms }, { real: Number(sum) }]));
  expect(driver.call(command('LRANGE list 0 -1')).reply.list.items).toEqual(
    times(9000, (at) => ({ data: `${at}` })),
  );
  expect(driver.call(command(query(1_600_000))).error.message).toMatch(TOO_LONG);
  expect(clientBytes()).toBeLessThan(100_000);
});

it('a script gets it whole, unless it has more items than an answer may', () => {
  const count = (rows: number) =>
    client.ask(['EVAL_RO', 'return #redis.call(unpack(ARGV))[1][3]', '0', ...query(rows).split(' ')]);
  expect([count(ROWS), count(600_000)]).toEqual([ROWS, expect.stringMatching(TOO_LONG)]);
});
