/**
 * ROLE and `INFO replication`, for clients that look for a master and its replicas.
 *
 * Every node accepts writes, and clients refuse to write to a replica, so every node calls itself the master. Every node
 * also serves reads, so it lists the other members as its replicas.
 */
import { type Address, parseAddress } from '../../base/address.ts';
import { replyOf } from '../../protocol/reply.ts';
import type { FrontDoor, Handler } from '../front/front_door.ts';

export const ROLE = 'master';

export const role: Handler = (_none, _client, door) => {
  const offset = door.node.first.replica.appliedIndex;
  const replicas = replicasOf(door).map(({ host, port }) => [host, String(port), String(offset)]);
  return replyOf([ROLE, offset, replicas]);
};

/** Reports this node's offset for every replica, since a read there sees every acknowledged write. */
export function replicationFields(door: FrontDoor): Record<string, string | number> {
  const offset = door.node.first.replica.appliedIndex;
  const replicas = replicasOf(door).map(({ host, port }, at) => [
    `slave${at}`,
    `ip=${host},port=${port},state=online,offset=${offset},lag=0`,
  ]);
  return { connected_slaves: replicas.length, ...Object.fromEntries(replicas), master_repl_offset: offset };
}

/** The other members that are reachable. */
function replicasOf({ node }: FrontDoor): Address[] {
  const { raft } = node.first.replica;
  const unreachable = String(node.status().unreachable).split(' ').map(Number);
  return raft.configuration.members.flatMap(({ id, address }) => {
    const parsed = parseAddress(address);
    return parsed.ok && id !== raft.id && !unreachable.includes(id) ? [parsed.value] : [];
  });
}
