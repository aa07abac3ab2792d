/**
 * A client's subscriptions. They are kept at two nodes, and the first copy of each message goes to the client. So it misses nothing
 * when one node dies, and another takes that one's place. If the other is lost before that is done, the client is closed, as a node would do.
 *
 * First copies are in order only if both nodes begin at the same point, and a node may lag behind the keyspace events. So the legs
 * catch up after subscribing to events, and the events until then are dropped. A replacement is held until the other leg has caught up
 * with the events, and with the messages of all nodes that the replacement's node reaches.
 *
 * In a planned switch, a leg that has had all messages names the successor. One new leg subscribes there, and only then are the old ones
 * closed. The retired nodes wait for that before they send any publisher on (`server/features/handover`).
 */

import type { Address } from '../base/address.ts';
import { sometimes } from '../base/rare.ts';
import { RecentMap } from '../base/recent_map.ts';
import { size } from '../base/sizes.ts';
import { encodeCommand } from '../client/command_connection.ts';
import type { Engine } from '../client/driver/engine/engine.ts';
import type { Fields } from '../client/driver/engine/requests.ts';
import type { Clock, Timer } from '../io/clock.ts';
import type { Random } from '../io/random.ts';
import { nameOf } from '../kv/records/key_name.ts';
import type { Scope } from '../server/connection/subscriber.ts';
import { interestOf, isEventId } from '../server/features/pubsub/event_names.ts';
import { VERB_PREFIXES } from '../server/features/pubsub/subscriptions.ts';
import { type Published, RelayStatus } from '../wire/envelopedb_pb.ts';
import type { Credentials, Logins } from './logins.ts';
import { isError } from './proxy_batch.ts';
import type { SeenMessages } from './seen_messages.ts';
import { SubscriptionLeg } from './subscription_leg.ts';

const LEGS = 2;
/** The pause before another node is tried. */
const REPLACE_MS = 50;
/** The time for messages from before a new leg to reach the other leg's node. */
const HOLD_MS = 500;
/** A leg that lags by more has been dropped for its silence, or by its node. */
const COPY_WITHIN_MS = 10_000;
const COPIES_MAX = 250_000;
const NAMES_PER_COMMAND = size('proxy-subscribed-names', 1000, 2);
const SCOPES = ['channel', 'pattern', 'shard'] as const;

export interface SubscriptionsOptions {
  readonly logins: Logins;
  readonly credentials: Credentials;
  readonly clock: Clock;
  readonly random: Random;
  readonly seen: SeenMessages;
  readonly timeoutMs: number;
  /** Takes a push in RESP3. */
  readonly onMessage: (push: Uint8Array) => void;
  /** A message may have been missed, or a command was not answered in time. Call `close`. */
  readonly onGap: (why: string) => void;
}

/** A SUBSCRIBE, an UNSUBSCRIBE or one of their variants. */
interface Change {
  readonly scope: Scope;
  readonly isSubscribe: boolean;
  readonly args: readonly Uint8Array[];
  readonly relay: Fields<'relay'>;
  readonly done: (reply: Uint8Array) => void;
  readonly timer: Timer;
  reply: Uint8Array | null;
  /** It subscribes to events, and the legs have yet to catch up. */
  needsCatchUp: boolean;
  /** The messages that have come meanwhile. Those of new subscriptions must follow the confirmation. */
  readonly held: Published[];
}

interface Leg {
  readonly line: SubscriptionLeg;
  /** It has had all the subscriptions that the client was told of. */
  isReady: boolean;
  /** The client has got the messages from before this leg was ready. So it misses none if the other leg is lost. */
  isEnough: boolean;
  /** By `copyOf`: its messages that the client lacks. They might overtake earlier ones that only the other leg gets. */
  held: Map<string, Published> | null;
  timer: Timer | null;
}

export class Subscriptions {
  readonly names: Readonly<Record<Scope, Map<string, Uint8Array>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  readonly #options: SubscriptionsOptions;
  readonly #legs = new Set<Leg>();
  /** The messages whose second copy has not come yet. */
  readonly #single = new RecentMap<true>(COPY_WITHIN_MS, COPIES_MAX);
  #engine: Engine;
  /** What remains at a retired cluster until a leg is ready at its successor. */
  #retired: { readonly engine: Engine; readonly legs: Set<Leg> } | null = null;
  #change: Change | null = null;
  #turn: number;
  #pause: Timer | null = null;
  #isClosed = false;

  constructor(options: SubscriptionsOptions) {
    this.#options = options;
    this.#turn = options.random.below(2 ** 16);
    this.#engine = options.logins.newEngine(options.credentials, 'messages');
    this.#connect();
  }

  get isSubscribed(): boolean {
    return SCOPES.some((scope) => this.names[scope].size > 0);
  }

