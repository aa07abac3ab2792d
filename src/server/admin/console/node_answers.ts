/** What a node says about itself when a console asks. Lists come from ordinary commands, run as the console's user. */

import { BOUNDS_MS } from '../../../base/histogram.ts';
import type { ClientReply } from '../../../client/reply_reader.ts';
import { slotOf } from '../../../codec/slots.ts';
import type { Ask } from '../../../display/replies.ts';
import { bytesOf, itemsOf, numberOf, textOf } from '../../../display/replies.ts';
import { shownIdOf } from '../../cluster/standby/members.ts';
import { INFO } from '../../features/info/index.ts';
import { TRAFFIC } from '../../features/traffic/index.ts';
import type { Node } from '../../node/node.ts';
import type { Credentials } from '../caller.ts';
import { withLocalClient } from './local_client.ts';
import { keyName, shown } from './names.ts';
import type { NodeLists, NodeView } from './views.ts';

/** Counters since the node's start, and gauges. Reading them costs nothing that grows with the shards or the keys. */
export interface Sample {
  readonly startedAtMs: number;
  /** On the node's monotonic clock. */
  readonly atMs: number;
  /** Reads and writes at or below each of `BOUNDS_MS`, and then all of them. */
  readonly latencies: readonly number[];
  readonly errors: number;
  readonly syncs: number;
  readonly syncSumMs: number;
  readonly diskWaitMs: number;
  readonly cpuSeconds: number;
  readonly memoryBytes: number;
  readonly freeBytes: number | null;
  readonly clients: number;
  /** Operations in equal ranges of slots. */
  readonly slots: readonly number[];
}

type Lists = { [Name in keyof NodeLists]: NodeLists[Name][] };
export type Answers = Lists & { status: NodeView['fields']; sample: Sample; searching: boolean };
export type Topic = keyof Answers;

const ROWS_MAX = 100;
/** What the sessions for these questions have in place of an address. */
const REMOTE = 'console:0';
/** While a walk for big keys runs, the findings of the one before count as complete for this long. */
const WALK_FRESH_MS = 60_000;

const LISTS: { [Name in keyof Lists]: (ask: Ask, node: number) => Promise<Lists[Name]> } = {
  hot: async (ask) =>
    rowsOf(await ask('TRAFFIC', 'KEYS', `${ROWS_MAX}`)).map(([bucket, key, reads, writes]) => ({
      bucket: textOf(bucket),
      key: keyName(bytesOf(key)),
      slot: slotOf(bytesOf(key)),
      reads: numberOf(reads),
      writes: numberOf(writes),
    })),
  big: async (ask) =>
    rowsOf(await ask('TRAFFIC', 'BIGKEYS', `${ROWS_MAX}`)).map(([bucket, key, type, bytes]) => ({
      bucket: textOf(bucket),
      key: keyName(bytesOf(key)),
      type: textOf(type),
      bytes: numberOf(bytes),
    })),
  slow: async (ask, node) =>
    rowsOf(await ask('SLOWLOG', 'GET', `${ROWS_MAX}`))
      .filter(([, , , , address]) => textOf(address) !== REMOTE)
      .map(([, seconds, micros, words, address, name]) => ({
        node,
        atMs: 1000 * numberOf(seconds),
        tookMs: numberOf(micros) / 1000,
        command: itemsOf(words).map(bytesOf).map(shown).join(' '),
        client: shown(bytesOf(name)) || textOf(address),
      })),
  clients: async (ask, node) => {
    const lines = textOf(await ask('CLIENT', 'LIST')).match(/^.+$/gm) ?? [];
    const figure = (line: string, pattern: RegExp): number => Number(pattern.exec(line)?.[1]);
    return lines
      .filter((line) => !line.includes(` addr=${REMOTE} `))
      .map((line) => ({ line, bytes: figure(line, / tot-mem=(\d+)/), idle: figure(line, / idle=(\d+)/) }))
      .sort((a, b) => b.bytes - a.bytes || a.idle - b.idle)
      .slice(0, ROWS_MAX)
      .map(({ line }) => ({
        node,
        fields: Object.fromEntries(
          Array.from(line.matchAll(/([\w-]+)=(\S*)/g), ([, name, value]) => [
            name,
            shown(Buffer.from(value)),
          ]),
        ),
      }));
  },
};

/** @throws Error for an unknown topic, and if the command is refused. */
export async function answer(
  node: Node,
  topic: string,
  { login, certified }: Credentials,
): Promise<Answers[Topic]> {
  const { shards, features } = node.internals;
  if (node.isStopped) throw new Error('it is stopping');
  if (topic === 'status') return statusOf(node);
  if (topic === 'sample') return sampleOf(node);
  if (topic === 'searching') {
    const { isWalking, completedAtMs } = features.stateOf(TRAFFIC).bigKeys;
    return (
      completedAtMs === null ||
      (isWalking && shards.options.clock.monotonicMs() - completedAtMs > WALK_FRESH_MS)
    );
  }
  if (!Object.hasOwn(LISTS, topic)) throw new Error('its version does not know this question');
  const caller = { login, certified, remote: REMOTE };
  const read = LISTS[topic as keyof Lists];
  return await withLocalClient<Answers[Topic]>({ node: node.internals, caller }, ({ ask }) =>
    read(ask, shownIdOf(shards)),
  );
}

function statusOf(node: Node): Answers['status'] {
  const { shards, clients, features } = node.internals;
  const { zone, processUsage } = shards.options;
  return {
    ...node.status(),
    zone,
    ...features.consoleFields(),
    clients: clients.sessions.size,
    memory_bytes: processUsage?.().memoryBytes,
    uptime_seconds: Math.floor(
      (shards.options.clock.monotonicMs() - features.stateOf(INFO).startedAtMs) / 1000,
    ),
  };
}

function sampleOf({ internals: { shards, clients, features, log }, diskMonitor }: Node): Sample {
  const { processUsage, diskSpace } = shards.options;
  const usage = processUsage?.();
  const counts = clients.statistics.all
    .filter((one) => one.isRequest)
    .map((one) => one.durations.cumulative());
  return {
    startedAtMs: features.stateOf(INFO).startedAtWallMs,
    atMs: shards.options.clock.monotonicMs(),
    latencies: [...BOUNDS_MS, 0].map((_bound, at) => counts.reduce((sum, one) => sum + one[at], 0)),
    errors: clients.counts.errors,
    syncs: log.syncDurations.count,
    syncSumMs: log.syncDurations.sumMs,
    diskWaitMs: diskMonitor.waitMs,
    cpuSeconds: usage === undefined ? 0 : usage.userSeconds + usage.systemSeconds,
    memoryBytes: usage?.memoryBytes ?? 0,
    freeBytes: diskSpace?.()?.freeBytes ?? null,
    clients: clients.sessions.size,
    slots: [...features.stateOf(TRAFFIC).traffic.slotTotals],
  };
}

function rowsOf(reply: ClientReply): (readonly ClientReply[])[] {
  return itemsOf(reply).map(itemsOf);
}
