/**
 * Makes the held rows of a cursor work at every node. The first block goes to all peers at once, so a short answer outlives its node.
 * A node asks its peers for the other blocks when a client needs them.
 */

import { decodeBytes, decodeList, decodeNumber } from '../../../kv/requests/field_codecs.ts';
import type { Bus, Query } from '../../peers/bus.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import type { CursorTable } from './cursor_table.ts';
import type { BlockPlace, HeldRows, Piece } from './held_rows.ts';

const MessageType = messageTypes({ RowsNews: 65, RowsQuestion: 66, RowsAnswer: 67, RowsGone: 68 });

/** A page may begin at the end of a block. */
const ASKED_BLOCKS = 2;
/** A longer block has a very long row, and stays at its node. */
const BLOCK_BYTES_MAX = 1024 * 1024;
const WAIT_MS = 1000;

const LOOKUP: Query<Piece | null> = {
  question: MessageType.RowsQuestion,
  answer: MessageType.RowsAnswer,
  decode: (fields) => (fields.length === 0 ? null : decodePiece(fields)),
};

export class RowExchange {
  readonly #rows: HeldRows;
  readonly #bus: Bus;

  constructor(table: CursorTable, rows: HeldRows, bus: Bus) {
    this.#rows = rows;
    this.#bus = bus;
    const toAll = (type: number, fields: readonly unknown[]): void => {
      if (fields.length > 0) for (const peer of bus.peers) bus.send(peer, [type, ...fields]);
    };
    bus.answer(LOOKUP, ([number, block], reply) =>
      reply(
        encodePiece(rows.piece({ rows: decodeNumber(number), block: decodeNumber(block) }, ASKED_BLOCKS)),
      ),
    );
    bus.on(MessageType.RowsNews, (_from, [, ...fields]) => rows.hold(decodePiece(fields)));
    bus.on(MessageType.RowsGone, (_from, [, number, cursor]) => {
      rows.drop(decodeNumber(number));
      table.forget(BigInt(decodeNumber(cursor)));
    });
    table.onHeld = (place) => toAll(MessageType.RowsNews, encodePiece(rows.piece(place, 1)));
    table.onGone = (number, cursor) => toAll(MessageType.RowsGone, [number, Number(cursor)]);
  }

  /** Gets the block from a peer that has it. Calls `done` once, possibly before returning. */
  fetch(place: BlockPlace, done: () => void): void {
    let isDone = false;
    const end = (): void => {
      if (isDone) return;
      isDone = true;
      done();
    };
    this.#bus.ask(LOOKUP, {
      fields: [place.rows, place.block],
      waitMs: WAIT_MS,
      onAnswer: (_from, piece) => {
        if (piece === null || isDone) return;
        this.#rows.hold(piece);
        end();
      },
      done: end,
    });
  }
}

function encodePiece(piece: Piece | null): unknown[] {
  if (piece === null || piece.blocks[0].length > BLOCK_BYTES_MAX) return [];
  const { rows, block, idleMs, revision, blocks } = piece;
  return [rows, block, idleMs, revision, blocks.filter(({ length }) => length <= BLOCK_BYTES_MAX)];
}

function decodePiece(fields: readonly unknown[]): Piece {
  const [rows, block, idleMs, revision] = [0, 1, 2, 3].map((at) => decodeNumber(fields[at]));
  return { rows, block, idleMs, revision, blocks: decodeList(fields[4]).map(decodeBytes) };
}