  /** Executes one command at a time, at all legs. */
  change(name: string, args: readonly Uint8Array[], relay: Fields<'relay'>, done: Change['done']): void {
    const { clock, timeoutMs, onGap } = this.#options;
    const timer = clock.after(timeoutMs, () => onGap('no node has confirmed a subscription in time'));
    const scope = /^p(un)?s/.test(name) ? 'pattern' : /^s(un|s)/.test(name) ? 'shard' : 'channel';
    const isSubscribe = !name.includes('unsubscribe');
    const change: Change = {
      scope,
      isSubscribe,
      args,
      relay,
      done,
      timer,
      reply: null,
      needsCatchUp: false,
      held: [],
    };
    this.#change = change;
    for (const leg of [...this.#legs]) this.#send(leg, change);
  }

  close(): void {
    this.#isClosed = true;
    this.#pause?.cancel();
    this.#change?.timer.cancel();
    for (const leg of this.#legs) this.#drop(leg);
    this.#leaveRetired();
    this.#options.logins.closeEngine(this.#engine);
  }

  get #hearsEvents(): boolean {
    return SCOPES.some((scope) => mayMatchEvents(scope, [...this.names[scope].values()]));
  }

  #connect(): void {
    const engine = this.#engine;
    engine.connect((error) => {
      if (this.#isClosed || engine !== this.#engine) return;
      if (error === null) this.#addLegs();
      else this.#options.onGap(error.message);
    });
  }

  #addLegs(): void {
    const engine = this.#engine;
    // Publishers wait for the first leg at a successor, so it takes a node that has answered.
    const [nodeIds, legs] = this.#retired === null ? [engine.nodeIds, LEGS] : [engine.map.reachedIds, 1];
    if (nodeIds.length === 0) this.#connect();
    for (let tries = 0; tries < nodeIds.length && this.#legs.size < legs && !this.#isClosed; tries++) {
      const nodeId = nodeIds[this.#turn++ % nodeIds.length];
      if (![...this.#legs].some(({ line }) => line.nodeId === nodeId)) this.#addLeg(nodeId);
    }
  }

  #addLeg(nodeId: number): void {
    const { clock, seen, timeoutMs, onGap } = this.#options;
    const seenBefore = seen.last;
    const line = new SubscriptionLeg({
      engine: this.#engine,
      nodeId,
      timeoutMs,
      isStandby: [...this.#legs].some((other) => !other.line.isStandby),
      onMessage: (message) => {
        if (!this.#legs.has(leg)) return;
        if (seen.numberOf(message.id, clock.monotonicMs()) <= seenBefore) return;
        if (leg.held === null) this.#take(message);
        else if (!this.#single.delete(copyOf(message))) leg.held.set(copyOf(message), message);
      },
      onIdle: () => this.#onIdle(leg),
      onLost: () => this.#onLost(leg),
      onMoved: (successor) => this.#onMoved(leg, successor),
    });
    const leg: Leg = {
      line,
      isReady: !this.isSubscribed,
      isEnough: false,
      held: this.isSubscribed ? new Map() : null,
      timer: null,
    };
    this.#legs.add(leg);
    for (const scope of SCOPES) {
      const names = [...this.names[scope].values()];
      for (let at = 0; at < names.length; at += NAMES_PER_COMMAND.value) {
        const input = encodeCommand([
          `${VERB_PREFIXES[scope]}subscribe`,
          ...names.slice(at, at + NAMES_PER_COMMAND.value),
        ]);
        line.add({ input }, (reply) => isError(reply) && onGap('a node has refused a subscription'));
      }
    }
    if (this.#change !== null) this.#send(leg, this.#change);
    if (this.#hearsEvents) line.catchUp();
    line.start();
  }

  #send(leg: Leg, change: Change): void {
    leg.line.add(change.relay, (reply) => {
      if (!this.#legs.has(leg)) return;
      change.reply ??= reply;
      change.needsCatchUp = change.isSubscribe && mayMatchEvents(change.scope, change.args);
      // Its subscriptions now differ from the client's, perhaps because its node's memory is full.
      if (isError(reply) !== isError(change.reply)) this.#onLost(leg);
    });
  }

  #onMoved(leg: Leg, successor: readonly Address[]): void {
    if (!this.#legs.has(leg) || (this.isSubscribed && !leg.isEnough)) return;
    const { logins, credentials } = this.#options;
    this.#leaveRetired();
    this.#retired = { engine: this.#engine, legs: new Set(this.#legs) };
    for (const { timer } of this.#legs) timer?.cancel();
    this.#legs.clear();
    if (this.#change !== null) this.#change.reply = null;
    this.#engine = logins.newEngineAt(successor, credentials);
    this.#connect();
  }

  #leaveRetired(): void {
    const retired = this.#retired;
    if (retired === null) return;
    this.#retired = null;
    for (const leg of retired.legs) this.#drop(leg);
    this.#options.logins.closeEngine(retired.engine);
  }

  #onIdle(leg: Leg): void {
    if (!this.#legs.has(leg)) return;
    if (this.#retired !== null) {
      this.#leaveRetired();
      this.#endHold(leg);
      this.#addLegsSoon();
    } else if (!leg.isReady) {
      this.#hold(leg);
      dropHeld(leg, ({ id }) => isEventId(id));
    }
    leg.isReady = true;
    if (!this.isSubscribed) this.#endHold(leg);
    this.#finishChange();
  }

  #onLost(leg: Leg): void {
    const { onGap } = this.#options;
    const retired = this.#retired;
    this.#drop(leg);
    if (retired?.legs.delete(leg)) {
      if (this.isSubscribed && retired.legs.size === 0)
        onGap('it has not subscribed at the successor in time');
      return;
    }
    const ready = [...this.#legs].filter(({ isReady }) => isReady);
    if (this.isSubscribed && retired === null && !ready.some(({ isEnough }) => isEnough))
      onGap('the nodes that it subscribed at were all lost');
    if (this.#isClosed) return;
    if (leg.isReady && this.isSubscribed) sometimes('a subscriber at a proxy outlives one of its nodes');

    // A leg that starts later has no subscription from before the confirmation.
    if (ready.length === 0 && this.#change !== null) this.#change.reply = null;
    this.#addLegsSoon();
    this.#finishChange();
  }

  #addLegsSoon(): void {
    if (this.#isClosed) return;
    this.#pause ??= this.#options.clock.after(REPLACE_MS, () => {
      this.#pause = null;
      this.#addLegs();
    });
  }

  #drop(leg: Leg): void {
    this.#legs.delete(leg);
    leg.held = null;
    leg.line.end();
    leg.timer?.cancel();
  }

  #hold(leg: Leg): void {
    if (leg.held !== null) leg.timer = this.#options.clock.after(HOLD_MS, () => this.#awaitOtherLeg(leg));
  }

  /** Only its answer shows that the other leg's node neither lags nor has died silently. */
  #awaitOtherLeg(leg: Leg): void {
    if (leg.isEnough) return;
    leg.line.catchUp([], ({ anchor }) => {
      const other = this.#legs.has(leg) ? [...this.#legs].find(({ isEnough }) => isEnough) : undefined;
      other?.line.catchUp(anchor, ({ status }) => {
        if (!this.#legs.has(leg)) return;
        if (status === RelayStatus.TIMED_OUT) this.#hold(leg);
        else this.#endHold(leg);
      });
    });
  }

  #endHold(leg: Leg): void {
    const held = leg.held?.values() ?? [];
    leg.held = null;
    leg.isEnough = true;
    for (const message of held) this.#take(message);
  }

  /** Confirms the command once every leg that counts has executed it. */
  #finishChange(): void {
    const change = this.#change;
    const ready = [...this.#legs].filter(({ isReady }) => isReady);
    if (change?.reply == null || ready.length === 0 || !ready.every(({ line }) => line.isIdle)) return;
    if (change.needsCatchUp && !isError(change.reply)) {
      change.needsCatchUp = false;
      for (const { line } of [...this.#legs]) line.catchUp();
    } else this.#confirm(change, change.reply);
  }

  #confirm({ scope, isSubscribe, args, timer, held, done }: Change, reply: Uint8Array): void {
    this.#change = null;
    timer.cancel();
    const names = this.names[scope];
    const isNew = (message: Published): boolean =>
      message.scope === scope && !names.has(nameOf(message.name));
    for (const leg of this.#legs) dropHeld(leg, isNew);
    const due = held.filter((message) => !(isNew(message) && isEventId(message.id)));
    if (!isError(reply) && isSubscribe) for (const one of args) names.set(nameOf(one), one.slice());
    else if (!isError(reply)) {
      for (const message of due.splice(0)) this.#deliver(message);
      if (args.length === 0) names.clear();
      for (const one of args) names.delete(nameOf(one));
    }
    done(reply);
    for (const message of due) this.#deliver(message);
  }

  #take(message: Published): void {
    const copy = copyOf(message);
    if (this.#isClosed || this.#single.delete(copy)) return;
    let isPaired = false;
    for (const { held } of this.#legs) isPaired ||= held?.delete(copy) === true;
    if (!isPaired) this.#single.set(copy, true, this.#options.clock.monotonicMs());
    if (this.#change === null) this.#deliver(message);
    else this.#change.held.push(message);
  }

  #deliver({ scope, name, push }: Published): void {
    if (!this.#isClosed && this.names[scope as Scope]?.has(nameOf(name))) this.#options.onMessage(push);
  }
}

/** The same for a message's copies at both legs. */
function copyOf({ id, scope, name }: Published): string {
  return scope === 'pattern' ? `${id} ${nameOf(name)}` : id;
}

/** The other leg delivers those of them that the client must get. */
function dropHeld({ held }: Leg, isDropped: (message: Published) => boolean): void {
  for (const [copy, message] of held ?? []) if (isDropped(message)) held?.delete(copy);
}

function mayMatchEvents(scope: Scope, names: readonly Uint8Array[]): boolean {
  return names.some((name) => interestOf(scope, name) !== 'none');
}
