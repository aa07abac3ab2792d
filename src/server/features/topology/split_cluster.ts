/**
 * The CLUSTER commands of a split cluster. In Redis a node is either a master or a replica, and here each node leads some
 * shards and follows others. So every node appears as a master, with the slots of the shards that it leads.
 */

import { formatSlots, SLOTS, type SlotRange, slotOf } from '../../../codec/slots.ts';
import { footprintOf } from '../../../kv/operations/footprint.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { type Reply, replyOf } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Handler } from '../feature.ts';
import { formatFields } from '../fields.ts';
import { type ClusterNode, clusterNodesOf, type TopologyParts } from './cluster_nodes.ts';

/** Each member with its slots, in the order of their ids. */
function mastersOf(
  client: ClientState,
  parts: TopologyParts,
): (ClusterNode & { readonly ranges: readonly SlotRange[] })[] {
  const { all } = parts.shards.map;
  return clusterNodesOf(client, parts).map((node) => {
    const ranges: SlotRange[] = [];
    // Clients refuse a map with a gap, so a shard without a leader goes to this node, which will forward its commands.
    for (const { first, end } of all.filter(({ leader }) => (leader ?? parts.options.id) === node.id)) {
      ranges.push({ first: ranges.at(-1)?.end === first ? (ranges.pop()?.first ?? first) : first, end });
    }
    return { ...node, ranges };
  });
}

export const SHARD_CLUSTER_HANDLERS = {
  'cluster|slots': (_none, client, parts) => {
    const rows = mastersOf(client, parts).flatMap(({ ranges, host, port, name }) =>
      ranges.map(({ first, end }) => [first, end - 1, [host, port, name, {}]] as const),
    );
    return replyOf(rows.sort((a, b) => a[0] - b[0]));
  },
  'cluster|shards': (_none, client, parts) =>
    replyOf(
      mastersOf(client, parts).map(({ ranges, name, host, port, isFailed }) => ({
        slots: ranges.flatMap(({ first, end }) => [first, end - 1]),
        nodes: [
          {
            id: name,
            port,
            ...(client.connection.tls && { 'tls-port': port }),
            ip: host,
            endpoint: host,
            role: 'master',
            'replication-offset': 0,
            health: isFailed ? 'failed' : 'online',
          },
        ],
      })),
    ),
  'cluster|nodes': (_none, client, parts) => {
    const lines = mastersOf(client, parts).map(({ id, name, host, port, isSelf, isFailed, ranges }) => {
      const flags = `${isSelf ? 'myself,' : ''}master${isFailed ? ',fail' : ''}`;
      const link = [isFailed ? 'disconnected' : 'connected', ...ranges.map(formatSlots)].join(' ');
      return `${name} ${host}:${port}@${port} ${flags} - 0 0 ${id} ${link}\n`;
    });
    return { type: 'verbatim', text: lines.join('') };
  },
  'cluster|info': (_none, client, parts) => {
    const { all } = parts.shards.map;
    const served = all.reduce((sum, { first, end, leader }) => sum + (leader === null ? 0 : end - first), 0);
    const masters = mastersOf(client, parts);
    const text = formatFields({
      cluster_state: served === 0 ? 'fail' : 'ok',
      cluster_slots_assigned: SLOTS,
      cluster_slots_ok: served,
      cluster_slots_pfail: 0,
      cluster_slots_fail: SLOTS - served,
      cluster_known_nodes: masters.length,
      cluster_size: masters.filter(({ ranges }) => ranges.length > 0).length,
      cluster_current_epoch: masters.at(-1)?.id ?? 0,
      cluster_my_epoch: parts.options.id,
    });
    return { type: 'verbatim', text };
  },
} satisfies Record<string, Handler<TopologyParts>>;

/** The redirection for a request whose keys have one slot that another node leads, or null. */
export function movedReply(request: Request, client: ClientState, parts: TopologyParts): Reply | null {
  const { shards, options } = parts;
  if (!shards.map.isSplit) return null;
  const footprint = footprintOf(request);
  if (footprint === 'all' || footprint.length === 0) return null;
  if (!isWrite(request) && (request.readLevel ?? client.readLevel)?.consistency === 'stale') return null;
  const slot = slotOf(footprint[0].key);
  const { leader } = shards.map.ofSlot(slot);
  if (leader === null || leader === options.id || footprint.some(({ key }) => slotOf(key) !== slot))
    return null;
  const node = clusterNodesOf(client, parts).find(({ id, isFailed }) => id === leader && !isFailed);
  return node === undefined ? null : { type: 'error', text: `MOVED ${slot} ${node.host}:${node.port}` };
}
