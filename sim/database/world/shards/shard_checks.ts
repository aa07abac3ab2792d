/** Checks of the shards themselves, apart from what clients see. */
import { CorruptionError } from '../../../../src/base/errors.ts';
import { hasKey, SLOTS } from '../../../../src/codec/slots.ts';
import { keysIn } from '../../../../src/kv/records/collections.ts';
import { keyInStoreKey, userRange } from '../../../../src/kv/records/key_space.ts';
import type { HostedGroup } from '../../../../src/server/cluster/groups/hosted_group.ts';
import type { Shard } from '../../../../src/server/cluster/shards/shard.ts';
import { firstDifference } from '../checks/replica_equality.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';

interface Replica {
  readonly machine: Machine;
  readonly shard: Shard;
  readonly hosted: HostedGroup;
}

function replicasOn(machines: readonly Machine[]): Replica[] {
  return machines.flatMap((machine) => {
    const shards = machine.node?.isStopped === false ? machine.node.internals.shards.map.all : [];
    return shards.flatMap((shard) =>
      shard.hosted === null ? [] : [{ machine, shard, hosted: shard.hosted }],
    );
  });
}

/**
 * Describes what is unfinished, or returns null. At rest the shards cover each slot once, exactly their members have
 * replicas, those are equal and hold only their own keys, and no transaction is open.
 */
export function unfinishedWork(world: WorldState): string | null {
  const machines = world.inService();
  const replicas = replicasOn(machines);
  if (machines.some(({ node }) => node === null)) return 'a node is down';
  if (machines.some(({ node }) => node?.internals.shards.settings.current.splits.length !== 0))
    return 'a split is pending';
  if (replicas.length === 0) return null;
  for (let first = 0; first < SLOTS;) {
    const own = replicas.filter(({ shard }) => shard.first === first);
    const leader = own.find(({ hosted }) => hosted.replica.isLeader);
    const state = leader?.shard.state ?? null;
    if (leader === undefined || state === null) return `shard ${first} has no leader`;
    if (state.intents.size + state.decisions.size > 0) return `shard ${first} has an open transaction`;
    if (state.sweepFrom !== null) return `shard ${first} is not swept`;
    const members = leader.hosted.replica.raft.configuration.members
      .map(({ id }) => id)
      .filter((id) => machines.some((machine) => machine.id === id));
    const hosts = own.map(({ machine }) => machine.id);
    if (hosts.join() !== members.join())
      return `shard ${first} has the members ${members}, and replicas on ${hosts}`;
    if (own.some(({ hosted }) => hosted.store.appliedIndex !== leader.hosted.log.lastIndex))
      return `a replica of shard ${first} lags`;
    const difference = compareStores(own, leader);
    if (difference !== null) return `shard ${first}: ${difference}`;
    first = state.end;
  }
  return null;
}

function compareStores(replicas: readonly Replica[], leader: Replica): string | null {
  for (const { machine, hosted, shard } of replicas) {
    try {
      if (keysIn(hosted.store, userRange).some((key) => !hasKey(shard.state, keyInStoreKey(key))))
        return `node ${machine.id} has a foreign key`;
      firstDifference(hosted, hosted);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      // A read would report the damage too, which starts the repair.
      machine.process.run(() => hosted.store.noteDamage(error));
      return `node ${machine.id} has a damaged table`;
    }
  }
  return replicas.reduce(
    (found: string | null, { hosted }) => found ?? firstDifference(leader.hosted, hosted),
    null,
  );
}
