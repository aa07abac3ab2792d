/** The measurements of `npm run bench -- types`. Each returns the rows of a table. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { percentile } from '../../sim/percentile.ts';
import { type Figures, measureInTurns, measureScript } from '../rounds.ts';
import type { Server } from '../servers.ts';
import { additionOf, exchangeOf, fill, memberOf, randomBelow, sendAll, VALUE } from './commands.ts';

/** `servers` are the cluster and, if it is installed, Redis. */
export type Part = (
  servers: readonly Server[],
  sizes: { readonly rounds: number; readonly pops: number },
) => Promise<string[][]>;

type Draw = (step: number) => (string | number)[];

const MEMBERS = 100_000;
const LARGE = 1_000_000;
const BACKLOG = 10_000;
const POPPED_AT_ONCE = 100;
const WAKES = 1000;

/** As `redis-benchmark -r 100000`: each command works on one key, with random members. */
const WRITES: Readonly<Record<string, Draw>> = {
  SET: () => ['SET', memberOf(randomBelow(MEMBERS)), VALUE],
  HSET: () => ['HSET', 'hash', memberOf(randomBelow(MEMBERS)), VALUE],
  LPUSH: () => ['LPUSH', 'list', VALUE],
  RPOP: () => ['RPOP', 'list'],
  // New members, since adding one that is there writes nothing.
  SADD: () => ['SADD', 'set', memberOf(randomBelow(1e12))],
  ZADD: () => ['ZADD', 'zset', randomBelow(1e9), memberOf(randomBelow(MEMBERS))],
  XADD: () => ['XADD', 'stream', '*', 'field', VALUE],
};

function run(server: Server, draw: Draw, connections: number, seconds = 1): Promise<Figures> {
  return measureScript(server, (step) => exchangeOf(draw(step)), { connections, seconds });
}

export const measureWrites: Part = async (servers, { rounds }) => {
  for (const { ports } of servers) await fill(ports[0], 'list', 'list', LARGE);
  for (const draw of Object.values(WRITES)) await run(servers[0], draw, 50, 2);
  const rows = Object.entries(WRITES).flatMap(([name, draw]) =>
    servers.map((server) => ({ name, run: () => run(server, draw, 50) })),
  );
  const figures = await measureInTurns(rows, rounds);
  const lines = Object.keys(WRITES).map((name, at) => {
    const [ours, redis] = figures.slice(at * servers.length, (at + 1) * servers.length);
    const ratio = (ours.rate / figures[0].rate).toFixed(2);
    return [
      name,
      ours.rate.toFixed(0),
      ratio,
      ours.leaderUs.toFixed(1),
      ours.p99Ms.toFixed(1),
      redis?.rate.toFixed(0) ?? '',
    ];
  });
  return [['50 connections', 'ops/s', 'x SET', 'leader us', 'p99 ms', 'Redis ops/s'], ...lines];
};

/** A queue with a steady backlog. Its latency is given beside SET's, because a machine's speed drifts in minutes. */
export const measureQueues: Part = async ([server], { rounds, pops }) => {
  const lines = [['push and pop', 'pops before', 'p50 ms', 'p99 ms', 'p50 x SET']];
  for (const type of ['list', 'zset'] as const) {
    const pop = type === 'list' ? 'LPOP' : 'ZPOPMIN';
    let pushed = BACKLOG;
    const cycle =
      (members: number): Draw =>
      (step) => {
        if (step % 2 === 1) return [pop, type, members];
        pushed += members;
        return additionOf(type, type, pushed - members, members);
      };
    await fill(server.ports[0], type, type, BACKLOG);
    for (const popped of [0, pops]) {
      process.stderr.write(`${type}: ${popped} pops\n`);
      await sendAll(server.ports[0], (2 * popped) / POPPED_AT_ONCE, cycle(POPPED_AT_ONCE));
      const rows = [cycle(1), WRITES.SET].map((draw) => ({ name: type, run: () => run(server, draw, 1) }));
      const [{ p50Ms, p99Ms }, set] = await measureInTurns(rows, rounds);
      lines.push([type, String(popped), ...[p50Ms, p99Ms, p50Ms / set.p50Ms].map((ms) => ms.toFixed(2))]);
    }
  }
  return lines;
};

export const measureRanks: Part = async (servers, { rounds }) => {
  for (const { ports } of servers)
    for (const type of ['list', 'zset'] as const) await fill(ports[0], type, type, LARGE);
  const reads: Record<string, (rank: number) => (string | number)[]> = {
    ZRANK: (rank) => ['ZRANK', 'zset', memberOf(rank)],
    'ZRANGE of 10': (rank) => ['ZRANGE', 'zset', rank, rank + 9],
    LINDEX: (rank) => ['LINDEX', 'list', rank],
  };
  const lines = [['in a million members', 'p50 ms', 'p99 ms', 'Redis p50 ms']];
  for (const [name, read] of Object.entries(reads)) {
    const rows = servers.map((server) => ({
      name,
      run: () => run(server, () => read(randomBelow(LARGE - 10)), 1),
    }));
    const [ours, redis] = await measureInTurns(rows, rounds);
    lines.push([name, ours.p50Ms.toFixed(2), ours.p99Ms.toFixed(2), redis?.p50Ms.toFixed(2) ?? '']);
  }
  return lines;
};

/** Both clients are at the same node. */
export const measureWakes: Part = async (servers) => {
  const targets = servers.flatMap(({ ports }) => ports.slice(0, 2));
  const lines = [['from a push to BLPOP', 'p50 ms', 'p99 ms', 'SET p50 ms', 'x SET']];
  for (const [at, name] of ['leader', 'follower', 'Redis'].slice(0, targets.length).entries()) {
    const [pusher, waiter] = [0, 1].map(() => connect(targets[at], '127.0.0.1').setNoDelay(true));
    const send = (socket: typeof pusher, words: string[]): Promise<unknown> => {
      socket.write(exchangeOf(words).request);
      return once(socket, 'data');
    };
    const [wakes, sets]: number[][] = [[], []];
    for (let round = -WAKES; round < WAKES; round++) {
      const popped = send(waiter, ['BLPOP', 'queue', '0']);
      // The waiter's first attempt must have failed, and both writes start on an idle cluster.
      await pause(4);
      let startMs = performance.now();
      await Promise.all([popped, send(pusher, ['RPUSH', 'queue', VALUE])]);
      if (round >= 0) wakes.push(performance.now() - startMs);
      await pause(4);
      startMs = performance.now();
      await send(pusher, ['SET', 'key', VALUE]);
      if (round >= 0) sets.push(performance.now() - startMs);
    }
    for (const socket of [pusher, waiter]) socket.destroy();
    const [p50, set] = [percentile(wakes, 0.5), percentile(sets, 0.5)];
    lines.push([name, ...[p50, percentile(wakes, 0.99), set, p50 / set].map((ms) => ms.toFixed(2))]);
  }
  return lines;
};
