/**
 * The order in which a retired cluster sends its drivers and proxies on. A proxy's subscriber would miss a message that any of them
 * published at the successor before it had subscribed there. So once the successor serves, each node does this:
 *
 * 1. It tells the other nodes, which then take no more messages from proxies, even if their replicas lag.
 * 2. It sends each **listener**, the connection of a proxy's subscriber, its last messages and events, and the successor's addresses.
 * 3. It holds its other clients until no node has a listener. A proxy closes its listener once it has subscribed at the successor.
 *
 * A listener that takes too long is closed, and the proxy then closes its subscriber. So are all if no node has seen the cluster retire
 * before the successor served: it was promoted without this cluster, and may have had messages for a long time.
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
const ANSWER_MS = 1500;
const POLL_MS = 20;

const MessageType = messageTypes({ ListenersQuestion: 100, ListenersAnswer: 101 });
/** The question names the successor, unless its sender does not know yet whether the switch is planned. */
const LISTENERS: Query<Answer> = {
  question: MessageType.ListenersQuestion,
  answer: MessageType.ListenersAnswer,
  decode: ([listeners, isPlanned]) => ({ listeners: decodeNumber(listeners), isPlanned: isPlanned === true }),
};

interface Answer {
  readonly listeners: number;
  readonly isPlanned: boolean;
}

type Parts = Pick<Services, 'bus' | 'shards' | 'clients'> & CatchUpParts;

export class Handover {
  /** Called when the clients are no longer held. */
  onRelease: () => void = () => {};
  readonly #parts: Parts;
  /** `unsure`: the node has learned in one step that a successor serves, perhaps because it lags or has restarted. */
  #state: 'serving' | 'retired' | 'unsure' | 'moving' | 'over' = 'serving';
  /** What another node has told this one. */
  #heard: Retirement | null = null;
  /** The listeners that are to be sent on at the next poll. */
  #untold: ClientState[] = [];
  #deadline: Timer | null = null;
  #pause: Timer | null = null;

  constructor(parts: Parts) {
    this.#parts = parts;
    parts.bus.answer(LISTENERS, ([addresses], reply) => {
      const successor = decodeList(addresses).map(decodeText);
      if (successor.length > 0) {
        this.#heard = { successor, ids: [], isServing: false };
        this.#move(successor);
      }
      reply([this.#listeners.length, this.#state === 'retired' || this.#state === 'moving']);
    });
  }

  /** Not null once this node must refuse a proxy's commands. */
  get retirement(): Retirement | null {
    return this.#parts.shards.retirement ?? this.#heard;
  }

  /** The clients must not be sent on yet, even if the successor serves. */
  get holdsClients(): boolean {
    return this.#state !== 'over' && this.#parts.shards.retirement?.successor.length !== 0;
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
    } else if (this.#state === 'serving') {
      this.#state = 'unsure';
      this.#closeOthers();
      this.#ask([], (answers) =>
        answers.some(({ isPlanned }) => isPlanned) ? this.#move(retirement.successor) : this.#end(),
      );
    } else if (this.#state === 'retired' && retirement.isServing) this.#move(retirement.successor);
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
    this.#ask(successor, () => {
      this.#untold = this.#listeners;
      this.#awaitListeners(successor);
    });
  }

  #awaitListeners(successor: readonly string[]): void {
    const untold = this.#untold.splice(0);
    if (untold.length > 0)
      this.#parts.pubsub.askForAnchor((anchor) => {
        for (const listener of untold) this.#sendOn(listener, anchor, successor);
      });
    this.#pause = this.#parts.clock.after(POLL_MS, () =>
      this.#ask(successor, (answers, silent) => {
        // A node that is only slow may have listeners.
        const isDone =
          silent + this.#listeners.length === 0 && answers.every(({ listeners }) => listeners === 0);
        if (isDone) this.#end();
        else this.#awaitListeners(successor);
      }),
    );
  }

  #sendOn(listener: ClientState, anchor: Uint8Array[], successor: readonly string[]): void {
    const { subscriber } = listener;
    if (subscriber === null || this.#state !== 'moving') return;
    catchUp(this.#parts, subscriber, anchor, this.#parts.clock.monotonicMs(), (outcome) => {
      if (listener.subscriber !== subscriber) return;
      if ('anchor' in outcome) subscriber.outlet?.({ scope: 'moved', name: utf8(successor.join()) });
      else this.#untold.push(listener);
    });
  }

  /** @param done Is not called once the state has changed. It also gets the number of the nodes that are up, and have not answered. */
  #ask(successor: readonly string[], done: (answers: readonly Answer[], silent: number) => void): void {
    const { bus } = this.#parts;
    const state = this.#state;
    bus.ask(LISTENERS, {
      fields: [successor],
      waitMs: ANSWER_MS,
      done: (answers) => {
        const silent = bus.peers.filter((peer) => bus.isUp(peer) && !answers.has(peer));
        if (this.#state === state) done([...answers.values()], silent.length);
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
