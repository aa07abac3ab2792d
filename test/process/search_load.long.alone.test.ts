/**
 * Search cannot take a node down. Each case runs at two sizes on three real nodes with a budget of 512 MiB. They must stay within
 * 1.1 budgets, keep their term, and answer a bystander within a second. `-t NAME` runs one case. It needs Linux.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { Connection, type Words, withConnections } from '../../bench/costs/connection.ts';
import { awaitIdle, costOf } from '../../bench/costs/meter.ts';
import type { Server } from '../../bench/servers.ts';
import { SimRandom } from '../../sim/env/random.ts';
import type { ProcessCluster } from './cluster.ts';
import { inOneTerm, startWatched } from './steady_term.ts';

const BUDGET_MIB = 512;
const PIPELINE = 1000;
/** A command has at most 131,072 words. */
const DELETED_AT_ONCE = 100_000;
const CASE_MS = 1_800_000;

interface Case {
  readonly size: number;
  readonly schema: string;
  /** Whether ten times the size may cost only fifteen times as much. */
  readonly isLinear: boolean;
  fill(size: number, client: Connection): Promise<void>;
  /** What is measured. It may return a remark. */
  run(size: number, client: Connection, port: number): Promise<string | undefined>;
}

const random = new SimRandom('107');
let expiresAtMs = 0;
const wordsOf = (text: string): Words => text.split(' ');
const sentence = (): string =>
  times(40, () => `w${random.below(1 + random.below(40_000)).toString(36)}`).join(' ');

function times<T>(count: number, item: (at: number) => T): T[] {
  return Array.from({ length: count }, (_none, at) => item(at));
}

async function sendEach(client: Connection, count: number, command: (at: number) => Words): Promise<void> {
  for (let from = 0; from < count; from += PIPELINE) {
    const replies = await client.pipeline(
      times(Math.min(PIPELINE, count - from), (at) => command(from + at)),
    );
    expect(replies.map(String).filter((reply) => reply[0] === '-')).toEqual([]);
  }
}

async function totalOf(client: Connection, query: string): Promise<number> {
  return Number(/:(\d+)/.exec(`${await client.call(['FT.SEARCH', 'i', query, 'LIMIT', '0', '1'])}`)?.[1]);
}

const CASES: Record<string, Case> = {
  'one DEL of many documents': {
    size: 20_000,
    schema: 't TEXT',
    isLinear: true,
    fill: (size, client) => sendEach(client, size, (at) => ['HSET', `k${at}`, 't', sentence()]),
    async run(size, client) {
      for (let from = 0; from < size; from += DELETED_AT_ONCE)
        await client.call(['DEL', ...times(Math.min(DELETED_AT_ONCE, size - from), (at) => `k${from + at}`)]);
      expect(await totalOf(client, '*')).toBe(0);
      return undefined;
    },
  },
  'fifty patterns of tags at once': {
    size: 60_000,
    schema: 'g TAG',
    isLinear: false,
    fill: (size, client) => sendEach(client, size, (at) => ['HSET', `k${at}`, 'g', `u${at}`]),
    async run(size, _client, port) {
      const totals = await withConnections(port, 50, (all) =>
        Promise.all(all.map((one) => totalOf(one, '@g:{u*}'))),
      );
      expect(totals).toEqual(times(50, () => size));
      return undefined;
    },
  },
  'an aggregation of one long field': {
    size: 4000,
    schema: 'g TAG',
    isLinear: false,
    fill: (size, client) =>
      sendEach(client, 1, () => ['HSET', 'k', 'g', 'a', 'l', times(size, String).join()]),
    async run(_size, client) {
      const steps = 'LOAD 1 l APPLY split(@l) AS a GROUPBY 1 @a REDUCE SUM 1 @a';
      const reply = `${await client.send(wordsOf(`FT.AGGREGATE i * TIMEOUT 500 ${steps}`))}`;
      expect(reply).toMatch(/^\*|Timeout limit/);
      return reply[0] === '-' ? 'timed out' : 'answered';
    },
  },
  'a cursor over SORTBY': {
    size: 30_000,
    schema: 'n NUMERIC SORTABLE',
    isLinear: true,
    fill: (size, client) => sendEach(client, size, (at) => ['HSET', `k${at}`, 'n', `${random.below(1e9)}`]),
    async run(size, client) {
      let command = `FT.AGGREGATE i * SORTBY 2 @n ASC MAX ${size} WITHCURSOR COUNT 100`;
      for (let rows = 0; ;) {
        const page = `${await client.call(wordsOf(command))}`;
        const cursor = /:(\d+)\r\n$/.exec(page)?.[1];
        rows += page.split('$1\r\nn\r\n').length - 1;
        command = `FT.CURSOR READ i ${cursor}`;
        if (cursor !== '0') continue;
        expect(rows).toBe(size);
        return undefined;
      }
    },
  },
  'many documents that expire together': {
    size: 30_000,
    schema: 't TEXT',
    isLinear: true,
    async fill(size, client) {
      const startMs = Date.now();
      await sendEach(client, size, (at) => ['HSET', `k${at}`, 't', sentence()]);
      // Setting an expiry is no slower than writing the document.
      const dueMs = 2 * Date.now() - startMs + 5000;
      await sendEach(client, size, (at) => ['PEXPIREAT', `k${at}`, `${dueMs}`]);
      expect(await totalOf(client, '*')).toBe(size);
      expiresAtMs = dueMs;
    },
    async run(_size, client) {
      await pause(expiresAtMs + 100 - Date.now());
      const startMs = performance.now();
      expect(await totalOf(client, '*')).toBe(0);
      return `the search took ${Math.round(performance.now() - startMs)} ms`;
    },
  },
};

