/**
 * ROLE and `INFO replication`, for clients that look for a master and its replicas.
 *
 * Every node takes writes, so each calls itself the master, as HELLO does: clients refuse to write to a replica. Every node also
 * serves reads, so the other members are its replicas.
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

/** A replica is given this node's offset, since a read there sees every acknowledged write. */
export function replicationFields(door: FrontDoor): Record<string, string | number> {
  const offset = door.node.first.replica.appliedIndex;
  const replicas = replicasOf(door).map(({ host, port }, at) => [
    `slave${at}`,
    `ip=${host},port=${port},state=online,offset=${offset},lag=0`,
  ]);
  return { connected_slaves: replicas.length, ...Object.fromEntries(replicas), master_repl_offset: offset };
}

/** The other members that answer. */
function replicasOf({ node }: FrontDoor): Address[] {
  const { raft } = node.first.replica;
  const unreachable = String(node.status().unreachable).split(' ').map(Number);
  return raft.configuration.members.flatMap(({ id, address }) => {
    const parsed = parseAddress(address);
    return parsed.ok && id !== raft.id && !unreachable.includes(id) ? [parsed.value] : [];
  });
}
