/**
 * Makes a SCAN cursor work at every node, since a pool of connections behind a balancer sends each page elsewhere.
 *
 * A node sends its new cursors to all peers, so they outlive it, and sends the unused ones again over each new link. No reply
 * waits for that. So a client may be faster than the message: a node that does not know a cursor asks its peers before it
 * refuses. Cursors are not logged, which keeps a scan a read.
 */

import type { Clock } from '../../../io/clock.ts';
import { decodeBytes, decodeList, decodeNumber, decodeText } from '../../../kv/requests/field_codecs.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { Bus, CancelQuestion, Query } from '../../peers/bus.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import { bytesOfCursor, type Cursor, type CursorTable } from './cursor_table.ts';

const MessageType = messageTypes({ CursorNews: 60, CursorQuestion: 61, CursorAnswer: 62 });

/** One message has the latest cursors that fit into this. Peers ask for the others. */
const NEWS_BYTES_MAX = 512 * 1024;
const WAIT_MS = 1000;

/** The question has the numbers of cursors, and the answer those that its sender knows. */
const LOOKUP: Query<unknown> = {
  question: MessageType.CursorQuestion,
  answer: MessageType.CursorAnswer,
  decode: ([rows]) => rows,
};

interface Lookup {
  readonly numbers: readonly bigint[];
  readonly end: () => void;
}

export class CursorExchange {
  readonly #table: CursorTable;
  readonly #bus: Bus;
  readonly #clock: Clock;
  /** The news that are not sent yet. A script's loop uses most of its cursors before then. */
  readonly #issued = new Map<bigint, Cursor>();
  #used: number[] = [];
  #isSendPlanned = false;
  readonly #lookups = new Set<Lookup>();
  #nextId = 0;
  #isStopped = false;

  constructor(table: CursorTable, bus: Bus, clock: Clock) {
    this.#table = table;
    this.#bus = bus;
    this.#clock = clock;
    bus.answer(
      LOOKUP,
      ([numbers], reply) =>
        reply([encodeLatest(decodeNumbers(numbers).flatMap((number) => table.get(number) ?? []))]),
      // The client will try again.
      (rows) => this.#learn(rows),
    );
    bus.on(MessageType.CursorNews, (_from, [, issued, used]) => {
      for (const number of decodeNumbers(used)) table.markUsed(number);
      this.#learn(issued);
    });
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
    const bus = this.#bus;
    const up = bus.peers.filter((peer) => bus.isUp(peer));
    // A node that has just started waits for its links.
    const asked = up.length === 0 ? bus.peers : up;
    if (asked.length === 0 || this.#isStopped) {
      done();
      return;
    }
    let cancel: CancelQuestion = () => {};
    const end = (): void => {
      if (!this.#lookups.delete(lookup)) return;
      cancel();
      done();
    };
    const lookup = { numbers, end };
    this.#lookups.add(lookup);
    cancel = bus.ask(LOOKUP, {
      id: this.#nextId++,
      to: asked,
      fields: [numbers.map(Number)],
      waitMs: WAIT_MS,
      onAnswer: (_from, rows) => this.#learn(rows),
      done: end,
    });
  }

  onLinkUp(peer: NodeId): void {
    const { unused } = this.#table;
    if (unused.length > 0) this.#bus.send(peer, [MessageType.CursorNews, encodeLatest(unused), []]);
  }

  stop(): void {
    this.#sendNews();
    this.#isStopped = true;
    for (const { end } of this.#lookups) end();
  }

  #learn(rows: unknown): void {
    const table = this.#table;
    for (const [number, key, user, share, ...place] of decodeList(rows).map(decodeList)) {
      const held =
        place.length < 2 ? undefined : { rows: decodeNumber(place[0]), block: decodeNumber(place[1]) };
      table.learn(decodeCursorNumber(number), decodeBytes(key), decodeText(user), decodeNumber(share), held);
    }
    for (const { numbers, end } of [...this.#lookups])
      if (numbers.every((number) => table.get(number) !== undefined)) end();
  }

  #planSend(): void {
    if (!this.#isSendPlanned) this.#clock.later(this.#sendNews);
    this.#isSendPlanned = true;
  }

  readonly #sendNews = (): void => {
    this.#isSendPlanned = false;
    if (this.#issued.size + this.#used.length === 0) return;
    const news = [MessageType.CursorNews, encodeLatest([...this.#issued.values()]), this.#used];
    this.#issued.clear();
    this.#used = [];
    for (const peer of this.#bus.peers) this.#bus.send(peer, news);
  };
}

function encodeLatest(cursors: readonly Cursor[]): unknown[] {
  let bytes = 0;
  const lastLeftOut = cursors.findLastIndex((cursor) => {
    bytes += bytesOfCursor(cursor) + cursor.user.length;
    return bytes > NEWS_BYTES_MAX;
  });
  return cursors
    .slice(lastLeftOut + 1)
    .map(({ number, key, user, share, held }) => [
      Number(number),
      key,
      user,
      share,
      ...(held ? [held.rows, held.block] : []),
    ]);
}

function decodeNumbers(raw: unknown): bigint[] {
  return decodeList(raw).map(decodeCursorNumber);
}

function decodeCursorNumber(raw: unknown): bigint {
  return BigInt(decodeNumber(raw));
}