function serverAt(cluster: ProcessCluster, port: number): Server {
  return { ports: [port], pids: [cluster.pidOf(port)], stop: () => cluster.stop() };
}

/** Follows the nodes' private memory and the waits of another client. */
function watch(cluster: ProcessCluster, bystander: Connection) {
  const seen = { mib: 0, waitMs: 0, isOver: false };
  const look = (): void => {
    for (const port of cluster.ports.filter((one) => cluster.isRunning(one))) {
      const status = readFileSync(`/proc/${cluster.pidOf(port)}/status`, 'utf8');
      seen.mib = Math.max(seen.mib, Number(/RssAnon:\s*(\d+)/.exec(status)?.[1] ?? 0) / 1024);
    }
  };
  const timer = setInterval(look, 10);
  const asking = (async () => {
    for (; !seen.isOver; await pause(100)) {
      const startMs = performance.now();
      await bystander.call(['INCR', 'bystander']);
      seen.waitMs = Math.max(seen.waitMs, performance.now() - startMs);
    }
  })().catch(() => Object.assign(seen, { waitMs: Number.POSITIVE_INFINITY }));
  return async () => {
    seen.isOver = true;
    clearInterval(timer);
    await asking;
    return seen;
  };
}

/** Returns the leader's processor time, which includes the work that the case leaves behind. */
async function measure(name: string, { schema, fill, run }: Case, size: number): Promise<number> {
  const cluster = await startWatched(['--memory-bytes', `${BUDGET_MIB}MiB`]);
  let costMs = 0;
  try {
    await inOneTerm(cluster, async (leader, check) => {
      const [client, bystander] = [await Connection.open(leader), await Connection.open(leader)];
      const server = serverAt(cluster, leader);
      await client.call(wordsOf(`FT.CREATE i PREFIX 1 k SCHEMA ${schema}`));
      await fill(size, client);
      if (Date.now() > expiresAtMs) await awaitIdle(server);
      const stop = watch(cluster, bystander);
      let [remark, tookMs]: [string | undefined, number] = [undefined, 0];
      const cost = await costOf(server, async () => {
        const startMs = performance.now();
        remark = await run(size, client, leader);
        tookMs = performance.now() - startMs;
        await awaitIdle(server);
        return 1;
      }).catch(async (error) => {
        await stop();
        throw error;
      });
      costMs = cost.us / 1000;
      await check(name);
      // A node that starts replays the last entries.
      const follower = cluster.ports.find((port) => port !== leader) ?? 0;
      await cluster.end(follower, 'SIGKILL');
      cluster.start(follower);
      await cluster.allAnswer();
      await awaitIdle(serverAt(cluster, follower));
      const { mib, waitMs } = await stop();
      const figures = { size, tookMs, costMs, mib, bystanderMs: waitMs };
      const shown = Object.entries(figures).map(([what, figure]) => `${what} ${Math.round(figure)}`);
      console.log(`${name}: ${[...shown, remark ?? []].flat().join(', ')}`);
      expect.soft(mib, 'private memory in MiB').toBeLessThan(1.1 * BUDGET_MIB);
      expect.soft(waitMs, "the bystander's longest wait").toBeLessThan(1000);
    });
  } finally {
    await cluster.stop();
  }
  return costMs;
}

describe.skipIf(process.platform !== 'linux')('a node lives through', () => {
  it.each(Object.entries(CASES))(
    '%s',
    async (name, one) => {
      const costMs = await measure(name, one, one.size);
      const growth = (await measure(name, one, 10 * one.size)) / costMs;
      console.log(`${name}: ten times the size costs ${growth.toFixed(1)} times as much`);
      if (one.isLinear) expect(growth).toBeLessThanOrEqual(15);
    },
    CASE_MS,
  );
});
