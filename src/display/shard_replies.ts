/** Reads the replies of SHARD LIST and SHARD STATUS. */
import { infoFieldsOf } from './replies.ts';

export interface ListedShard {
  readonly shard: string;
  readonly slots: string;
  /** Node ids, separated by commas, or `none`. */
  readonly leader: string;
  readonly voters: string;
  readonly learners: string;
  readonly bytes: number;
  readonly state: string;
}

export interface NodeShare {
  readonly id: string;
  readonly state: string;
  readonly replicas: number;
  readonly leaders: number;
  readonly zone: string;
}

export interface ShardStatus {
  readonly shards: number;
  readonly replicas: number;
  readonly splitBytes: number;
  readonly deadMs: number;
  readonly splitsLeft: number;
  readonly movesLeft: number;
  readonly isRebalancing: boolean;
  readonly isSettled: boolean;
  readonly degraded: number;
  readonly nodes: readonly NodeShare[];
}

export function parseShardList(text: string): ListedShard[] {
  return (text.match(/^.+$/gm) ?? []).map((line) => {
    const [shard, slots, leader, voters, learners, bytes, state] = line.split(' ');
    return { shard, slots, leader, voters, learners, bytes: Number(bytes), state };
  });
}

export function parseShardStatus(text: string): ShardStatus {
  const fields = infoFieldsOf(text);
  const number = (name: string): number => Number(fields.get(name));
  const nodes = text.matchAll(/^node_(\d+):state=(\w+),replicas=(\d+),leaders=(\d+),zone=(.*)$/gm);
  return {
    shards: number('shards'),
    replicas: number('replicas'),
    splitBytes: number('split_bytes'),
    deadMs: number('dead_ms'),
    splitsLeft: number('splits_left'),
    movesLeft: number('moves_left'),
    isRebalancing: fields.get('rebalancing') === 'yes',
    isSettled: fields.get('settled') === 'yes',
    degraded: number('degraded') || 0,
    nodes: [...nodes].map(([, id, state, replicas, leaders, zone]) => ({
      id,
      state,
      replicas: Number(replicas),
      leaders: Number(leaders),
      zone,
    })),
  };
}

/** What the cluster is working on, in a few words. */
export function describeWork(status: ShardStatus): string {
  const { shards, splitsLeft, movesLeft, isSettled, degraded, nodes } = status;
  const warning = degraded === 0 ? [] : [`${degraded} degraded`];
  if (isSettled) return ['settled', ...warning].join('; ');
  const draining = nodes.filter(({ state }) => state === 'draining');
  const absent = nodes.filter(({ state }) => state === 'down' || state === 'dead');
  const counts = nodes.map(({ replicas }) => replicas);
  const [least, most] = [Math.min(...counts), Math.max(...counts)];
  let work =
    least === most
      ? `balancing: ${most} replicas on each node`
      : `balancing: ${least} to ${most} replicas a node`;
  if (splitsLeft > 0) work = `splitting: ${shards} of ${shards + splitsLeft} shards`;
  else if (draining.length > 0)
    work = `draining: ${draining.map(({ id, replicas }) => `${replicas} left on node ${id}`).join(', ')}`;
  else if (movesLeft > 0) work = `moving: ${movesLeft} left`;
  return [work, ...warning, ...absent.map(({ id, state }) => `node ${id} is ${state}`)].join('; ');
}
