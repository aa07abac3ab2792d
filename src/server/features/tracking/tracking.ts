/**
 * CLIENT TRACKING at one node. It follows the changed keys of all shards, and tells the connections that may have cached them. If
 * it loses changes, it flushes their caches. If it loses the leaders, it closes the connections, upon which clients do the same.
 *
 * A proxy tracks its clients' keys itself. Its connection has a broadcast, and gets each key on its stream of messages.
 */

import type { FollowedChange } from '../../../kv/reads/change_pages.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { ChangeFollower } from '../../cluster/change_follower.ts';
import { UNREAD_MESSAGE_BYTES_MAX } from '../../connection/subscriber.ts';
import type { TrackingOptions } from '../../connection/tracker.ts';
import type { Services } from '../feature.ts';
import { invalidationFor, Trackers } from './trackers.ts';

type TrackingNeeds = Pick<Services, 'options' | 'shards' | 'clients'>;

/** A cache is at most about this stale. It is long enough for a failover. */
const SILENCE_MS = 4000;
const FLUSH: FollowedChange = { id: '', name: 'flush', bucket: '', key: new Uint8Array(0), channels: 0 };

export class Tracking {
  readonly #parts: TrackingNeeds;
  readonly #trackers: Trackers<ClientState, FollowedChange>;
  readonly #follower: ChangeFollower;

  constructor(parts: TrackingNeeds) {
    this.#parts = parts;
    this.#trackers = new Trackers({
      clock: parts.options.clock,
      maySee: ({ rights }, change) => rights?.mayRead(change) === true,
      send: (target, keys) => this.#send(target, keys),
      evict: (client) => {
        const session = parts.clients.sessions.get(client);
        session?.evict();
        if (session !== undefined) parts.clients.memory.update(session);
      },
    });
    this.#follower = new ChangeFollower({
      of: 'keys',
      shards: parts.shards,
      clock: parts.options.clock,
      silenceMs: SILENCE_MS,
      isNeeded: () => this.#trackers.size > 0,
      isBusy: () => this.#trackers.waitingChanges > 0,
      onChanges: (changes) => this.#tell(changes),
      onUnknownChanges: () => this.#tell([FLUSH]),
      onGap: (why) => {
        const clients = this.#trackers.size;
        if (clients > 0) parts.options.logger.log('warn', 'tracking-closed', { clients, why });
        this.#trackers.closeAll();
      },
    });
  }

  get clients(): number {
    return this.#trackers.size;
  }

  /** Changes the options if the client tracks already. */
  turnOn(
    client: ClientState,
    options: TrackingOptions,
    target: ClientState,
    done: (failure: Result | null) => void,
  ): void {
    this.#follower.join((failure) => {
      if (failure === null && this.#parts.clients.sessions.has(client))
        this.#trackers.turnOn(client, options, target);
      done(failure);
    });
  }

  turnOff(client: ClientState): void {
    this.#trackers.turnOff(client);
  }

  /** Other nodes may have let a proxy's clients read keys that this node has not named to it. So it must begin again. */
  onRightsChanged({ tracker, isRelaying }: ClientState): void {
    if (tracker !== null && isRelaying) this.#trackers.close(tracker);
  }

  /** See `Events.moment`. The next moment may never come, so these cannot wait for the feed. */
  onEarlyChanges(changes: readonly FollowedChange[]): void {
    if (changes.length > 0 && this.#trackers.size > 0) this.#tell(changes);
  }

  stop(): void {
    this.#follower.stop();
    this.#trackers.stop();
  }

  #tell(changes: readonly FollowedChange[]): void {
    for (const change of changes) this.#trackers.add(change);
    this.#trackers.tell();
  }

  #send(target: ClientState, keys: readonly Uint8Array[] | null): boolean {
    const session = this.#parts.clients.sessions.get(target);
    const outlet = target.subscriber?.outlet;
    let unreadBytes = 0;
    if (session?.push !== undefined) {
      const push = invalidationFor(target, keys);
      if (push !== null) unreadBytes = session.push(push);
    } else if (session !== undefined && outlet) {
      if (keys === null) outlet({ scope: 'flush' });
      else for (const name of keys) outlet({ scope: 'write', name });
      unreadBytes = session.heldBytes;
    } else return false;
    this.#parts.clients.memory.update(session);
    return unreadBytes <= UNREAD_MESSAGE_BYTES_MAX;
  }
}
