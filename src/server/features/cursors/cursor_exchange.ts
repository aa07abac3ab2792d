/**
 * Makes a SCAN cursor work at every node, since a pool of connections behind a balancer sends each page elsewhere.
 *
 * A node sends its new cursors to all peers, so they outlive it, and sends the unused ones again over each new link. No reply
 * waits for that. So a client may be faster than the message: a node that does not know a cursor asks its peers before it
 * refuses. Cursors are not logged, which keeps a scan a read.
 *
 * The messages travel in `snapshot` frames, whose unknown types every node ignores: see docs/formats.md.
 */

import { PeerRevision } from '../../../base/peer_revision.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { decodeBytes, decodeList, decodeNumber, decodeText } from '../../../kv/requests/field_codecs.ts';
import type { NodeId } from '../../../raft/message.ts';
import { FIRST_GROUP } from '../../options/node_options.ts';
import { NodeMessage } from '../../peers/node_messages.ts';
import type { Peers } from '../../peers/peers.ts';
import { bytesOfCursor, type Cursor, type CursorTable } from './cursor_table.ts';

/** One message has the latest cursors that fit into this. Peers ask for the others. */
const NEWS_BYTES_MAX = 512 * 1024;
const WAIT_MS = 1000;

interface Question {
  readonly numbers: readonly bigint[];
  /** The peers whose answer is awaited. */
  readonly pending: Set<NodeId>;
  readonly timer: Timer;
  readonly done: () => void;
}

export interface CursorExchangeOptions {
  readonly clock: Clock;
  readonly peers: Pick<Peers, 'linked' | 'isUp' | 'peerRevisionOf' | 'send'>;
}

export class CursorExchange {
  readonly #table: CursorTable;
  readonly #options: CursorExchangeOptions;
  /** The news that are not sent yet. A script's loop uses most of its cursors before then. */
  readonly #issued = new Map<bigint, Cursor>();
  #used: number[] = [];
  #isSendPlanned = false;
  readonly #questions = new Map<number, Question>();
  #nextId = 0;
  #isStopped = false;

  constructor(table: CursorTable, options: CursorExchangeOptions) {
    this.#table = table;
    this.#options = options;
    table.onIssued = (cursor) => {
      this.#issued.set(cursor.number, cursor);
      this.#planSend();
    };
    table.onUsed = (number) => {
      if (!this.#issued.delete(number)) this.#used.push(Number(number));
      this.#planSend();
    };
  }

  /** Puts those of the cursors that a peer knows into the table. Calls `done` once, possibly before returning. */
  fetch(numbers: readonly bigint[], done: () => void): void {
    const { peers, clock } = this.#options;
    const linked = [...peers.linked()];
    const up = linked.filter((peer) => peers.isUp(peer));
    // A node that has just started waits for its links.
    const asked =
      up.length === 0
        ? linked
        : up.filter((peer) => peers.peerRevisionOf(peer) >= PeerRevision.SharedCursors);
    if (asked.length === 0 || this.#isStopped) {
      done();
      return;
    }
    const id = this.#nextId++;
    const timer = clock.after(WAIT_MS, () => this.#end(id));
    this.#questions.set(id, { numbers, pending: new Set(asked), timer, done });
    for (const peer of asked) this.#send(peer, [NodeMessage.CursorQuestion, id, numbers.map(Number)]);
  }

  onLinkUp(peer: NodeId): void {
    const { unused } = this.#table;
    if (unused.length > 0) this.#send(peer, [NodeMessage.CursorNews, encodeLatest(unused), []]);
    for (const [id, { numbers, pending }] of this.#questions)
      if (pending.has(peer)) this.#send(peer, [NodeMessage.CursorQuestion, id, numbers.map(Number)]);
  }

  /** Ignores messages of other types. @throws EnvelopeError `FORMAT` */
  onMessage(from: NodeId, [type, first, second]: readonly unknown[]): void {
    if (type === NodeMessage.CursorQuestion) {
      const known = decodeNumbers(second).flatMap((number) => this.#table.get(number) ?? []);
      this.#send(from, [NodeMessage.CursorAnswer, decodeNumber(first), encodeLatest(known)]);
    } else if (type === NodeMessage.CursorNews) {
      for (const number of decodeNumbers(second)) this.#table.markUsed(number);
      this.#learn(first);
    } else if (type === NodeMessage.CursorAnswer) {
      this.#questions.get(decodeNumber(first))?.pending.delete(from);
      this.#learn(second);
    }
  }

  stop(): void {
    this.#sendNews();
    this.#isStopped = true;
    for (const id of [...this.#questions.keys()]) this.#end(id);
  }

  #learn(rows: unknown): void {
    const table = this.#table;
    for (const [number, key, user, share] of decodeList(rows).map(decodeList))
      table.learn(decodeCursorNumber(number), decodeBytes(key), decodeText(user), decodeNumber(share));
    for (const [id, { numbers, pending }] of [...this.#questions])
      if (pending.size === 0 || numbers.every((number) => table.get(number) !== undefined)) this.#end(id);
  }

  #end(id: number): void {
    const question = this.#questions.get(id);
    this.#questions.delete(id);
    question?.timer.cancel();
    question?.done();
  }

  #planSend(): void {
    if (!this.#isSendPlanned) this.#options.clock.later(this.#sendNews);
    this.#isSendPlanned = true;
  }

  readonly #sendNews = (): void => {
    this.#isSendPlanned = false;
    if (this.#issued.size + this.#used.length === 0) return;
    const news = [NodeMessage.CursorNews, encodeLatest([...this.#issued.values()]), this.#used];
    this.#issued.clear();
    this.#used = [];
    for (const peer of this.#options.peers.linked()) this.#send(peer, news);
  };

  #send(to: NodeId, message: readonly unknown[]): void {
    if (!this.#isStopped) this.#options.peers.send(to, { kind: 'snapshot', group: FIRST_GROUP, message });
  }
}

function encodeLatest(cursors: readonly Cursor[]): unknown[] {
  let bytes = 0;
  const lastLeftOut = cursors.findLastIndex((cursor) => {
    bytes += bytesOfCursor(cursor) + cursor.user.length;
    return bytes > NEWS_BYTES_MAX;
  });
  return cursors
    .slice(lastLeftOut + 1)
    .map(({ number, key, user, share }) => [Number(number), key, user, share]);
}

function decodeNumbers(raw: unknown): bigint[] {
  return decodeList(raw).map(decodeCursorNumber);
}

function decodeCursorNumber(raw: unknown): bigint {
  return BigInt(decodeNumber(raw));
}
