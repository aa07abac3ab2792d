/** Asks the other nodes of a standby how they are. They have no links, since each follows the primary by itself. */

import { isSameStored } from '../../base/address.ts';
import type { StandbyMember, StandbyNodes } from '../../base/standby_nodes.ts';
import { type Dialler, inquire } from '../../server/discovery/inquire.ts';
import type { InquiryAnswer } from '../../server/peers/inquiry.ts';

/** Each inquiry takes a connection of its own. */
const INTERVAL_MS = 2000;

export class NodeWatch implements StandbyNodes {
  readonly self: number;
  readonly others: StandbyMember[];
  readonly #dialler: Dialler;
  /** When each node is asked next, by id. Infinite while an inquiry is in flight. */
  readonly #dueAtMs = new Map<number, number>();

  /** @param address Null for a standalone server. @param peers All nodes, in the order of their ids. */
  constructor(dialler: Dialler, address: string | null, peers: readonly string[]) {
    // No user's password goes to the others for this.
    this.#dialler = { ...dialler, login: undefined };
    const at = peers.findIndex((peer) => address !== null && isSameStored(peer, address));
    this.self = 1 + (at < 0 ? peers.length : at);
    this.others = peers
      .map((peer, place): StandbyMember => ({ id: place + 1, address: peer, state: 'unknown', lagMs: null }))
      .filter(({ id }) => id !== this.self);
  }

  /** Asks those whose turn has come. */
  poll(): void {
    const { clock } = this.#dialler;
    for (const [at, { id, address }] of this.others.entries()) {
      const nowMs = clock.monotonicMs();
      if (nowMs < (this.#dueAtMs.get(id) ?? nowMs)) continue;
      this.#dueAtMs.set(id, Number.POSITIVE_INFINITY);
      inquire(this.#dialler, address, { type: 'state', address: '', identity: 0 }, (answer) => {
        this.others[at] = { id, address, ...healthIn(answer) };
        this.#dueAtMs.set(id, nowMs + INTERVAL_MS);
      });
    }
  }
}

function healthIn(answer: InquiryAnswer): Pick<StandbyMember, 'state' | 'lagMs'> {
  if (answer.type === 'wait' && answer.standby !== undefined) return answer.standby;
  return { state: answer.type === 'member' ? 'member' : 'unreachable', lagMs: null };
}
