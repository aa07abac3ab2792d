/**
 * Sends a reply that is too long for one frame to the proxy, as several responses to its call. The proxy always reads, so only the
 * connection sets the pace. It gives its client nothing before the last piece, and so can repeat the call if the answer ends early.
 */

import { RelayStatus } from '../../../wire/envelopedb_pb.ts';
import type { Body } from '../calls/call.ts';
import type { LongAnswerRest } from '../conversation/long_list.ts';

interface Sending {
  readonly id: number;
  /** Gets the last piece, or null if the answer has ended early. */
  readonly done: (last: Uint8Array | null) => void;
  isFetching: boolean;
}

export class RelayPieces {
  readonly #lists = new Map<LongAnswerRest, Sending>();
  readonly #send: (id: number, body: Body) => void;

  /** @param send It must lead to a call of `pump`. */
  constructor(send: (id: number, body: Body) => void) {
    this.#send = send;
  }

  /** The memory of the results that are still being sent. */
  get knownBytes(): number {
    let bytes = 0;
    if (this.#lists.size > 0) for (const { knownBytes } of this.#lists.keys()) bytes += knownBytes;
    return bytes;
  }

  /** @param head The bytes before the list's items. */
  start(id: number, head: Uint8Array, list: LongAnswerRest, done: Sending['done']): void {
    this.#lists.set(list, { id, done, isFetching: false });
    this.#sendPiece(id, head);
  }

  /** Fetches the next piece of each reply. Call it when the connection has room. */
  pump(): void {
    if (this.#lists.size === 0) return;
    for (const [list, sending] of this.#lists) {
      if (sending.isFetching) continue;
      sending.isFetching = true;
      list.next((bytes) => {
        sending.isFetching = false;
        if (bytes === null || list.isDone) this.end(list, bytes);
        else if (this.#lists.has(list)) this.#sendPiece(sending.id, bytes);
      }, 'while-linked');
    }
  }

  /** Idempotent. */
  end(list: LongAnswerRest, last: Uint8Array | null): void {
    const sending = this.#lists.get(list);
    this.#lists.delete(list);
    list.close();
    sending?.done(last);
  }

  #sendPiece(id: number, bytes: Uint8Array): void {
    this.#send(id, { case: 'relayed', value: { status: RelayStatus.PIECE, replies: [bytes] } });
  }
}
