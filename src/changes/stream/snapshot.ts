/** The events of all keys at the follower's first moment, group after group. The follower must stay at that moment meanwhile. */

import type { Reached } from '../../backup/follower/moment_log.ts';
import type { Replay } from '../../backup/restore/replay.ts';
import type { Steps } from '../../io/steps.ts';
import { keyAfter } from '../../kv/records/collections.ts';
import { userRange } from '../../kv/records/key_space.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import { Slices } from '../../kv/slices.ts';
import { cancel, type Work } from '../../kv/work.ts';
import type { GroupId } from '../../log/entry.ts';
import { differences } from './definitions.ts';
import type { Deriver } from './deriver.ts';
import type { EventBatch } from './event_batch.ts';
import { entryId } from './event_id.ts';
import { timeless } from './key_events.ts';
import { type Walk, walkKeys } from './key_walk.ts';
import { addDefinitions, addSnapshotEnd, wantedDefinitions } from './notices.ts';

/** All keys up to here have their events. A key that was begun is begun again. */
export interface SnapshotCursor extends Readonly<Pick<Walk, 'last' | 'ordinal'>> {
  readonly group: GroupId;
}

export const SNAPSHOT_START: SnapshotCursor = { group: 0, last: null, ordinal: 0 };

export class Snapshot {
  readonly #deriver: Deriver;
  readonly #slices: Slices<void>;
  #group: GroupId;
  #walk: Pick<Walk, 'last' | 'ordinal'>;

  constructor(replay: Replay, moment: Reached, deriver: Deriver, from: SnapshotCursor) {
    this.#deriver = deriver;
    this.#group = from.group;
    this.#walk = from;
    this.#slices = new Slices(this.#walkGroups(replay, moment, deriver.batch, from));
  }

  /** Between steps, the sink has the events up to it. */
  get cursor(): SnapshotCursor {
    return { group: this.#group, last: this.#walk.last, ordinal: this.#walk.ordinal };
  }

  /** Writes some events. Returns whether they were the last. */
  *step(): Steps<boolean> {
    const isDone = this.#slices.next() !== 'unfinished';
    yield* this.#deriver.flush();
    yield null;
    return isDone;
  }

  close(): void {
    cancel(this.#slices.work);
  }

  *#walkGroups(replay: Replay, moment: Reached, batch: EventBatch, from: SnapshotCursor): Work<void> {
    const groups = [...replay.groups].sort(([a], [b]) => a - b);
    for (const [at, [group, { store, machine }]] of groups.entries()) {
      if (group < from.group) continue;
      const { last, ordinal } = group === from.group ? from : SNAPSHOT_START;
      const position = { history: moment.history, shard: shardOfGroup(group), index: store.appliedIndex };
      const id = `${entryId(position)}:0`;
      const after = timeless(store, machine.state);
      const walk: Walk = {
        store,
        shard: machine.shard,
        range: { gte: last === null ? userRange.gte : keyAfter(last), lt: userRange.lt },
        origin: { position, timeMs: moment.timeMs, transaction: id, id },
        versions: { before: null, after, nowMs: 0, cause: 'snapshot', touchedIn: () => [] },
        ordinal,
        last,
      };
      this.#group = group;
      this.#walk = walk;
      yield* walkKeys(batch, walk);
      const definitions = yield* wantedDefinitions(batch, store, machine.state);
      addDefinitions(batch, walk.origin, differences(new Map(), definitions));
      if (at === groups.length - 1) addSnapshotEnd(batch, walk.origin);
    }
  }
}
