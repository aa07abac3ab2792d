/** The tracking connections of a node or of a proxy. It is given the changed keys, and tells those that may have cached them. */

import { Queue } from '../../../base/queue.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import type { FollowedChange } from '../../../kv/reads/change_pages.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import { SLICE_COST } from '../../../kv/slices.ts';
import { NO_LIST, replyOf } from '../../../protocol/reply.ts';
import { type Protocol, writeReply } from '../../../protocol/reply_writer.ts';
import { ChangeMarks } from '../../connection/change_marks.ts';
import { Tracker, type TrackerHost, type TrackingOptions } from '../../connection/tracker.ts';
import { PrefixTable } from './prefix_table.ts';

const CHANNEL = '__redis__:invalidate';

export type KeyChange = Pick<FollowedChange, 'name' | 'key'>;

export interface TrackingClient {
  tracker: Tracker | null;
  readonly protocol: Protocol;
  readonly subscriber: { readonly names: { readonly channel: ReadonlyMap<string, unknown> } } | null;
}

export interface TrackersHost<Client, Change> {
  readonly clock: Clock;
  /** Whether a broadcast may name the key to the client. */
  maySee(client: Client, change: Change): boolean;
  /** Null invalidates all keys. Returns false if the connection is gone, or leaves too much unread. */
  send(target: Client, keys: readonly Uint8Array[] | null): boolean;
  /** Closes the connection at once, if it is still open. */
  evict(client: Client): void;
}

export class Trackers<Client extends TrackingClient, Change extends KeyChange> implements TrackerHost {
  readonly table = new Map<string, Set<Tracker>>();
  readonly marks = new ChangeMarks();
  readonly #host: TrackersHost<Client, Change>;
  readonly #broadcasts = new PrefixTable<Tracker>();
  /** The changes that the trackers have not been told of yet. */
  readonly #changes = new Queue<Change>();
  #pause: Timer | null = null;
  /** Each tracker with its connection, and the one that gets its invalidations. */
  readonly #trackers = new Map<Tracker, { readonly client: Client; readonly target: Client }>();

  constructor(host: TrackersHost<Client, Change>) {
    this.#host = host;
  }

  get size(): number {
    return this.#trackers.size;
  }

  get waitingChanges(): number {
    return this.#changes.size;
  }

  /** Changes the options if the client tracks already. */
  turnOn(client: Client, options: TrackingOptions, target: Client): void {
    client.tracker ??= new Tracker(options, this);
    client.tracker.options = options;
    this.#trackers.set(client.tracker, { client, target });
    for (const prefix of options.prefixes) this.#broadcasts.add(nameOf(prefix), client.tracker);
  }

  turnOff(client: Client): void {
    const { tracker } = client;
    if (tracker === null) return;
    client.tracker = null;
    tracker.close();
    this.#trackers.delete(tracker);
    for (const prefix of tracker.options.prefixes) this.#broadcasts.delete(nameOf(prefix), tracker);
  }

  /** Call `tell` afterwards. */
  add(change: Change): void {
    this.#changes.push(change);
  }

  /** Works off the changes, in slices of time. */
  tell(): void {
    if (this.#pause === null) this.#tellSome();
  }

  stop(): void {
    this.#pause?.cancel();
  }

  send(tracker: Tracker, keys: readonly Uint8Array[] | null): void {
    const target = this.#trackers.get(tracker)?.target;
    if (target !== undefined && !this.#host.send(target, keys)) this.close(tracker);
  }

  closeAll(): void {
    for (const tracker of this.#trackers.keys()) this.close(tracker);
  }

  /** A client may be idle on its own connection, and learn of the end only on the one that it redirects to. */
  close(tracker: Tracker): void {
    const connections = this.#trackers.get(tracker);
    if (connections === undefined) return;
    this.turnOff(connections.client);
    for (const client of new Set(Object.values(connections))) this.#host.evict(client);
  }

  #tellSome(): void {
    const told = new Set<Tracker>();
    for (let cost = 0; cost < SLICE_COST;) {
      const change = this.#changes.shift();
      if (change === null) break;
      this.marks.onChange(change.key);
      const trackers = this.#trackersOf(change);
      for (const tracker of trackers) {
        if (change.name === 'flush') tracker.invalidateAll();
        else tracker.invalidate(change.key);
        told.add(tracker);
      }
      cost += 1 + this.#broadcasts.lengths / 4 + trackers.length;
    }
    for (const tracker of told) tracker.flush();
    this.#pause = this.#changes.size === 0 ? null : this.#host.clock.after(0, () => this.#tellSome());
  }

  #trackersOf(change: Change): Tracker[] {
    if (change.name === 'flush') return [...this.#trackers.keys()];
    const name = nameOf(change.key);
    const seeing = [...this.#broadcasts.find(name)].filter((tracker) => {
      const client = this.#trackers.get(tracker)?.client;
      return client !== undefined && this.#host.maySee(client, change);
    });
    return [...(this.table.get(name) ?? []), ...seeing];
  }
}

/** Null for a connection of RESP2 that has not subscribed to invalidations. Redis sends it none either. */
export function invalidationFor(
  { protocol, subscriber }: TrackingClient,
  keys: readonly Uint8Array[] | null,
): Uint8Array | null {
  if (protocol === 2 && subscriber?.names.channel.has(CHANNEL) !== true) return null;
  const head = protocol === 3 ? ['invalidate'] : ['message', CHANNEL];
  const named = keys === null ? (protocol === 3 ? NO_LIST : replyOf(null)) : replyOf(keys);
  return writeReply(
    { type: 'pushes', pushes: [[...head.map((word) => replyOf(utf8(word))), named]] },
    protocol,
  );
}
