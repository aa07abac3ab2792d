/** The CLUSTER commands. They present the group as a Redis Cluster with one shard, whose master is the leader. */
import { parseAddress } from '../../base/address.ts';
import { codedReply, replyOf } from '../../protocol/reply.ts';
import type { NodeId } from '../../raft/message.ts';
import type { ClientState } from '../front/client_state.ts';
import type { FrontDoor, Handler } from '../front/front_door.ts';
import { formatFields } from './info.ts';

const SLOTS = 16_384;
const NAME_CHARACTERS = 40;
const [OPEN, CLOSE] = [0x7b, 0x7d];
/** Matches 0.0.0.0 and ::. Such a member runs on this machine, so it has the address that the client dialled. */
const WILDCARD = /^[0.:]+$/;
const DOWN = codedReply('CLUSTERDOWN', 'The cluster is down: no leader');

interface ShardNode {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly isSelf: boolean;
  readonly isFailed: boolean;
}

/** CRC-16/XMODEM of the key, or of the part in its first braces (Redis Cluster specification, "Key distribution model"). */
function slotOf(key: Uint8Array): number {
  const open = key.indexOf(OPEN);
  const close = open < 0 ? -1 : key.indexOf(CLOSE, open);
  let crc = 0;
  const hashed = close > open + 1 ? key.subarray(open + 1, close) : key;
  // Computes the CRC a byte at a time, since a key may have 16 MiB. The shifts are the terms of x^16 + x^12 + x^5 + 1.
  for (let at = 0; at < hashed.length; at++) {
    let top = (crc >> 8) ^ hashed[at];
    top ^= top >> 4;
    crc = ((crc << 8) ^ (top << 12) ^ (top << 5) ^ top) & 0xffff;
  }
  return crc & (SLOTS - 1);
}

function nameOf(id: NodeId): string {
  return id.toString(16).padStart(NAME_CHARACTERS, '0');
}

/** Returns the members with the leader first, or an empty list if there is no leader. */
function nodesOf({ group, connection }: ClientState, { node }: FrontDoor): ShardNode[] {
  const {
    leader,
    configuration: { members },
  } = group.replica.raft;
  if (!members.some(({ id }) => id === leader)) return [];
  const unreachable = String(node.status().unreachable).split(' ').map(Number);
  return members
    .toSorted((a, b) => Number(b.id === leader) - Number(a.id === leader))
    .flatMap(({ id, address }) => {
      const parsed = parseAddress(address.replace(/:0$/, `:${node.port()}`));
      return parsed.ok
        ? [
            {
              host: WILDCARD.test(parsed.value.host)
                ? (connection.localHost ?? parsed.value.host)
                : parsed.value.host,
              port: parsed.value.port,
              name: nameOf(id),
              isSelf: id === node.options.id,
              isFailed: id !== leader && unreachable.includes(id),
            },
          ]
        : [];
    });
}

export const CLUSTER_HANDLERS = {
  'cluster|keyslot': ([key]) => replyOf(slotOf(key)),
  'cluster|myid': (_none, _client, { node }) => replyOf(nameOf(node.options.id)),
  'cluster|slots': (_none, client, door) => {
    const nodes = nodesOf(client, door).filter(({ isFailed }) => !isFailed);
    return nodes.length === 0
      ? DOWN
      : replyOf([[0, SLOTS - 1, ...nodes.map(({ host, port, name }) => [host, port, name, {}])]]);
  },
  'cluster|shards': (_none, client, door) => {
    const nodes = nodesOf(client, door).map(({ name, host, port, isFailed }, at) => ({
      id: name,
      port,
      ...(client.connection.tls && { 'tls-port': port }),
      ip: host,
      endpoint: host,
      role: at === 0 ? 'master' : 'replica',
      'replication-offset': client.group.replica.raft.commitIndex,
      health: isFailed ? 'failed' : 'online',
    }));
    return nodes.length === 0 ? DOWN : replyOf([{ slots: [0, SLOTS - 1], nodes }]);
  },
  'cluster|nodes': (_none, client, door) => {
    const { term } = client.group.replica.raft;
    const lines = nodesOf(client, door).map(({ name, host, port, isSelf, isFailed }, at, [master]) => {
      const flags = `${isSelf ? 'myself,' : ''}${at === 0 ? 'master' : 'slave'}${isFailed ? ',fail' : ''}`;
      const link = `${isFailed ? 'disconnected' : 'connected'}${at === 0 ? ` 0-${SLOTS - 1}` : ''}`;
      return `${name} ${host}:${port}@${port} ${flags} ${at === 0 ? '-' : master.name} 0 0 ${term} ${link}\n`;
    });
    return lines.length === 0 ? DOWN : { type: 'verbatim', text: lines.join('') };
  },
  'cluster|info': (_none, { group }) => {
    const { leader, term, configuration } = group.replica.raft;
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
} satisfies Record<string, Handler>;
