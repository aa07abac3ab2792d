/**
 * The messages of one client that some node had not confirmed when they were answered. The client's next message may leave through
 * another node and overtake them, so it names them (`server/features/pubsub/gaps.ts`).
 */

import type { KnownCluster } from '../client/driver/engine/known_cluster.ts';
import { fromUtf8, utf8 } from '../codec/bytes.ts';
import { LATE_WITHIN_MS } from './seen_messages.ts';

interface Lagging {
  readonly text: string;
  readonly atMs: number;
  readonly cluster: KnownCluster | undefined;
}

export class LaggingMessages {
  /** The last one of each sending process. */
  readonly #bySender = new Map<string, Lagging>();

  /** @param anchor From the answer to a call that has published. */
  add(anchor: readonly Uint8Array[], nowMs: number, cluster: Lagging['cluster']): void {
    for (const text of anchor.map(fromUtf8))
      this.#bySender.set(text.split(' ')[0], { text, atMs: nowMs, cluster });
  }

  /** For a call that may publish. A successor would wait in vain for the messages of the cluster before it. */
  anchorAt(nowMs: number, cluster: Lagging['cluster']): Uint8Array[] {
    const anchor: Uint8Array[] = [];
    for (const [sender, { text, atMs, cluster: itsCluster }] of this.#bySender) {
      if (nowMs - atMs > LATE_WITHIN_MS || itsCluster !== cluster) this.#bySender.delete(sender);
      else anchor.push(utf8(`${text} ${Math.floor(nowMs - atMs)}`));
    }
    return anchor;
  }
}
