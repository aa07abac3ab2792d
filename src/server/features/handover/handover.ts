/**
 * The order in which a retired cluster sends its drivers and proxies on. A proxy's subscriber would miss a message that any of them
 * published at the successor before it had subscribed there. So once the successor serves, each node does this:
 *
 * 1. It tells the other nodes, which then take no more messages from proxies, even if their replicas lag.
 * 2. It sends each **listener**, the connection of a proxy's subscriber, its last messages and events, and the successor's addresses.
 * 3. It holds its other clients until no node has a listener. A proxy closes its listener once it has subscribed at the successor.
 *
 * A listener that takes too long is closed, and the proxy then closes its subscriber. So is one at a node that learns in a single step
 * that a successor serves: that one may have had messages for a long time.
 */

import type { Retirement } from '../../../base/retirement.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Timer } from '../../../io/clock.ts';
import { decodeList, decodeNumber, decodeText } from '../../../kv/requests/field_codecs.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Query } from '../../peers/bus.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import type { Services } from '../feature.ts';
import { type CatchUpParts, catchUp } from '../pubsub/catch_up.ts';

/** How long listeners wait for the successor to serve. After that, it may do so without being able to tell this cluster. */
const SERVING_MS = 30_000;
/** How long they have to subscribe there, which takes some six round trips. All calls of drivers and proxies may wait that long. */
const SUBSCRIBING_MS = 4000;
/** By then, the nodes that began later have closed their listeners too. */
const CLOSING_MS = 1000;
const ANSWER_MS = 500;
const POLL_MS = 20;

const MessageType = messageTypes({ ListenersQuestion: 100, ListenersAnswer: 101 });
const LISTENERS: Query<number> = {
  question: MessageType.ListenersQuestion,
  answer: MessageType.ListenersAnswer,
  decode: ([count]) => decodeNumber(count),
};

type Parts = Pick<Services, 'bus' | 'shards' | 'clients'> & CatchUpParts;

export class Handover {
  /** Called when the clients are no longer held. */
  onRelease: () => void = () => {};
  readonly #parts: Parts;
  #state: 'serving' | 'retired' | 'moving' | 'over' = 'serving';
  /** What another node has told this one. */
  #heard: Retirement | null = null;
  #deadline: Timer | null = null;
  #pause: Timer | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.bus.answer(LISTENERS, ([addresses], reply) => {
      const successor = decodeList(addresses).map(decodeText);
      this.#heard = { successor, ids: [], isServing: false };
      this.#move(successor);
      reply([this.#listeners.length]);
    });
  }

  /** Not null once this node must refuse a proxy's commands. */
  get retirement(): Retirement | null {
    return this.#parts.shards.retirement ?? this.#heard;
  }

  /** The clients must not be sent on yet, even if the successor serves. */
  get holdsClients(): boolean {
    return this.#state === 'retired' || this.#state === 'moving';
  }

  onRetirement(): void {
    const { retirement } = this.#parts.shards;
    if (retirement === null) return;
    // No client can be sent on, and the cluster may serve again.
    if (retirement.successor.length === 0) this.#closeAll();
    else if (this.#state === 'serving' && !retirement.isServing) {
      this.#state = 'retired';
      this.#closeOthers();
      this.#after(SERVING_MS, () => this.#end());
    } else if (this.#state === 'serving') this.#end();
    else if (retirement.isServing) this.#move(retirement.successor);
  }

  stop(): void {
    this.#state = 'over';
    this.#deadline?.cancel();
    this.#pause?.cancel();
  }

  get #listeners(): ClientState[] {
    return this.#parts.clients.listed.filter(({ subscriber }) => subscriber?.follows === true);
  }

  #move(successor: readonly string[]): void {
    if (this.#state === 'moving' || this.#state === 'over') return;
    this.#state = 'moving';
    this.#closeOthers();
    this.#after(SUBSCRIBING_MS, () => {
      this.#close(this.#listeners);
      this.#after(CLOSING_MS, () => this.#end());
    });
    this.#count(successor, () => {
      this.#parts.pubsub.askForAnchor((anchor) => {
        for (const listener of this.#listeners) this.#sendOn(listener, anchor, successor);
      });
      this.#awaitListeners(successor);
    });
  }

  #sendOn(listener: ClientState, anchor: Uint8Array[], successor: readonly string[]): void {
    const { subscriber } = listener;
    if (subscriber === null) return;
    catchUp(this.#parts, subscriber, anchor, this.#parts.clock.monotonicMs(), (outcome) => {
      if (listener.subscriber !== subscriber) return;
      if ('anchor' in outcome) subscriber.outlet?.({ scope: 'moved', name: utf8(successor.join()) });
      else this.#close([listener]);
    });
  }

  #awaitListeners(successor: readonly string[]): void {
    this.#pause = this.#parts.clock.after(POLL_MS, () =>
      this.#count(successor, (count) => (count === 0 ? this.#end() : this.#awaitListeners(successor))),
    );
  }

  /** Counts the listeners of all nodes that answer. */
  #count(successor: readonly string[], done: (count: number) => void): void {
    this.#parts.bus.ask(LISTENERS, {
      fields: [successor],
      waitMs: ANSWER_MS,
      done: (answers) => {
        if (this.#state === 'moving')
          done([...answers.values()].reduce((sum, count) => sum + count, this.#listeners.length));
      },
    });
  }

  #end(): void {
    this.stop();
    this.#closeAll();
    this.onRelease();
  }

  #closeAll(): void {
    this.#closeOthers();
    this.#close(this.#listeners);
  }

  /** A proxy that loses the connection by which it tracks keys flushes its clients' caches, until it tracks at the successor. */
  #closeOthers(): void {
    const { listed } = this.#parts.clients;
    this.#close(listed.filter(({ isRelaying, subscriber }) => isRelaying && subscriber?.follows === false));
  }

  #close(clients: readonly ClientState[]): void {
    for (const client of clients) this.#parts.clients.kill(client);
  }

  #after(ms: number, task: () => void): void {
    this.#deadline?.cancel();
    this.#deadline = this.#parts.clock.after(ms, task);
  }
}
