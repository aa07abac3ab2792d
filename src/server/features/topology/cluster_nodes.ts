/** The members of a group, as Redis Cluster names and addresses its nodes. */

import type { NodeId } from '../../../raft/message.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { memberAddress } from '../../connection/member_address.ts';
import type { Services } from '../feature.ts';
import type { ClusterPorts } from './cluster_ports.ts';

export interface TopologyParts extends Pick<Services, 'options' | 'shards' | 'clients'> {
  readonly clusterPorts: ClusterPorts;
}

const NAME_CHARACTERS = 40;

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
  { connection }: ClientState,
  { options, shards, clients, clusterPorts }: TopologyParts,
): ClusterNode[] {
  const { areAdvertised } = clusterPorts;
  const unreachable = String(shards.peers.watch.status().unreachable).split(' ').map(Number);
  return shards.first.replica.raft.configuration.members.flatMap(({ id, address }) => {
    const first = memberAddress(address, connection, clients.firstPort);
    if (first === null) return [];
    const { host, port } = first;
    // A member that has not announced its cluster port is down, or about to. It probably keeps the same distance.
    const clusterPort = clusterPorts.portOf(id) ?? port + clusterPorts.own - clients.firstPort;
    return [
      {
        id,
        host,
        port: areAdvertised ? clusterPort : port,
        name: nameOf(id),
        isSelf: id === options.id,
        isFailed: unreachable.includes(id),
      },
    ];
  });
}
