/**
 * CLIENT TRACKING at one node. It follows the changed keys of all shards, and tells the connections that may have cached them. A
 * connection that may have missed an invalidation is closed, upon which clients empty their cache.
 */
import { Queue } from '../../base/queue.ts';
import { utf8 } from '../../codec/bytes.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { FollowedChange } from '../../kv/reads/change_pages.ts';
import { nameOf } from '../../kv/records/key_name.ts';
import type { Result } from '../../kv/requests/result.ts';
import { SLICE_COST } from '../../kv/slices.ts';
import { NO_LIST, type Reply, replyOf } from '../../protocol/reply.ts';
import { writeReply } from '../../protocol/reply_writer.ts';
import type { ClientMemory, MemoryHolder } from '../front/client_memory.ts';
import type { ClientState } from '../front/client_state.ts';
import type { NodeOptions } from '../node_options.ts';
import { UNREAD_MESSAGE_BYTES_MAX } from '../pubsub/delivery.ts';
import type { Shards } from '../shards/shards.ts';
import { ChangeFollower } from './change_follower.ts';
import { PrefixTable } from './prefix_table.ts';
import { Tracker, type TrackerHost, type TrackingOptions } from './tracker.ts';

/** A cache is at most about this stale. It is long enough for a failover. */
const SILENCE_MS = 4000;
const CHANNEL = '__redis__:invalidate';

/** What tracking uses of the node's front door. */
interface Door {
  readonly node: { readonly shards: Shards; readonly options: Pick<NodeOptions, 'logger'> };
  readonly clock: Clock;
  readonly memory: ClientMemory;
  readonly clients: ReadonlyMap<ClientState, MemoryHolder & { push?(bytes: Uint8Array): number }>;
}

export class Tracking implements TrackerHost {
  readonly table = new Map<string, Set<Tracker>>();
  readonly #broadcasts = new PrefixTable<Tracker>();
  /** The changes that the trackers have not been told of yet. */
  readonly #changes = new Queue<FollowedChange>();
  #pause: Timer | null = null;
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
      isBusy: () => this.#changes.size > 0,
      onChanges: (changes) => {
        for (const change of changes) this.#changes.push(change);
        this.#tell();
      },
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
        for (const prefix of options.prefixes) this.#broadcasts.add(nameOf(prefix), client.tracker);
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
    for (const prefix of tracker.options.prefixes) this.#broadcasts.delete(nameOf(prefix), tracker);
  }

  stop(): void {
    this.#follower.stop();
    this.#pause?.cancel();
  }

  send(tracker: Tracker, keys: readonly Uint8Array[] | null): void {
    const target = this.#trackers.get(tracker)?.target;
    if (target === undefined) return;
    const session = this.#door.clients.get(target);
    const named = keys === null ? (target.protocol === 3 ? NO_LIST : replyOf(null)) : replyOf(keys);
    const isSubscribed = target.subscriber?.names.channel.has(CHANNEL) === true;
    const head = target.protocol === 3 ? ['invalidate'] : isSubscribed ? ['message', CHANNEL] : null;
    if (session?.push === undefined) this.#close(tracker);
    else if (head !== null) {
      const push: Reply = { type: 'pushes', pushes: [[...head.map((word) => replyOf(utf8(word))), named]] };
      if (session.push(writeReply(push, target.protocol)) > UNREAD_MESSAGE_BYTES_MAX) this.#close(tracker);
      else this.#door.memory.update(session);
    }
  }

  /** Works off the changes for one slice of time. */
  #tell(): void {
    const told = new Set<Tracker>();
    for (let cost = 0; cost < SLICE_COST; ) {
      const change = this.#changes.shift();
      if (change === null) break;
      const trackers = this.#trackersOf(change);
      for (const tracker of trackers) {
        if (change.name === 'flush') tracker.invalidateAll();
        else tracker.invalidate(change.key);
        told.add(tracker);
      }
      cost += 1 + this.#broadcasts.lengths / 4 + trackers.length;
    }
    for (const tracker of told) tracker.flush();
    this.#pause = this.#changes.size === 0 ? null : this.#door.clock.after(0, () => this.#tell());
  }

  #trackersOf(change: FollowedChange): Tracker[] {
    if (change.name === 'flush') return [...this.#trackers.keys()];
    const name = nameOf(change.key);
    const seeing = [...this.#broadcasts.find(name)].filter((tracker) =>
      this.#trackers.get(tracker)?.client.rights?.mayRead(change),
    );
    return [...(this.table.get(name) ?? []), ...seeing];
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
