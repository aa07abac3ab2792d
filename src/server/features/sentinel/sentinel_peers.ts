/**
 * What the sentinels of a cluster share. A client asks one node, connects to the master that it names, and listens at any of
 * them. So every node must learn under which name it has asked.
 *
 * The message is `[64, sentinel port or 0, names]`.
 */

import { decodeList, decodeNumber, decodeText } from '../../../kv/requests/field_codecs.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { NodeOptions } from '../../options/node_options.ts';
import type { Bus } from '../../peers/bus.ts';
import { messageTypes, type NodeMessage } from '../../peers/node_messages.ts';

const MessageType = messageTypes({ Sentinel: 64 });

/** Each name costs each subscriber a message at a switch. */
const NAMES_MAX = 32;

export class SentinelPeers {
  /** The names that clients have asked any node for, the most recent last. */
  readonly askedNames = new Set<string>();
  readonly #options: NodeOptions;
  readonly #bus: Bus;
  readonly #ports = new Map<NodeId, number>();

  constructor(options: NodeOptions, bus: Bus) {
    this.#options = options;
    this.#bus = bus;
    bus.on(MessageType.Sentinel, (from, message) => this.#onMessage(from, message));
  }

  /** Null unless the peer has announced a sentinel port. */
  portOf(peer: NodeId): number | null {
    return this.#ports.get(peer) || null;
  }

  onNameAsked(name: string): void {
    const isNew = !this.askedNames.has(name);
    this.#remember(name);
    if (isNew) for (const peer of this.#bus.peers) this.#send(peer, [name]);
  }

  onLinkUp(peer: NodeId): void {
    if (this.#options.sentinelPort || this.askedNames.size > 0) this.#send(peer, [...this.askedNames]);
  }

  #onMessage(from: NodeId, [, port, names]: NodeMessage): void {
    this.#ports.set(from, decodeNumber(port));
    for (const name of decodeList(names)) this.#remember(decodeText(name));
  }

  #remember(name: string): void {
    const names = this.askedNames;
    names.delete(name);
    const [oldest] = names.add(name);
    if (names.size > NAMES_MAX) names.delete(oldest);
  }

  #send(to: NodeId, names: readonly string[]): void {
    this.#bus.send(to, [MessageType.Sentinel, this.#options.sentinelPort ?? 0, names]);
  }
}
