/** Tells the packets and syncs of a subject apart by their messages. */

import { PeerStream } from '../../../report/peer_stream.ts';
import type { Point } from '../run/state.ts';

const PERIODIC = /^(heartbeat|heartbeat-reply|ping|pong|pulse|disk-report)$/;

/** Tells the packets that only repeat a heartbeat, a ping or a report. They are no steps of a recovery, and most of its packets. */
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

/**
 * Takes the point at which all so far weigh this much. The nth message of its kind weighs 1/n, so that a fault meets a rare kind
 * nearly as often as it meets the appends.
 */
export function byRarity(weight: number): (point: Point | null) => boolean {
  const counts = new Map<string, number>();
  let left = weight;
  return (point) => {
    for (const kind of kindsOf(point)) {
      const count = (counts.get(kind) ?? 0) + 1;
      counts.set(kind, count);
      left -= 1 / count;
    }
    return left < 0;
  };
}

function kindsOf(point: Point | null): Iterable<string> {
  if (point === null) return [];
  const { packet } = point;
  if (!packet?.sender) return [packet?.route.replaceAll(/\w*@|\d/g, '') ?? 'sync'];
  const labels = new PeerStream('peer-answering').push(packet.bytes);
  return new Set(labels.map(({ name }) => (PERIODIC.test(name) ? 'periodic' : name.split(' ')[0])));
}
