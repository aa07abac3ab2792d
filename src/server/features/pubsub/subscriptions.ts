/**
 * The subscriptions at this node, by channel, pattern and shard channel. Lookups that may pass over many of them are `Work`,
 * and subscriptions may change while such a lookup pauses.
 */

import { Glob, splitGlob } from '../../../kv/reads/glob.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import type { Work } from '../../../kv/work.ts';
import { type Reply, replyOf } from '../../../protocol/reply.ts';
import type { Scope, Subscriber } from '../../connection/subscriber.ts';

/** A channel or a pattern that has subscribers. */
export interface Topic {
  readonly scope: Scope;
  readonly bytes: Uint8Array;
  /** Each subscriber, with the `version` at which it subscribed. */
  readonly subscribers: Map<Subscriber, number>;
  /** The subscribers that are no standbys. */
  counted: number;
  /** A pattern is compiled for its first message, since that happens in slices and subscribing does not. */
  glob: Glob | null;
}

const SUBSCRIPTION_BYTES = 256;
/** A compiled pattern takes this much for each 32 bytes from its first wildcard on. */
const AUTOMATON_BYTES = 1024;
const LISTED_BYTES = 64;
const LIST_BYTES_MAX = 8 * 1024 * 1024;
const LIST_TOO_LONG = errorResult(
  'invalid',
  `the channels or patterns of a node have more than ${LIST_BYTES_MAX} bytes (max channel list bytes)`,
);
/** Smaller costs are reported together with the next one. */
const UNREPORTED_COST_MAX = 100;

/** The memory that a subscription is counted as. */
export function bytesOfSubscription(scope: Scope, name: Uint8Array): number {
  const automaton = scope === 'pattern' ? AUTOMATON_BYTES * (1 + (splitGlob(name).rest.length >> 5)) : 0;
  return SUBSCRIPTION_BYTES + 2 * name.length + automaton;
}

export const VERB_PREFIXES: Readonly<Record<Scope, string>> = { channel: '', pattern: 'p', shard: 's' };

export class Subscriptions {
  /** Grows with each subscription. */
  version = 0;
  /** The connections that have a subscription. */
  readonly all = new Set<Subscriber>();
  onFirstSubscriber: () => void = () => {};
  onNoSubscriber: () => void = () => {};
  /** A subscription has begun or ended. */
  onChange: (subscriber: Subscriber, scope: Scope, name: Uint8Array, change: 1 | -1) => void = () => {};
  readonly #topics: Readonly<Record<Scope, Map<string, Topic>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };

  get subscribers(): number {
    return this.all.size;
  }

  /** The number of different names. */
  sizeOf(scope: Scope): number {
    return this.#topics[scope].size;
  }

  add(subscriber: Subscriber, scope: Scope, bytes: Uint8Array): void {
    const name = nameOf(bytes);
    if (subscriber.names[scope].has(name)) return;
    const topics = this.#topics[scope];
    const topic = topics.get(name) ?? {
      scope,
      bytes: bytes.slice(),
      subscribers: new Map(),
      counted: 0,
      glob: null,
    };
    topics.set(name, topic);
    this.onChange(subscriber, scope, bytes, 1);
    topic.subscribers.set(subscriber, ++this.version);
    if (!subscriber.isStandby) topic.counted++;
    if (this.all.size === 0) this.onFirstSubscriber();
    this.all.add(subscriber);
    subscriber.names[scope].set(name, topic.bytes);
    subscriber.bytes += bytesOfSubscription(scope, bytes);
  }

  remove(subscriber: Subscriber, scope: Scope, name: string): void {
    const topic = this.#topics[scope].get(name);
    if (topic === undefined || !topic.subscribers.delete(subscriber)) return;
    if (!subscriber.isStandby) topic.counted--;
    if (topic.subscribers.size === 0) this.#topics[scope].delete(name);
    this.onChange(subscriber, scope, topic.bytes, -1);
    subscriber.names[scope].delete(name);
    subscriber.bytes -= bytesOfSubscription(scope, topic.bytes);
    if (subscriber.isSubscribed) return;
    this.all.delete(subscriber);
    if (this.all.size === 0) this.onNoSubscriber();
  }

