/**
 * Two links to one peer, so that bulk data never delays heartbeats, votes and their responses.
 *
 * The main link carries everything in order, and alone decides whether the peer is reachable. The express link is open while
 * the peer answers on the main link. When the main link is congested, Raft messages without entries take the express link.
 *
 * Such a message may overtake appends, or be lost alone. Raft allows both: a heartbeat's commit index is capped at the
 * receiver's match index, and unanswered messages are repeated. Appends stay in order, and so do forwarded batches, as
 * `goodbye` requires. The receiver cannot tell the links apart.
 */

import { maybe, sometimes } from '../../base/rare.ts';
import { PeerLink, type PeerLinkOptions } from './peer_link.ts';
import type { PeerFrame } from './peer_protocol.ts';

function ignore(): void {}

export class PeerLinks {
  readonly main: PeerLink;
  readonly #options: PeerLinkOptions;
  #express: PeerLink | null = null;

  /** @param options The options of the main link. */
  constructor(options: PeerLinkOptions) {
    this.#options = options;
    this.main = new PeerLink({
      ...options,
      onAnswered: () => {
        options.onAnswered();
        if (this.main.isUp) this.#openExpress();
      },
      onDown: (lastRead) => {
        this.#closeExpress('at-once');
        options.onDown(lastRead);
      },
    });
  }

  /** See `PeerLink.send`. */
  send(frame: PeerFrame): boolean {
    const express = this.#express;
    if (express?.isAnswering !== true || !isUrgent(frame)) return this.main.send(frame);
    if (!this.main.isCongested && !maybe('express-link')) return this.main.send(frame);
    sometimes('a message takes the express link');
    return express.send(frame);
  }

  reviewTrust(): void {
    this.#express?.reviewTrust();
    this.main.reviewTrust();
  }

  flush(): void {
    this.#express?.flush();
    this.main.flush();
  }

  close(how: 'in-order' | 'at-once'): void {
    this.#closeExpress(how);
    this.main.close(how);
  }

  #openExpress(): void {
    this.#express = new PeerLink({
      ...this.#options,
      onRefused: ignore,
      onAnswered: ignore,
      onFailed: ignore,
      onUp: ignore,
      onDown: ignore,
    });
    this.#express.start();
  }

  #closeExpress(how: 'in-order' | 'at-once'): void {
    this.#express?.close(how);
    this.#express = null;
  }
}

/** Matches Raft messages without entries (they contain no byte string), and the urgent messages of the bus. */
function isUrgent(frame: PeerFrame): boolean {
  if (frame.kind === 'snapshot') return frame.isUrgent === true;
  return frame.kind === 'raft' && !frame.message.some((field) => field instanceof Uint8Array);
}
