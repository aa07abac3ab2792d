/**
 * Follows the keyspace events for this node's cluster port. A cluster client subscribes at every master, so each must name only its
 * own events (`replica/own_entries.ts`). They are in the journals of this node's replicas, so no other node is asked.
 */

import { Queue } from '../../../base/queue.ts';
import { size } from '../../../base/sizes.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { sendsEvents } from '../../../kv/changes/event_flags.ts';
import { decodeEvent } from '../../../kv/changes/key_events.ts';
import type { FollowedChange } from '../../../kv/reads/change_pages.ts';
import { userKeyOf } from '../../../kv/records/key_space.ts';
import { SYSTEM_BUCKET } from '../../../kv/requests/request.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import type { Shards } from '../../cluster/shards.ts';

export interface OwnEventsOptions {
  readonly shards: Pick<Shards, 'first' | 'map'>;
  readonly clock: Clock;
  /** While earlier events wait, no more are passed on. The journals bound what can pile up. */
  isBusy(): boolean;
  onEvent(event: FollowedChange): void;
  /** Some events are lost. */
  onGap(why: string): void;
}

const PAUSE_MS = 10;
const TURN_EVENTS = size('turn-events', 1000, 2);

export class OwnEvents {
  readonly #options: OwnEventsOptions;
  /** Encoded events, as views of the journals. */
  readonly #waiting = new Queue<Uint8Array>();
  /** The groups of the last read. One that has left this node since may still have events. */
  #groups: HostedGroup[] = [];
  /** Null while it is stopped. */
  #timer: Timer | null = null;

  constructor(options: OwnEventsOptions) {
    this.#options = options;
  }

  /** Passes on the events of entries that are applied from now on. */
  start(): void {
    if (this.#timer !== null) return;
    this.#groups = this.#hosted;
    for (const { replica } of this.#groups) replica.ownEntries.take();
    this.#timer = this.#options.clock.after(PAUSE_MS, this.#look);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#groups = [];
    this.#waiting.clear();
  }

  /** A shard comes before those that were split from it, which keeps a key's events in order. */
  get #hosted(): HostedGroup[] {
    const { first, map } = this.#options.shards;
    return [first, ...map.all.flatMap(({ hosted }) => hosted ?? [])];
  }

  readonly #look = (): void => {
    const { clock, isBusy, onEvent, onGap } = this.#options;
    const isWhole = this.#waiting.size > 0 || this.#read();
    for (let left = TURN_EVENTS.value; left > 0 && !isBusy(); left--) {
      const encoded = this.#waiting.shift();
      if (encoded === null) break;
      const { name, channels, key: stored } = decodeEvent(encoded);
      const { bucket, key } = userKeyOf(stored);
      // Only a proxy needs ids, and it does not use this port.
      if (bucket !== SYSTEM_BUCKET) onEvent({ id: '', name, channels, bucket, key });
    }
    this.#timer = clock.after(this.#waiting.size > 0 ? 1 : PAUSE_MS, this.#look);
    if (!isWhole) onGap('this node has fallen behind its own changes');
  };

  /** Returns false if events are lost. */
  #read(): boolean {
    const before = this.#groups;
    let isWhole = true;
    this.#groups = this.#hosted;
    for (const { replica, stateMachine } of new Set([...before, ...this.#groups]))
      for (const { after, through } of replica.ownEntries.take()) {
        const { events } = stateMachine.journal;
        if (after < events.start) isWhole &&= !sendsEvents(stateMachine.state);
        else
          events.since(after, ({ revision, key }) => {
            if (revision > through) return 'end';
            this.#waiting.push(key);
            return 'more';
          });
      }
    return isWhole;
  }
}
