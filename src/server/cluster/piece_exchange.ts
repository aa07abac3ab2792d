/**
 * Fetches the pieces of long answers from the node that holds them, which may be this one, and serves this node's to its peers. The
 * holder need not lead any more, since its state is pinned.
 *
 * A request is repeated if its piece does not come:
 *
 *     [Read, id, number, bytes]    [Piece, id, number, items or null, isLast]    [Touch, id]    [Close, id]
 */

import { containDefect } from '../../base/defects.ts';
import { maybe } from '../../base/rare.ts';
import type { Piece } from '../../kv/reads/long_answer.ts';
import { decodeList, decodeNumber } from '../../kv/requests/field_codecs.ts';
import type { PieceSource } from '../../kv/requests/result.ts';
import { decodeResult, encodeResult } from '../../kv/requests/result_codec.ts';
import type { NodeId } from '../../raft/message.ts';
import { type OnPiece, OpenAnswers } from '../../replica/open_answers.ts';
import { memoryPlan } from '../options/memory_plan.ts';
import type { NodeOptions } from '../options/node_options.ts';
import type { Bus, CancelQuestion, Query } from '../peers/bus.ts';
import { messageTypes } from '../peers/node_messages.ts';

const MessageType = messageTypes({ PieceRead: 50, Piece: 51, PieceTouch: 52, PieceClose: 53 });

/** The wait for a peer's piece doubles with each attempt, 15 s in all. */
const FIRST_WAIT_MS = 1000;
const ATTEMPTS = 4;
/** Pinned memtables may take this share of the clients' memory, beyond what the stores themselves may have. */
const PINNED_SHARE = 0.25;

/** A caller that can repeat its read elsewhere need not wait for a holder whose link is down. */
export type Patience = 'all-attempts' | 'while-linked';

const NEXT_PIECE: Query<Piece | null> = {
  question: MessageType.PieceRead,
  answer: MessageType.Piece,
  decode: ([, items, isLast]) =>
    items === null
      ? null
      : { type: 'piece', items: decodeList(items).map(decodeResult), isLast: isLast === true },
};

export class PieceExchange {
  readonly answers: OpenAnswers;
  readonly #self: NodeId;
  readonly #bus: Bus;
  /** The requests to peers, by the id of their answer. */
  readonly #fetches = new Map<number, CancelQuestion>();

  constructor(options: NodeOptions, bus: Bus, onFailure: (error: Error) => void) {
    const { memtables, clients } = memoryPlan(options);
    this.answers = new OpenAnswers({
      ...options,
      pinnedBytesMax: memtables + PINNED_SHARE * clients,
      onFailure,
    });
    this.#self = options.id;
    this.#bus = bus;
    bus.answer(NEXT_PIECE, ([number, bytes], reply, id) =>
      this.answers.read(
        id,
        decodeNumber(number),
        decodeNumber(bytes),
        endingAtDefect((piece) =>
          reply([number, piece?.items.map(encodeResult) ?? null, piece?.isLast === true]),
        ),
      ),
    );
    bus.on(MessageType.PieceTouch, (_from, [, id]) => this.answers.touch(decodeNumber(id)));
    bus.on(MessageType.PieceClose, (_from, [, id]) => this.answers.close(decodeNumber(id)));
  }

  /** Fetches the pieces of a source one at a time, numbered from 1. `done` may be called before this returns. */
  fetch(source: PieceSource, number: number, bytes: number, patience: Patience, take: OnPiece): void {
    const { node, id } = source;
    const done = endingAtDefect(take);
    const ask = (attempt: number): void => {
      const cancel = this.#bus.ask(NEXT_PIECE, {
        id,
        to: [node],
        fields: [number, bytes],
        waitMs: FIRST_WAIT_MS * 2 ** attempt,
        accepts: ([answered]) => answered === number,
        done: (pieces) => {
          this.#fetches.delete(id);
          const mayCome = attempt + 1 < ATTEMPTS && (patience === 'all-attempts' || this.#bus.isUp(node));
          if (pieces.size === 0 && mayCome) ask(attempt + 1);
          else done(pieces.get(node) ?? null);
        },
      });
      this.#fetches.set(id, cancel);
      if (maybe('early-piece-repeat')) this.#bus.send(node, [MessageType.PieceRead, id, number, bytes]);
    };
    if (node === this.#self) this.answers.read(id, number, bytes, done);
    else if (patience === 'while-linked' && number === 1 && maybe('given-up-holder')) done(null);
    else ask(0);
  }

  /** Keeps an answer from lapsing. */
  touch({ node, id }: PieceSource): void {
    if (node === this.#self) this.answers.touch(id);
    else this.#bus.send(node, [MessageType.PieceTouch, id]);
  }

  close({ node, id }: PieceSource): void {
    this.#fetches.get(id)?.();
    this.#fetches.delete(id);
    if (node === this.#self) this.answers.close(id);
    else this.#bus.send(node, [MessageType.PieceClose, id]);
  }
}

/** An answer whose piece cannot be encoded ends early, like one whose holder is lost. */
function endingAtDefect(take: OnPiece): OnPiece {
  return (piece) => {
    try {
      take(piece);
    } catch (error) {
      if (piece === null || !containDefect(error, 'reply')) throw error;
      take(null);
    }
  };
}
