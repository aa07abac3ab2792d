/** Tells the packets that only repeat a heartbeat, a ping or a report. They are no steps of a recovery, and most of its packets. */

import { PeerStream } from '../../../report/peer_stream.ts';
import type { Point } from '../run/state.ts';

const PERIODIC = /^(heartbeat|heartbeat-reply|ping|pong|pulse|disk-report)$/;

export class Repeats {
  readonly #seen = new Set<string>();

  /** The first of each content on each route is no repeat. */
  add({ node, packet }: Point): 'new' | 'repeat' {
    if (!packet?.sender) return 'new';
    const labels = new PeerStream('peer-answering').push(packet.bytes);
    const known = this.#seen.size;
    for (const { name, text } of labels)
      this.#seen.add(`${packet.sender}>${node} ${name} ${text.replace(/round \d+/, '')}`);
    const isPeriodic = labels.length > 0 && labels.every(({ name }) => PERIODIC.test(name));
    return isPeriodic && this.#seen.size === known ? 'repeat' : 'new';
  }
}
