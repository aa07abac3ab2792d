/**
 * Term and vote must be durable before a message depends on them (Raft paper, figure 2). This check reads each message as it
 * is sent, because a crash at the revealing moment is rare.
 */
import type {
  Address,
  Connection,
  ConnectionHandler,
  Listener,
  Network,
} from '../../../../src/io/network.ts';
import type { GroupId } from '../../../../src/log/entry.ts';
import { decodeMessage } from '../../../../src/replica/message_codec.ts';
import type { HostedGroup } from '../../../../src/server/cluster/groups/hosted_group.ts';
import { type PeerFrame, PeerFrameReader, PREAMBLE } from '../../../../src/server/peers/peer_protocol.ts';

const FRAME_BYTES_MAX = 64 * 1024 * 1024;

/** Passes the frame of each frame that is written on an outgoing connection to `onFrame`. */
export class WatchedNetwork implements Network {
  readonly #network: Network;
  readonly #onFrame: (to: Address, frame: PeerFrame) => void;

  constructor(network: Network, onFrame: (to: Address, frame: PeerFrame) => void) {
    this.#network = network;
    this.#onFrame = onFrame;
  }

  listen(
    address: Address,
    onConnection: (connection: Connection) => void,
    onError: (error: Error) => void,
  ): Listener {
    return this.#network.listen(address, onConnection, onError);
  }

  connect(address: Address, handler: ConnectionHandler): Connection {
    return new WatchedConnection(this.#network.connect(address, handler), (frame) =>
      this.#onFrame(address, frame),
    );
  }
}

class WatchedConnection implements Connection {
  readonly #connection: Connection;
  readonly #onFrame: (frame: PeerFrame) => void;
  readonly #reader = new PeerFrameReader(FRAME_BYTES_MAX);
  #preambleLeft = PREAMBLE.length;

  constructor(connection: Connection, onFrame: (frame: PeerFrame) => void) {
    this.#connection = connection;
    this.#onFrame = onFrame;
  }

  get remote(): string {
    return this.#connection.remote;
  }

  get handler(): ConnectionHandler {
    return this.#connection.handler;
  }

  set handler(handler: ConnectionHandler) {
    this.#connection.handler = handler;
  }

  get bufferedBytes(): number {
    return this.#connection.bufferedBytes;
  }

  write(bytes: Uint8Array): boolean {
    this.#reader.push(bytes.slice(this.#preambleLeft));
    this.#preambleLeft = Math.max(0, this.#preambleLeft - bytes.length);
    for (let frame = this.#reader.next(); frame !== null; frame = this.#reader.next()) this.#onFrame(frame);
    return this.#connection.write(bytes);
  }

  pause(): void {
    this.#connection.pause();
  }

  resume(): void {
    this.#connection.resume();
  }

  close(): void {
    this.#connection.close();
  }

  destroy(): void {
    this.#connection.destroy();
  }
}

/** Describes a message that depends on a term or vote that is not durable in its group, or returns null. */
export function findMessageBeforeDurable(
  frame: PeerFrame,
  to: number,
  groups: ReadonlyMap<GroupId, HostedGroup>,
): string | null {
  const hosted = frame.kind === 'raft' ? groups.get(frame.group) : undefined;
  if (frame.kind !== 'raft' || hosted === undefined) return null;
  const { replica, hardState, log } = hosted;
  const { durable } = hardState;
  if (replica.raft.term === durable.term && replica.raft.vote === durable.vote) return null;
  // A node restarts in at least the term of its last durable entry.
  const logTerm = log.termAt(log.durableIndex);
  const message = decodeMessage(frame.message);
  // Pre-votes promise nothing.
  if (message.type === 'pre-vote' || message.type === 'pre-vote-reply') return null;
  const isVote = message.type === 'vote-reply' && message.granted;
  const isKept = isVote
    ? message.term === durable.term && durable.vote === to
    : message.term <= Math.max(durable.term, logTerm);
  if (isKept) return null;
  const what = `${message.type} of term ${message.term} to node ${to}`;
  return `${what}, while term ${durable.term} and vote ${durable.vote} are durable`;
}
