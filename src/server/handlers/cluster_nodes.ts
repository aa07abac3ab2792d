/** The members of a group, as Redis Cluster names and addresses its nodes. */
import { parseAddress } from '../../base/address.ts';
import type { NodeId } from '../../raft/message.ts';
import type { ClientState } from '../front/client_state.ts';
import type { FrontDoor } from '../front/front_door.ts';

const NAME_CHARACTERS = 40;
/** Matches 0.0.0.0 and ::. Such a member runs on this machine, so it has the address that the client dialled. */
const WILDCARD = /^[0.:]+$/;

export interface ClusterNode {
  readonly id: NodeId;
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly isSelf: boolean;
  readonly isFailed: boolean;
}

export function nameOf(id: NodeId): string {
  return id.toString(16).padStart(NAME_CHARACTERS, '0');
}

export function clusterNodesOf(
  { group, connection }: ClientState,
  { node, clusterPorts }: FrontDoor,
  ports: 'advertised' | 'first' = 'advertised',
): ClusterNode[] {
  const areAdvertised = ports === 'advertised' && clusterPorts.areAdvertised;
  const unreachable = String(node.shards.peers.watch.status().unreachable).split(' ').map(Number);
  return group.replica.raft.configuration.members.flatMap(({ id, address }) => {
    const parsed = parseAddress(address.replace(/:0$/, `:${node.port()}`));
    if (!parsed.ok) return [];
    const host = WILDCARD.test(parsed.value.host)
      ? (connection.localHost ?? parsed.value.host)
      : parsed.value.host;
    // A member that has not announced its cluster port is down, or about to. It probably keeps the same distance.
    const clusterPort = clusterPorts.portOf(id) ?? parsed.value.port + clusterPorts.own - node.port();
    return [
      {
        id,
        host,
        port: areAdvertised ? clusterPort : parsed.value.port,
        name: nameOf(id),
        isSelf: id === node.options.id,
        isFailed: unreachable.includes(id),
      },
    ];
  });
}
