/** A node keeps backups, cursors, answers and memory for a client while they are in use, and frees them at the manual's limits. */

import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { between, fieldsOf, type Talk, withFields } from '../../../sim/database/explore/talks/talk.ts';
import { DENIED } from '../../../sim/database/model/execute.ts';
import { bytesOf, Refusal, type Reply } from '../../../sim/database/model/reply.ts';
import { decodeAnswer, type KeptGroup } from '../../../src/wire/backup/table_transfer.ts';
import { ANYTHING, expectStrictly, query } from '../rigs/cases.ts';
import { inject } from '../rigs/cluster.ts';
import {
  advance,
  advanceLong,
  begin,
  connect,
  connectAsUser,
  expectConnections,
  expectWithin,
  MOMENT_MS,
  SOLO_USER,
  solo,
} from '../rigs/solo.ts';

const OPEN = 'BACKUP KEEP - 1';
const DIGEST_AND_BYTES = [ANYTHING, ANYTHING];
const NOT_OPEN = new Refusal('no backup is open');
const OVERLOADED = new Refusal('OVERLOADED');
const UNKNOWN_CURSOR = new Refusal('not known here');

export const SCENES = [
  solo('a node holds the tables of a backup only while the tool reads them', backups),
  solo('a full table of cursors evicts the abandoned ones', cursors),
  solo('a node that is short of memory refuses long answers, and evicts stalled clients first', memory),
  solo('a client may send its whole pipeline before it reads, until that fills the memory', unreadReplies),
  solo('a long answer lasts while its client reads any of it', pieces, {
    settings: ['narrow-window'],
    tiny: ['answer-piece-bytes'],
    maybes: { 'short-slice': 1000 },
  }),
  solo('a node that has restarted continues scans and honours watches', elsewhere, { nodes: 3 }),
];

function backups(t: Talk): void {
  const user = connectAsUser(t, '~a*');
  expectStrictly(user, [
    [OPEN, DENIED],
    [`ACL SETUSER ${SOLO_USER} ~*`, 'OK'],
    ['SET k v', 'OK'],
  ]);
  const [, offer] = query(t, OPEN, DIGEST_AND_BYTES) as string[];
  const [{ number, bytes }] = (decodeAnswer(bytesOf(offer)) as KeptGroup[])[0].tables;
  const read = `BACKUP READ ${number} ${bytes - 1} 1`;
  const piece = query(t, read, DIGEST_AND_BYTES) as string[];
  const [silent, leaver, late, refused] = times(4, () => connect(t));
  expectStrictly(refused, [
    ['BACKUP HOLD', NOT_OPEN],
    [`${OPEN} 2`, new Refusal('no replica')],
    ['BACKUP KEEP other 1', new Refusal('does not know that history')],
  ]);
  for (const one of [user, silent, leaver, leaver]) query(one, OPEN, DIGEST_AND_BYTES);
  expectStrictly(late, [
    [OPEN, OVERLOADED],
    [read, NOT_OPEN],
  ]);
  expectStrictly(user, [
    [`ACL SETUSER ${SOLO_USER} resetkeys`, 'OK'],
    [read, DENIED],
  ]);
  leaver.line.leave();
  expectStrictly(t, [
    ...[`${bytes} 1`, '0 0', '-1 1', `1 ${bytes}`].map(
      (range) => [`BACKUP READ ${number} ${range}`, new Refusal('within its table')] as const,
    ),
    ['BACKUP READ 99999 0 1', new Refusal('no such table')],
    [`${read} 0`, NOT_OPEN],
    ['DEL k', 1],
    ['FLUSH', 'OK'],
    ['MERGE', 'OK'],
  ]);
  advanceLong(t, 118_000);
  query(late, OPEN, DIGEST_AND_BYTES);
  query(t, 'BACKUP HOLD', DIGEST_AND_BYTES);
  advanceLong(t, 3000);
  query(silent, read, NOT_OPEN);
  query(late, OPEN, DIGEST_AND_BYTES);
  advanceLong(t, 116_000);
  query(t, read, piece);
  advanceLong(t, 2000);
  query(late, 'BACKUP READ 99999 0 1', new Refusal('no such table'));
}

