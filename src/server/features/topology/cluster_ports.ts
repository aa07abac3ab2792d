/**
 * The cluster ports of all members. At its cluster port a node answers as one master of a Redis Cluster (`master_share.ts`),
 * while at its first port it answers for the whole cluster. One port cannot do both: the connections of a cluster client look
 * like any other.
 *
 * The ports are advertised only while no reachable member lacks one, since a client must find masters of one kind. A node
 * with a cluster port announces it over each new link, and asks for the peer's: `[63, port or 0, asks]`, in a `snapshot` frame.
 */

import { PeerRevision } from '../../../base/peer_revision.ts';
import { decodeNumber } from '../../../kv/requests/field_codecs.ts';
import type { NodeId } from '../../../raft/message.ts';
import { FIRST_GROUP, type NodeOptions } from '../../options/node_options.ts';
import { NodeMessage } from '../../peers/node_messages.ts';
import type { Peers } from '../../peers/peers.ts';

const NONE = 0;

type Links = Pick<Peers, 'linked' | 'isUp' | 'peerRevisionOf' | 'send'>;

export class ClusterPorts {
  /** 0 if this node has none. */
  readonly own: number;
  readonly #id: NodeId;
  readonly #peers: Links;
  readonly #announced = new Map<NodeId, number>();

  constructor({ id, clusterPort = NONE }: Pick<NodeOptions, 'id' | 'clusterPort'>, peers: Links) {
    this.own = clusterPort;
    this.#id = id;
    this.#peers = peers;
  }

  /** The reachable members that are known to have no cluster port. */
  get lacking(): NodeId[] {
    const peers = this.#peers;
    const others = [...peers.linked()].filter(
      (peer) =>
        peers.isUp(peer) &&
        (peers.peerRevisionOf(peer) < PeerRevision.ClusterPorts ||
          // Only a node with a cluster port is sure to announce itself unasked.
          (this.#announced.get(peer) ?? this.own) === NONE),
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

  /** Ignores messages of other types. @throws EnvelopeError `FORMAT` */
  onMessage(from: NodeId, [type, port, asks]: readonly unknown[]): void {
    if (type !== NodeMessage.ClusterPort) return;
    this.#announced.set(from, decodeNumber(port));
    if (asks === true) this.#announce(from, 'only');
  }

  #announce(to: NodeId, how: 'and-ask' | 'only'): void {
    const message = [NodeMessage.ClusterPort, this.own, how === 'and-ask'];
    this.#peers.send(to, { kind: 'snapshot', group: FIRST_GROUP, message });
  }
}
