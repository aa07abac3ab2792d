/**
 * Publishes keyspace events to this node's subscribers: those of all shards at the first port, and its own at the cluster port. No
 * event travels as a message between nodes.
 */

import { concatBytes, utf8 } from '../../../codec/bytes.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { sendsEvents, shownFlags } from '../../../kv/changes/event_flags.ts';
import { Channels } from '../../../kv/changes/key_events.ts';
import type { FollowedChange } from '../../../kv/reads/change_pages.ts';
import type { MachineState } from '../../../kv/records/live_keys.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { databaseOfBucket } from '../../../protocol/databases.ts';
import { ChangeFollower } from '../../cluster/change_follower.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { Port, Scope, Subscriber } from '../../connection/subscriber.ts';
import { EVENT_PREFIX, type Interest, interestOf } from './event_names.ts';
import { OwnEvents } from './own_events.ts';
import { BACKLOG_BYTES, type PubSub } from './pubsub.ts';

/** How often subscriptions that could not follow the events try again. */
const RETRY_MS = 250;

/** The encoded name of an event in a bucket, and the prefixes of its two channels. */
interface EventWords {
  readonly bucket: string;
  readonly name: string;
  readonly event: Uint8Array;
  readonly ofKey: Uint8Array;
  readonly ofEvent: Uint8Array;
}

export class Notifications {
  readonly #shards: Shards;
  readonly #clock: Clock;
  readonly #pubsub: PubSub;
  readonly #databases: number | undefined;
  readonly #follower: ChangeFollower;
  readonly #own: OwnEvents;
  /** The number of subscriptions at the cluster port that may match events. */
  #clusterTopics = 0;
  /** The number of subscriptions of each interest at the first port. */
  readonly #topics: Record<Interest, number> = { named: 0, matched: 0, none: 0 };
  #retry: Timer | null = null;
  /** Those of the last event. The next one is often alike. */
  #words: EventWords | null = null;

  constructor(shards: Shards, clock: Clock, pubsub: PubSub, databases?: number) {
    this.#databases = databases;
    this.#shards = shards;
    this.#clock = clock;
    this.#pubsub = pubsub;
    const isBusy = (): boolean => pubsub.delivery.waitingBytes > BACKLOG_BYTES;
    const close = (port: Port, why: string): void =>
      pubsub.delivery.closeAll(why, (one) => one.port === port && hearsEvents(one));
    this.#own = new OwnEvents({
      shards,
      clock,
      isBusy,
      onEvent: (event) => this.#publish(event, 'cluster'),
      onGap: (why) => close('cluster', why),
    });
    this.#follower = new ChangeFollower({
      of: 'events',
      shards,
      clock,
      isNeeded: () => this.#isNeeded,
      isIdle: () => this.#isIdle,
      isBusy,
      onChanges: (events) => {
        for (const event of events) this.#publish(event, 'first');
      },
      onGap: (why) => {
        if (!this.#isIdle) close('first', why);
      },
    });
    pubsub.subscriptions.onChange = ({ port }, scope, name, change) => {
      const interest = interestOf(scope, name);
      if (port === 'first') {
        this.#topics[interest] += change;
        this.#planRetry();
      } else if (interest !== 'none') {
        this.#clusterTopics += change;
        if (change > 0) this.#own.start();
        else if (this.#clusterTopics === 0) this.#own.stop();
      }
    };
  }

  /** The flags as this node's replicas know them. */
  get flags(): string {
    const [state] = this.#states;
    return state === undefined ? '' : shownFlags(state);
  }

  /** Calls `done`, possibly at once, when subscriptions of these names would hear all later events. */
  prepare(scope: Scope, names: readonly Uint8Array[], done: (failure: Result | null) => void): void {
    const interests = new Set(names.map((name) => interestOf(scope, name)));
    const waits = interests.has('named') || (interests.has('matched') && this.#states.some(sendsEvents));
    if (waits) this.#follower.join(done);
    else {
      if (interests.has('matched')) this.#follower.join(() => {});
      done(null);
    }
  }

  /** Calls `done` once the subscriber was sent the messages that wait now, and all its events that are committed by now. */
  catchUp(subscriber: Subscriber, done: (failure: Result | null) => void): void {
    const finish = (failure: Result | null): void => this.#pubsub.delivery.afterWaiting(() => done(failure));
    if (this.#isIdle || !hearsEvents(subscriber)) finish(null);
    else this.#follower.catchUp(finish);
  }

  stop(): void {
    this.#follower.stop();
    this.#own.stop();
    this.#retry?.cancel();
  }

  get #states(): MachineState[] {
    const { map, first, standby } = this.#shards;
    if (standby !== null) return standby.machines.map(({ state }) => state);
    const groups = map.isSplit ? map.all.flatMap(({ hosted }) => hosted ?? []) : [first];
    return groups.map(({ stateMachine }) => stateMachine.state);
  }

  get #isNeeded(): boolean {
    return this.#topics.named + this.#topics.matched > 0;
  }

  /** Events are off, and only wider patterns wait for them. The follower keeps a position, so that they hear the first events. */
  get #isIdle(): boolean {
    if (this.#topics.named > 0) return false;
    const states = this.#states;
    return states.length > 0 && !states.some(sendsEvents);
  }

  /** The cluster may find a leader only after a client has subscribed. */
  #planRetry(): void {
    if (this.#retry !== null || !this.#isNeeded) return;
    this.#retry = this.#clock.after(RETRY_MS, () => {
      const again = (): void => {
        this.#retry = null;
        this.#planRetry();
      };
      if (this.#isNeeded) this.#follower.join(again);
      else again();
    });
  }

  /** The ids let a proxy, which subscribes at two nodes, drop the copies. */
  #publish({ id, name, bucket, key, channels }: FollowedChange, port: Port): void {
    const { subscriptions, delivery } = this.#pubsub;
    if (this.#words?.bucket !== bucket || this.#words.name !== name) {
      const database = databaseOfBucket(bucket, this.#databases) ?? bucket;
      const prefixOf = (space: string): Uint8Array => utf8(`${EVENT_PREFIX}${space}@${database}__:`);
      this.#words = { bucket, name, event: utf8(name), ofKey: prefixOf('space'), ofEvent: prefixOf('event') };
    }
    const { event, ofKey, ofEvent } = this.#words;
    const send = (one: number, prefix: Uint8Array, about: Uint8Array, payload: Uint8Array): void => {
      if ((channels & one) === 0) return;
      const channel = concatBytes([prefix, about]);
      if (subscriptions.mayMatch(channel))
        delivery.add({ type: 'publish', scope: 'channel', channel, payload }, null, id, one, port);
    };
    send(Channels.Keyspace, ofKey, key, event);
    send(Channels.Keyevent, ofEvent, event, key);
  }
}

function hearsEvents({ names }: Subscriber): boolean {
  return (['channel', 'pattern'] as const).some((scope) =>
    [...names[scope].values()].some((name) => interestOf(scope, name) !== 'none'),
  );
}
