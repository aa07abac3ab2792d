/** Gives `envelopedb cluster` its shards. It runs inside the first node, so it needs no login or certificate. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Result } from '../kv/requests/result.ts';
import { shardStatus } from '../server/cluster/placement/shard_status.ts';
import type { Settings } from '../server/cluster/shards/shard_settings.ts';
import type { Shards } from '../server/cluster/shards.ts';
import { evenSplits, pendingSplits, plannedStarts } from '../server/features/maintenance/shard_commands.ts';
import type { Node } from '../server/node/node.ts';

export interface WantedShards {
  /** A cluster that has more keeps them. */
  readonly shards: number;
  /** 0: the cluster keeps its setting, or gets the default. */
  readonly replicas: number;
}

const DEFAULT_REPLICAS = 3;
const POLL_MS = 100;
/** The reason for a wait is printed at this interval. */
const REMINDER_MS = 15_000;

/** Returns once the cluster has settled. It waits for as long as that takes. */
export async function splitCluster(node: Node, wanted: WantedShards): Promise<void> {
  const { shards } = node.internals;
  await retry(async () => {
    const change = shards.settings.change((settings) => changesFor(wanted, settings, shards));
    const result = await new Promise<Result>((done) => shards.calls.start(change, done));
    return result.type === 'error' ? result.message : null;
  });
  await retry(async () => (shardStatus(shards).settled === 'yes' ? null : 'see envelopedb shard status'));
}

function changesFor(wanted: WantedShards, settings: Settings, shards: Shards): Partial<Settings> | string {
  const { map } = shards;
  // After a restart this node knows only the shards that it hosts. Splits that are planned from those would be too many.
  if (!map.all.every(({ report, end }) => report?.end === end)) return 'a shard has no leader';
  const starts = plannedStarts(settings, map);
  return {
    splits: pendingSplits([...starts, ...evenSplits(starts, wanted.shards)], map),
    replicas: wanted.replicas || settings.replicas || Math.min(DEFAULT_REPLICAS, shards.nodes().length),
  };
}

/** @param attempt Returns why it must be repeated, or null. */
async function retry(attempt: () => Promise<string | null>): Promise<void> {
  let remindAtMs = performance.now() + REMINDER_MS;
  for (let why = await attempt(); why !== null; why = await attempt()) {
    if (performance.now() >= remindAtMs) {
      remindAtMs += REMINDER_MS;
      process.stderr.write(`envelopedb: waiting for the shards: ${why}\n`);
    }
    await pause(POLL_MS);
  }
}
