/** Watches a replay, and writes the events of its entries in bounded batches, also in the middle of a long entry. */

import type { Steps } from '../../io/steps.ts';
import type { TimedWrite } from '../../kv/operations/write_codec.ts';
import type { KeyValueStore } from '../../kv/records/key_value_store.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import { isWork } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { Store } from '../../lsm/store.ts';
import type { ReplayedGroup, ReplayWatcher } from '../restore/replay.ts';
import type { ChangeFilter, Sink } from './event.ts';
import { EventBatch } from './event_batch.ts';
import { WatchedGroup } from './watched_group.ts';

export interface DeriverOptions extends Pick<Sink, 'write'> {
  readonly history: string | null;
  readonly filter: ChangeFilter;
}

export class Deriver implements ReplayWatcher {
  /** Names the events. While it is null, as during the replay of a base, there are none. */
  history: string | null;
  /** How many events have been written. */
  written = 0;
  readonly batch: EventBatch;
  readonly #options: DeriverOptions;
  readonly #groups = new WeakMap<Store, WatchedGroup>();

  constructor(options: DeriverOptions) {
    this.history = options.history;
    this.batch = new EventBatch(options.filter);
    this.#options = options;
  }

  storeOf(group: GroupId, store: Store): KeyValueStore {
    const watched = new WatchedGroup(shardOfGroup(group), store, this.batch);
    this.#groups.set(store, watched);
    return watched.store;
  }

  begin(
    { store, machine }: ReplayedGroup,
    index: Index,
    timed: TimedWrite | Work<TimedWrite>,
  ): Work<unknown> | null {
    const watched = this.#groups.get(store);
    const { history } = this;
    if (watched !== undefined && history !== null) {
      const needsStaging =
        isWork(timed) || !(isSplit(timed) || watched.addPlainSet(machine, history, index, timed));
      if (needsStaging) return watched.apply(machine, history, index, timed);
    }
    const started = machine.begin(index, timed, 'not-wanted');
    return isWork(started) ? started : null;
  }

  onPause(): Steps<void> | null {
    return this.batch.isFull ? this.flush() : null;
  }

  onApplied(): Steps<void> | null {
    return this.onPause();
  }

  /** Writes the events that are left. Call it after each moment. */
  *flush(): Steps<void> {
    const events = this.batch.take();
    if (events.length === 0) return;
    yield* this.#options.write(events);
    this.written += events.length;
    // A sink that never waits must not keep the event loop from running.
    yield null;
  }
}

/** A split only moves keys. */
function isSplit({ write }: TimedWrite): boolean {
  return write.type === 'shard-split' || write.type === 'shard-adopt';
}
