/** The CLUSTER commands. They present an unsplit group as a Redis Cluster with one shard, whose master is the leader. */

import { SLOTS, slotOf } from '../../../codec/slots.ts';
import { printable } from '../../../protocol/arguments.ts';
import { codedReply, errorReply, replyOf } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Handler } from '../feature.ts';
import { formatFields } from '../fields.ts';
import { type ClusterNode, clusterNodesOf, nameOf, type TopologyParts } from './cluster_nodes.ts';
import { SHARD_CLUSTER_HANDLERS } from './split_cluster.ts';

const DOWN = codedReply('CLUSTERDOWN', 'The cluster is down: no leader');

/** Returns the members with the leader first, or an empty list if there is no leader. */
function nodesOf(client: ClientState, parts: TopologyParts): ClusterNode[] {
  const { leader } = parts.shards.first.replica.raft;
  const nodes = clusterNodesOf(client, parts).map((node) =>
    node.id === leader ? { ...node, isFailed: false } : node,
  );
  return nodes.some(({ id }) => id === leader)
    ? nodes.sort((a, b) => Number(b.id === leader) - Number(a.id === leader))
    : [];
}

const ONE_SHARD = {
  'cluster|slots': (_none, client, parts) => {
    const nodes = nodesOf(client, parts).filter(({ isFailed }) => !isFailed);
    return nodes.length === 0
      ? DOWN
      : replyOf([[0, SLOTS - 1, ...nodes.map(({ host, port, name }) => [host, port, name, {}])]]);
  },
  'cluster|shards': (_none, client, parts) => {
    const nodes = nodesOf(client, parts).map(({ name, host, port, isFailed }, at) => ({
      id: name,
      port,
      ...(client.connection.tls && { 'tls-port': port }),
      ip: host,
      endpoint: host,
      role: at === 0 ? 'master' : 'replica',
      'replication-offset': parts.shards.first.replica.raft.commitIndex,
      health: isFailed ? 'failed' : 'online',
    }));
    return nodes.length === 0 ? DOWN : replyOf([{ slots: [0, SLOTS - 1], nodes }]);
  },
  'cluster|nodes': (_none, client, parts) => {
    const { term } = parts.shards.first.replica.raft;
    const lines = nodesOf(client, parts).map(({ name, host, port, isSelf, isFailed }, at, [master]) => {
      const flags = `${isSelf ? 'myself,' : ''}${at === 0 ? 'master' : 'slave'}${isFailed ? ',fail' : ''}`;
      const link = `${isFailed ? 'disconnected' : 'connected'}${at === 0 ? ` 0-${SLOTS - 1}` : ''}`;
      return `${name} ${host}:${port}@${port} ${flags} ${at === 0 ? '-' : master.name} 0 0 ${term} ${link}\n`;
    });
    return lines.length === 0 ? DOWN : { type: 'verbatim', text: lines.join('') };
  },
  'cluster|info': (_none, _client, { shards }) => {
    const { leader, term, configuration } = shards.first.replica.raft;
    const served = leader === null ? 0 : SLOTS;
    const text = formatFields({
      cluster_state: leader === null ? 'fail' : 'ok',
      cluster_slots_assigned: SLOTS,
      cluster_slots_ok: served,
      cluster_slots_pfail: 0,
      cluster_slots_fail: SLOTS - served,
      cluster_known_nodes: configuration.members.length,
      cluster_size: 1,
      cluster_current_epoch: term,
      cluster_my_epoch: term,
    });
    return { type: 'verbatim', text };
  },
} satisfies Record<string, Handler<TopologyParts>>;

/** The lines of CLUSTER NODES that name this master. */
const replicas: Handler<TopologyParts> = ([word], client, parts) => {
  const nodes = mapHandler('cluster|nodes')([], client, parts);
  if (nodes.type !== 'verbatim') return nodes;
  const [name, rows] = [
    printable(word),
    String(nodes.text)
      .trim()
      .split('\n')
      .map((line) => line.split(' ')),
  ];
  const master = rows.find((row) => row[0] === name);
  if (master === undefined) return errorReply(`Unknown node ${name}`);
  if (master[3] !== '-') return errorReply('The specified node is not a master');
  return replyOf(rows.filter((row) => row[3] === name).map((row) => row.join(' ')));
};

export const CLUSTER_HANDLERS = {
  'cluster|keyslot': ([key]) => replyOf(slotOf(key)),
  'cluster|myid': (_none, _client, { options }) => replyOf(nameOf(options.id)),
  // After a split each node appears as a shard of its own.
  'cluster|myshardid': (_none, _client, { options, shards }) =>
    replyOf(nameOf(shards.map.isSplit ? options.id : 0)),
  'cluster|replicas': replicas,
  'cluster|slots': mapHandler('cluster|slots'),
  'cluster|shards': mapHandler('cluster|shards'),
  'cluster|nodes': mapHandler('cluster|nodes'),
  'cluster|info': mapHandler('cluster|info'),
} satisfies Record<string, Handler<TopologyParts>>;

function mapHandler(name: keyof typeof ONE_SHARD): Handler<TopologyParts> {
  return (args, client, parts) => {
    const { isSplit } = parts.shards.map;
    // People and tools also read CLUSTER NODES and INFO, and might not follow MOVED.
    if (isSplit && (name === 'cluster|slots' || name === 'cluster|shards')) client.followsMoved = true;
    return (isSplit ? SHARD_CLUSTER_HANDLERS : ONE_SHARD)[name](args, client, parts);
  };
}
