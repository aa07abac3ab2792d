/**
 * The cluster ports of all members. At its cluster port a node answers as one master of a Redis Cluster (`master_share.ts`),
 * while at its first port it answers for the whole cluster. One port cannot do both: the connections of a cluster client look
 * like any other.
 *
 * The ports are advertised only while no reachable member lacks one, since a client must find masters of one kind. A node
 * with a cluster port announces it over each new link, and asks for the peer's: `[63, port or 0, asks]`.
 */

import { decodeNumber } from '../../../kv/requests/field_codecs.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import type { Bus } from '../../peers/bus.ts';
import { messageTypes, type NodeMessage } from '../../peers/node_messages.ts';

const MessageType = messageTypes({ ClusterPort: 63 });

const NONE = 0;

export class ClusterPorts {
  /** 0 if this node has none. */
  readonly own: number;
  readonly #id: NodeId;
  readonly #bus: Bus;
  readonly #announced = new Map<NodeId, number>();

  constructor({ id, clusterPort = NONE }: Pick<NodeOptions, 'id' | 'clusterPort'>, bus: Bus) {
    this.own = clusterPort;
    this.#id = id;
    this.#bus = bus;
    bus.on(MessageType.ClusterPort, (from, message) => this.#onAnnounced(from, message));
  }

  /** The reachable members that are known to have no cluster port. */
  get lacking(): NodeId[] {
    const bus = this.#bus;
    // Only a node with a cluster port is sure to announce itself unasked.
    const others = bus.peers.filter(
      (peer) => bus.isUp(peer) && (this.#announced.get(peer) ?? this.own) === NONE,
    );
    return [...(this.own === NONE ? [this.#id] : []), ...others].sort((a, b) => a - b);
  }

  get areAdvertised(): boolean {
    return this.lacking.length === 0;
  }

  /** Null for a member that has not announced one since this node started. */
  portOf(id: NodeId): number | null {
    return (id === this.#id ? this.own : this.#announced.get(id)) || null;
  }

  onLinkUp(peer: NodeId): void {
    // The peer may have restarted with a cluster port.
    if (this.#announced.get(peer) === NONE) this.#announced.delete(peer);
    if (this.own !== NONE || this.#announced.has(peer)) this.#announce(peer, 'and-ask');
  }

  #onAnnounced(from: NodeId, [, port, asks]: NodeMessage): void {
    this.#announced.set(from, decodeNumber(port));
    if (asks === true) this.#announce(from, 'only');
  }

  #announce(to: NodeId, how: 'and-ask' | 'only'): void {
    this.#bus.send(to, [MessageType.ClusterPort, this.own, how === 'and-ask']);
  }
}
