/** Watches a replay, and writes the events of its entries in bounded batches, also in the middle of a long entry. */

import type { ReplayWatcher } from '../../backup/restore/replay.ts';
import type { Steps } from '../../io/steps.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import type { GroupId } from '../../log/entry.ts';
import type { Store } from '../../lsm/store.ts';
import type { StreamEvent } from './event.ts';
import type { EventBatch } from './event_batch.ts';
import { type EventTaker, WatchedGroup } from './watched_group.ts';

export class Deriver implements ReplayWatcher, EventTaker {
  history: string | null = null;
  /** How many events have been written. */
  written = 0;
  readonly batch: EventBatch;
  readonly #write: (events: readonly StreamEvent[]) => Steps<void>;

  constructor(batch: EventBatch, write: (events: readonly StreamEvent[]) => Steps<void>) {
    this.batch = batch;
    this.#write = write;
  }

  readerOf(group: GroupId, store: Store): WatchedGroup {
    return new WatchedGroup(shardOfGroup(group), store, this);
  }

  onPause(): Steps<void> | null {
    return this.batch.isFull ? this.flush() : null;
  }

  /** Writes the events that are left. Call it after each moment. */
  *flush(): Steps<void> {
    const { count } = this.batch;
    if (count === 0) return;
    yield* this.#write(this.batch.take());
    this.written += count;
    // A sink that never waits must not keep the event loop from running.
    yield null;
  }
}
