/**
 * CLIENT TRACKING for the clients of one login. One node names all changed keys that the user may read, and the proxy tracks what each
 * client has read, as a node does. Reads may go to any node, since a key is tracked from before its read.
 *
 * Changes are missed between the loss of that node and the start at another. So the clients' caches are flushed at the loss, at
 * the start, and at short intervals in between. If no node takes over within the proxy's timeout, the clients are closed.
 */

import { encodeCommand } from '../client/command_connection.ts';
import type { Engine } from '../client/driver/engine/engine.ts';
import type { Timer } from '../io/clock.ts';
import { failureReply, type Reply } from '../protocol/reply.ts';
import type { TrackingOptions } from '../server/connection/tracker.ts';
import { invalidationFor, type KeyChange, Trackers } from '../server/features/tracking/trackers.ts';
import type { Login, Logins } from './logins.ts';
import { isError } from './proxy_batch.ts';
import type { ProxyClient } from './proxy_client.ts';
import type { ProxyOptions } from './proxy_options.ts';
import { SubscriptionLeg } from './subscription_leg.ts';

type Refusal = Reply | Uint8Array;

/** What a feed uses of the proxy. */
export interface FeedHost {
  readonly options: ProxyOptions;
  readonly timeoutMs: number;
  readonly logins: Logins;
  /** Writes between two replies. Returns false if the client is gone, or is closed for leaving too much unread. */
  push(client: ProxyClient, bytes: Uint8Array | null): boolean;
  /** Closes the client's connection at once. */
  evict(client: ProxyClient): void;
}

const BROADCAST = { input: encodeCommand(['CLIENT', 'TRACKING', 'ON', 'BCAST']) };
const FLUSH: KeyChange = { name: 'flush', key: new Uint8Array(0) };
/** The pause before another node is tried. */
const REPLACE_MS = 50;
/** How often caches are flushed while no node names the changes. */
const FLUSH_MS = 100;
/** How long a node has for each step of the start. It is long enough for a failover. */
const ATTEMPT_MS = 2000;
/** If the proxy falls further behind, one flush replaces the changes that follow. */
const WAITING_CHANGES_MAX = 100_000;

export class TrackingFeed {
  readonly #parts: FeedHost;
  readonly #engine: Engine;
  readonly #trackers: Trackers<ProxyClient, KeyChange>;
  readonly #onClosed: () => void;
  /** The clients that wait until changes are followed. */
  readonly #waiting = new Map<ProxyClient, (refusal: Refusal | null) => void>();
  #state: 'starting' | 'following' | 'interrupted' | 'closed' = 'starting';
  #leg: SubscriptionLeg | null = null;
  #turn: number;
  #pause: Timer | null = null;
  #deadline: Timer | null = null;
  #flushing: Timer | null = null;
  #telling: Timer | null = null;

  /** @param onClosed Called when its last client has left. */
  constructor({ credentials }: Login, parts: FeedHost, onClosed: () => void) {
    const { clock, random } = parts.options;
    this.#parts = parts;
    this.#onClosed = onClosed;
    this.#turn = random.below(2 ** 16);
    this.#engine = parts.logins.newEngine(credentials, 'messages');
    this.#trackers = new Trackers({
      clock,
      maySee: () => true,
      send: (target, keys) => parts.push(target, invalidationFor(target, keys)),
      evict: (client) => parts.evict(client),
    });
    this.#startAfter(0);
    this.#setDeadline();
  }

  /** After `done(null)`, which may come at once, the client hears of every later change. After a refusal, call `turnOff`. */
  turnOn(
    client: ProxyClient,
    options: TrackingOptions,
    target: ProxyClient,
    done: (refusal: Refusal | null) => void,
  ): void {
    this.#trackers.turnOn(client, options, target);
    if (this.#state === 'following') done(null);
    else this.#waiting.set(client, done);
  }

  turnOff(client: ProxyClient): void {
    this.#waiting.delete(client);
    this.#trackers.turnOff(client);
    if (this.#trackers.size === 0) this.#close();
  }

  #start(): void {
    const { nodeIds } = this.#engine;
    if (nodeIds.length > 0) this.#follow(nodeIds[this.#turn++ % nodeIds.length]);
    else
      this.#engine.connect((error) => {
        if (this.#state !== 'closed') this.#startAfter(error === null ? 0 : REPLACE_MS);
      });
  }

  #startAfter(ms: number): void {
    this.#pause = this.#parts.options.clock.after(ms, () => this.#start());
  }

  #follow(nodeId: number): void {
    const leg = new SubscriptionLeg({
      engine: this.#engine,
      nodeId,
      timeoutMs: ATTEMPT_MS,
      isStandby: true,
      onMessage: ({ scope, name }) => this.#add({ name: scope, key: name.slice() }),
      onIdle: () => {},
      onLost: () => this.#onLost(),
    });
    this.#leg = leg;
    leg.add(BROADCAST, (reply) =>
      isError(reply) ? this.#fail(reply.slice(), 'a node has refused CLIENT TRACKING') : this.#onStarted(),
    );
    leg.start();
  }

  #onStarted(): void {
    if (this.#state === 'interrupted') this.#add(FLUSH);
    this.#state = 'following';
    this.#deadline?.cancel();
    this.#flushing?.cancel();
    this.#answerWaiting(null);
  }

  #onLost(): void {
    this.#leg = null;
    if (this.#state === 'following') {
      this.#state = 'interrupted';
      this.#setDeadline();
      this.#keepFlushing();
    }
    this.#startAfter(REPLACE_MS);
  }

  #keepFlushing(): void {
    this.#add(FLUSH);
    this.#flushing = this.#parts.options.clock.after(FLUSH_MS, () => this.#keepFlushing());
  }

  /** The changes that arrive together are told together. */
  #add(change: KeyChange): void {
    const { waitingChanges } = this.#trackers;
    // A full queue ends with a flush. Clients get it after this change, so the change itself can be dropped.
    if (waitingChanges <= WAITING_CHANGES_MAX)
      this.#trackers.add(waitingChanges < WAITING_CHANGES_MAX ? change : FLUSH);
    this.#telling ??= this.#parts.options.clock.after(0, () => {
      this.#telling = null;
      this.#trackers.tell();
    });
  }

  #setDeadline(): void {
    const { options, timeoutMs } = this.#parts;
    const why = `no node has followed the changes of keys within ${timeoutMs} ms`;
    this.#deadline = options.clock.after(timeoutMs, () => this.#fail(failureReply('unavailable', why), why));
  }

  #fail(refusal: Refusal, why: string): void {
    this.#close();
    this.#answerWaiting(refusal);
    const clients = this.#trackers.size;
    if (clients > 0) this.#parts.options.logger.log('warn', 'tracking-closed', { clients, why });
    this.#trackers.closeAll();
  }

  #answerWaiting(refusal: Refusal | null): void {
    for (const [client, done] of this.#waiting) {
      this.#waiting.delete(client);
      done(refusal);
    }
  }

  #close(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    for (const timer of [this.#pause, this.#deadline, this.#flushing, this.#telling]) timer?.cancel();
    this.#leg?.end();
    this.#trackers.stop();
    this.#parts.logins.closeEngine(this.#engine);
    this.#onClosed();
  }
}