function cursorOf(t: Talk, command: string): Reply {
  return (query(t, command, [ANYTHING, ANYTHING]) as Reply[])[0];
}

/** About 260 cursors at these keys fill the table. Fast scans must not evict a slow one, nor abandoned scans a retry. */
function cursors(t: Talk): void {
  const start = (): string => `SCAN ${cursorOf(t, 'SCAN 0 COUNT 1 TYPE list')} TYPE list`;
  const end = ['0', []];
  query(t, ['MSET', 'a'.padStart(65_000, '_'), 'v', 'b'.padStart(65_000, '_'), 'v'], 'OK');
  const startMany = (count: number) =>
    expectStrictly(
      t,
      times(count, () => ['SCAN 0 COUNT 1 TYPE list', ANYTHING]),
    ) as Reply[][];
  const [slow, abandoned] = [start(), start()];
  query(connectAsUser(t, '~*'), slow, UNKNOWN_CURSOR);
  expectStrictly(
    t,
    startMany(100).map(([cursor]) => [`SCAN ${cursor} TYPE list`, end]),
  );
  startMany(170);
  query(t, slow, end);
  startMany(100);
  expectStrictly(t, [
    [slow, end],
    [abandoned, UNKNOWN_CURSOR],
  ]);
}

/** A node that has just restarted continues scans, in scripts too, and as the leader it honours older watches. */
function elsewhere(t: Talk): void {
  const scan = "return redis.call('scan',ARGV[2],'COUNT',1)";
  const [lucky, unlucky] = [connect(t), connect(t)];
  query(lucky, ['WATCH', ...times(70, (at) => `missing${at}`)], 'OK');
  query(unlucky, ['WATCH', ...times(71, (at) => `missing${at}`)], 'OK');
  expectStrictly(t, [
    ['SET missing70 v', 'OK'],
    ['DEL missing70', 1],
  ]);
  advance(t, 300);
  query(t, 'MSET long-key-1 v long-key-2 v', 'OK');
  const digest = query(t, ['SCRIPT', 'LOAD', scan]);
  const rest = [ANYTHING, ['long-key-2']];
  const calls = [['SCAN'], ['EVAL', scan, '0', 'x'], ['EVALSHA', `${digest}`, '0', 'x']].map((words) => {
    const [cursor] = query(t, [...words, '0', 'COUNT', '1']) as string[];
    return [[...words, cursor], rest] as const;
  });
  expectStrictly(t, calls);
  expectStrictly(connect(t, 2), [
    ['READ STALE GET k', null],
    [OPEN, DIGEST_AND_BYTES],
  ]);
  inject(t, { kind: 'kill', node: 2 });
  inject(t, { kind: 'boot', node: 2 });
  advance(t, 700);
  const other = connect(t, 2);
  const answers = begin(other, ...calls.map(([words]) => words), `SCAN ${BigInt(calls[0][0][1]) + 99n}`);
  expectWithin(t, 500, answers, [rest, rest, rest, UNKNOWN_CURSOR]);
  query(t, 'MEMBER TRANSFER 2', 'OK');
  advance(t, MOMENT_MS);
  expectStrictly(lucky, [
    ['MULTI', 'OK'],
    ['SET k v', 'QUEUED'],
    ['EXEC', ['OK']],
  ]);
  expectStrictly(unlucky, [
    ['MULTI', 'OK'],
    ['SET k v', 'QUEUED'],
    ['EXEC', null],
  ]);
}

/** No option lets clients have less than 96 MiB, which a scene could not fill. */
function withBudget({ state }: Talk, bytes: number, task: () => void): void {
  const budget = state.world.machine(1).node?.internals.clients.memory ?? {};
  state.onFault('setup');
  Object.defineProperty(budget, 'bytesMax', { value: bytes, configurable: true });
  task();
  Reflect.deleteProperty(budget, 'bytesMax');
}