  /** Returns the reply to SUBSCRIBE or its variant. */
  subscribe(subscriber: Subscriber, scope: Scope, names: readonly Uint8Array[]): Reply {
    const word = replyOf(`${VERB_PREFIXES[scope]}subscribe`);
    const pushes = names.map((name) => {
      this.add(subscriber, scope, name);
      return [word, replyOf(name), replyOf(subscriber.countFor(scope))];
    });
    return { type: 'pushes', pushes };
  }

  /** Returns the reply to UNSUBSCRIBE or its variant. Without names it ends all subscriptions of the scope. */
  unsubscribe(subscriber: Subscriber | null, scope: Scope, given: readonly Uint8Array[]): Reply {
    const word = replyOf(`${VERB_PREFIXES[scope]}unsubscribe`);
    const names = given.length > 0 ? given : [...(subscriber?.names[scope].values() ?? [])];
    const pushes = (names.length > 0 ? names : [null]).map((name) => {
      if (subscriber !== null && name !== null) this.remove(subscriber, scope, nameOf(name));
      return [word, replyOf(name), replyOf(subscriber?.countFor(scope) ?? 0)];
    });
    return { type: 'pushes', pushes };
  }

  removeAll(subscriber: Subscriber | null): void {
    if (subscriber === null) return;
    for (const scope of ['channel', 'pattern', 'shard'] as const)
      for (const name of subscriber.names[scope].keys()) this.remove(subscriber, scope, name);
  }

  /** False if no subscription can match the channel. It is quick, since it tries no pattern. */
  mayMatch(channel: Uint8Array): boolean {
    return this.#topics.pattern.size > 0 || this.#topics.channel.has(nameOf(channel));
  }

  /** The message's channel if it has subscribers, then the patterns that match it. */
  *topicsOf({ scope, channel }: Message): Work<Topic[]> {
    const topics = this.#topics[scope];
    const own = topics.size === 0 ? undefined : topics.get(nameOf(channel));
    const found = new Set(own === undefined ? [] : [own]);
    let cost = 1 + channel.length / 100;
    for (const topic of scope === 'channel' ? this.#topics.pattern.values() : []) {
      if (topic.glob === null) cost += 10 + topic.bytes.length;
      topic.glob ??= new Glob(topic.bytes);
      if (topic.glob.matches(channel)) found.add(topic);
      cost += matchCost(topic.bytes, channel);
      if (cost < UNREPORTED_COST_MAX) continue;
      yield cost;
      cost = 0;
    }
    yield cost;
    return [...found];
  }

  /** How many subscriptions at this node the message would reach. */
  *audienceOf(message: Message): Work<number> {
    return (yield* this.topicsOf(message)).reduce((sum, { counted }) => sum + counted, 0);
  }

  *count(scope: Scope, names: readonly Uint8Array[]): Work<Result> {
    const items: Result[] = [];
    for (const name of names) {
      items.push({ type: 'count', count: this.#topics[scope].get(nameOf(name))?.counted ?? 0 });
      yield 1 + name.length / 100;
    }
    return { type: 'list', items };
  }

  *list(scope: Scope, pattern: Uint8Array | null): Work<Result> {
    const glob = pattern && new Glob(pattern);
    const items: Result[] = [];
    let listedBytes = 0;
    for (const { bytes } of this.#topics[scope].values()) {
      yield 1 + (pattern === null ? 0 : matchCost(pattern, bytes));
      if (glob?.matches(bytes) === false) continue;
      listedBytes += LISTED_BYTES + bytes.length;
      if (listedBytes > LIST_BYTES_MAX) return LIST_TOO_LONG;
      items.push({ type: 'value', value: bytes });
    }
    return { type: 'list', items };
  }
}

/** An upper estimate, in microseconds. */
function matchCost(pattern: Uint8Array, channel: Uint8Array): number {
  return 0.1 + (channel.length * (1 + Math.min(32, pattern.length >> 5))) / 200;
}
