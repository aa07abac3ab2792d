/**
 * CLIENT TRACKING at one node. It follows the changed keys of all shards, and tells the connections that may have cached them. A
 * connection that may have missed an invalidation is closed, upon which clients empty their cache.
 */
import { utf8 } from '../../codec/bytes.ts';
import type { Clock } from '../../io/clock.ts';
import type { FollowedChange } from '../../kv/reads/change_pages.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import type { Result } from '../../kv/requests/result.ts';
import { NO_LIST, type Reply, replyOf } from '../../protocol/reply.ts';
import { writeReply } from '../../protocol/reply_writer.ts';
import type { ClientMemory, MemoryHolder } from '../front/client_memory.ts';
import type { ClientState } from '../front/client_state.ts';
import type { NodeOptions } from '../node_options.ts';
import { UNREAD_MESSAGE_BYTES_MAX } from '../pubsub/delivery.ts';
import type { Shards } from '../shards/shards.ts';
import { ChangeFollower } from './change_follower.ts';
import { Tracker, type TrackerHost, type TrackingOptions } from './tracker.ts';

/** A cache is at most about this stale. It is long enough for a failover. */
const SILENCE_MS = 4000;
const CHANNEL = '__redis__:invalidate';

/** What tracking uses of the node's front door. */
interface Door {
  readonly node: { readonly shards: Shards; readonly options: Pick<NodeOptions, 'logger'> };
  readonly clock: Clock;
  readonly memory: ClientMemory;
  readonly clients: ReadonlyMap<ClientState, MemoryHolder & { push?(bytes: Uint8Array): void }>;
}

export class Tracking implements TrackerHost {
  readonly table = new Map<string, Set<Tracker>>();
  readonly #broadcasts = new Set<Tracker>();
  /** Each tracker with its connection, and the one that gets its invalidations. */
  readonly #trackers = new Map<Tracker, { readonly client: ClientState; readonly target: ClientState }>();
  readonly #door: Door;
  readonly #follower: ChangeFollower;

  constructor(door: Door) {
    this.#door = door;
    this.#follower = new ChangeFollower({
      of: 'keys',
      shards: door.node.shards,
      clock: door.clock,
      silenceMs: SILENCE_MS,
      isNeeded: () => this.#trackers.size > 0,
      onChanges: (changes) => this.#onChanges(changes),
      onGap: (why) => this.#closeAll(why),
    });
  }

  /** Changes the options if the client tracks already. */
  turnOn(
    client: ClientState,
    options: TrackingOptions,
    target: ClientState,
    done: (failure: Result | null) => void,
  ): void {
    this.#follower.join((failure) => {
      if (failure === null && this.#door.clients.has(client)) {
        client.tracker ??= new Tracker(options, this);
        client.tracker.options = options;
        this.#trackers.set(client.tracker, { client, target });
        if (options.mode === 'broadcast') this.#broadcasts.add(client.tracker);
      }
      done(failure);
    });
  }

  turnOff(client: ClientState): void {
    const { tracker } = client;
    if (tracker === null) return;
    client.tracker = null;
    tracker.close();
    this.#trackers.delete(tracker);
    this.#broadcasts.delete(tracker);
  }

  stop(): void {
    this.#follower.stop();
  }

  send(tracker: Tracker, keys: readonly Uint8Array[] | null): void {
    const target = this.#trackers.get(tracker)?.target;
    if (target === undefined) return;
    const session = this.#door.clients.get(target);
    const named = keys === null ? (target.protocol === 3 ? NO_LIST : replyOf(null)) : replyOf(keys);
    const isSubscribed = target.subscriber?.names.channel.has(CHANNEL) === true;
    const head = target.protocol === 3 ? ['invalidate'] : isSubscribed ? ['message', CHANNEL] : null;
    if (session === undefined || target.connection.bufferedBytes > UNREAD_MESSAGE_BYTES_MAX)
      this.#close(tracker);
    else if (head !== null) {
      const push: Reply = { type: 'pushes', pushes: [[...head.map((word) => replyOf(utf8(word))), named]] };
      session.push?.(writeReply(push, target.protocol));
    }
  }

  #onChanges(changes: readonly FollowedChange[]): void {
    const told = new Set<Tracker>();
    for (const { name: what, bucket, key } of changes) {
      if (what === 'flush') {
        for (const tracker of this.#trackers.keys()) tracker.invalidateAll();
        continue;
      }
      const name = nameOf(key);
      const seeing = [...this.#broadcasts].filter(
        (tracker) =>
          tracker.covers(key) && this.#trackers.get(tracker)?.client.rights?.mayRead({ bucket, key }),
      );
      for (const tracker of [...(this.table.get(name) ?? []), ...seeing]) {
        tracker.invalidate(name, key);
        told.add(tracker);
      }
    }
    for (const tracker of told) tracker.flush();
  }

  #closeAll(why: string): void {
    if (this.#trackers.size > 0)
      this.#door.node.options.logger.log('warn', 'tracking-closed', {
        clients: this.#trackers.size,
        why,
      });
    for (const tracker of this.#trackers.keys()) this.#close(tracker);
  }

  /** A client may be idle on its own connection, and learn of the end only on the one that it redirects to. */
  #close(tracker: Tracker): void {
    const { clients, memory } = this.#door;
    const connections = this.#trackers.get(tracker);
    if (connections === undefined) return;
    this.turnOff(connections.client);
    for (const client of new Set(Object.values(connections))) {
      const session = clients.get(client);
      session?.evict();
      if (session !== undefined) memory.update(session);
    }
  }
}