function memory(t: Talk): void {
  const [half, long] = ['_'.repeat(10_000), '_'.repeat(20_000)];
  const holding = (bytes: number): Talk => {
    const one = connect(t);
    expectStrictly(one, [
      ['MULTI', 'OK'],
      [['ECHO', '_'.repeat(bytes)], 'QUEUED'],
    ]);
    return one;
  };
  const [busy, stalled, smaller, modest, sender] = [200_000, 100_000, 30_000, 10_000, 0].map(holding);
  expectStrictly(t, [[['MSET', 'long', long, 'half', half], 'OK']]);
  query(t, 'INFO', withFields({ client_memory_bytes: between(340_000, 400_000) }));
  withBudget(t, 440_000, () => {
    expectStrictly(t, [
      ['GET long', OVERLOADED],
      ['GET half', half],
      ['GET half', OVERLOADED],
      ['STRLEN long', long.length],
    ]);
    query(t, 'GETEX long PERSIST', long);
  });
  // There is no room even to wait for a permit.
  withBudget(t, 370_000, () => {
    query(modest, ['ECHO', half], OVERLOADED);
    sender.line.endpoint.write(bytesOf(`ECHO ${long}`));
    advance(t, MOMENT_MS);
  });
  withBudget(t, 440_000, () => {
    advanceLong(t, 9000);
    query(busy, 'MULTI', new Refusal('nested'));
    expectConnections(t, { open: [stalled], closed: [sender] });
    advanceLong(t, 2000);
    query(t, 'GET long', long);
    expectConnections(t, { open: [busy, smaller, modest], closed: [stalled] });
  });
  withBudget(t, 230_000, () => query(t, 'INFO stats', withFields({ evicted_clients: 2 })));
  expectConnections(t, { open: [smaller, modest], closed: [busy] });
}

/** A client may send its whole pipeline before it reads, until that fills the memory. */
function unreadReplies(t: Talk): void {
  const [deaf, value] = [connect(t), '_'.repeat(100_000)];
  const { endpoint } = deaf.line;
  const evicted = (): Reply => fieldsOf(query(t, 'INFO stats')).get('evicted_clients') ?? null;
  query(t, ['SET', 'long', value], 'OK');
  endpoint.pause();
  withBudget(t, 40e6, () => {
    begin(deaf, ...times(190, () => 'GET long'), 'DEL long', ...times(8, () => ['ECHO', value]));
    advance(t, 4200);
    t.compare([endpoint.bufferedBytes, query(t, 'EXISTS long'), evicted()], [0, 1, '0']);
  });
  withBudget(t, 22e6, () => begin(deaf, 'PING'));
  t.compare(evicted(), '1');
}

/** Long answers last while their client reads any of them. They end after five silent minutes, or a second after CLIENT KILL. */
function pieces(t: Talk): void {
  const items = times(20, (at) => `${at}`.padEnd(400, '_'));
  query(t, ['RPUSH', 'long', ...items], items.length);
  const [slow, silent, killed] = times(3, () => connect(t));
  const id = query(killed, 'CLIENT ID');
  const answers = [slow, silent, killed].map((one) => {
    one.line.endpoint.pause();
    return begin(one, 'LRANGE long 0 -1', 'PING', 'LRANGE long 1 -1');
  });
  query(t, `CLIENT KILL ID ${id}`, 1);
  advanceLong(t, 1000);
  killed.line.endpoint.resume();
  for (const ms of [31_000, 290_000]) {
    advanceLong(t, ms);
    slow.line.endpoint.resume();
    advance(t, 2);
    slow.line.endpoint.pause();
  }
  for (const { line } of [slow, silent]) line.endpoint.resume();
  expectWithin(t, 500, answers, [[items, 'PONG', items.slice(1)], [], []]);
  expectConnections(t, { open: [slow], closed: [silent, killed] });
}
