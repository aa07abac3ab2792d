/**
 * Fetches the pieces of long answers from the node that holds them, which may be this one, and serves this node's to its peers. The
 * holder need not lead any more, since its state is pinned.
 *
 * The messages travel in `snapshot` frames, and a request is repeated if its piece does not come:
 *
 *     [Read, id, number, bytes]    [Piece, id, number, items or null, isLast]    [Touch, id]    [Close, id]
 */

import type { Clock, Timer } from '../../io/clock.ts';
import type { Piece } from '../../kv/reads/long_answer.ts';
import { decodeList, decodeNumber } from '../../kv/requests/field_codecs.ts';
import type { PieceSource } from '../../kv/requests/result.ts';
import { decodeResult, encodeResult } from '../../kv/requests/result_codec.ts';
import type { NodeId } from '../../raft/message.ts';
import { type OnPiece, OpenAnswers } from '../../replica/open_answers.ts';
import { memoryPlan } from '../options/memory_plan.ts';
import { FIRST_GROUP, type NodeOptions } from '../options/node_options.ts';
import { NodeMessage } from '../peers/node_messages.ts';
import type { Peers } from '../peers/peers.ts';

/** The wait for a peer's piece doubles with each attempt, 15 s in all. */
const FIRST_WAIT_MS = 1000;
const ATTEMPTS = 4;
/** Pinned memtables may take this share of the clients' memory, beyond what the stores themselves may have. */
const PINNED_SHARE = 0.25;

interface Fetch {
  readonly node: NodeId;
  readonly number: number;
  readonly done: OnPiece;
  readonly timer: Timer;
}

export class PieceExchange {
  readonly answers: OpenAnswers;
  readonly #self: NodeId;
  readonly #clock: Clock;
  readonly #peers: Pick<Peers, 'send'>;
  /** The requests to peers, by the id of their answer. */
  readonly #fetches = new Map<number, Fetch>();

  constructor(options: NodeOptions, peers: Pick<Peers, 'send'>, onFailure: (error: Error) => void) {
    const { memtables, clients } = memoryPlan(options);
    this.answers = new OpenAnswers({
      ...options,
      pinnedBytesMax: memtables + PINNED_SHARE * clients,
      onFailure,
    });
    this.#self = options.id;
    this.#clock = options.clock;
    this.#peers = peers;
  }

  /** Fetches the pieces of a source one at a time, numbered from 1. `done` may be called before this returns. */
  fetch(source: PieceSource, number: number, bytes: number, done: OnPiece): void {
    const { node, id } = source;
    const ask = (attempt: number): void => {
      const timer = this.#clock.after(FIRST_WAIT_MS * 2 ** attempt, () => {
        if (attempt + 1 < ATTEMPTS) ask(attempt + 1);
        else this.#endFetch(id)?.done(null);
      });
      this.#fetches.set(id, { node, number, done, timer });
      this.#send(node, [NodeMessage.PieceRead, id, number, bytes]);
    };
    if (node === this.#self) this.answers.read(id, number, bytes, done);
    else ask(0);
  }

  /** Keeps an answer from lapsing. */
  touch({ node, id }: PieceSource): void {
    if (node === this.#self) this.answers.touch(id);
    else this.#send(node, [NodeMessage.PieceTouch, id]);
  }

  close({ node, id }: PieceSource): void {
    this.#endFetch(id);
    if (node === this.#self) this.answers.close(id);
    else this.#send(node, [NodeMessage.PieceClose, id]);
  }

  /** Ignores messages of other types. @throws EnvelopeError `FORMAT` */
  onMessage(from: NodeId, [type, ...fields]: readonly unknown[]): void {
    const [id, number, content, isLast] = fields;
    switch (type) {
      case NodeMessage.PieceRead:
        this.answers.read(decodeNumber(id), decodeNumber(number), decodeNumber(content), (piece) => {
          const items = piece?.items.map(encodeResult) ?? null;
          this.#send(from, [NodeMessage.Piece, id, number, items, piece?.isLast === true]);
        });
        return;
      case NodeMessage.Piece: {
        const fetch = this.#fetches.get(decodeNumber(id));
        if (fetch?.node !== from || fetch.number !== number) return;
        const items = content === null ? null : decodeList(content).map(decodeResult);
        const piece: Piece | null = items && { type: 'piece', items, isLast: isLast === true };
        this.#endFetch(decodeNumber(id))?.done(piece);
        return;
      }
      case NodeMessage.PieceTouch:
        this.answers.touch(decodeNumber(id));
        return;
      case NodeMessage.PieceClose:
        this.answers.close(decodeNumber(id));
    }
  }

  #send(to: NodeId, message: readonly unknown[]): void {
    this.#peers.send(to, { kind: 'snapshot', group: FIRST_GROUP, message });
  }

  #endFetch(id: number): Fetch | undefined {
    const fetch = this.#fetches.get(id);
    fetch?.timer.cancel();
    this.#fetches.delete(id);
    return fetch;
  }
}
