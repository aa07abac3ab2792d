/**
 * The stream's copy at a moment, for a target that shows a state. At a moment, a transaction across shards may be committed while
 * some shards still lack their parts. The view executes those parts on drafts, as a standby does. It is valid until the next step.
 */

import type { Reached } from '../../backup/follower/moment_log.ts';
import { sumOfIndices } from '../../backup/history/lines.ts';
import type { Replay } from '../../backup/restore/replay.ts';
import { assert } from '../../base/assert.ts';
import { hasKey } from '../../codec/slots.ts';
import { NO_JOURNAL } from '../../kv/changes/journal.ts';
import { Stage } from '../../kv/changes/stage.ts';
import { Draft } from '../../kv/drafts/draft.ts';
import type { KeyValueStore } from '../../kv/records/key_value_store.ts';
import type { MachineState } from '../../kv/records/live_keys.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { shardOfGroup } from '../../kv/shard/shard_group.ts';
import { isWork, Slices } from '../../kv/slices.ts';
import { StateMachine } from '../../kv/state_machine.ts';
import { cancel, type Work } from '../../kv/work.ts';
import type { GroupId } from '../../log/entry.ts';
import { type DecidedFinish, decidedFinishes } from './decided_finishes.ts';
import { type Definitions, librariesRevision, readLibraries } from './definitions.ts';
import type { ChangeFilter, KeyEvent } from './event.ts';
import { EventBatch } from './event_batch.ts';
import { entryId } from './event_id.ts';
import { addEventsOfKey, timeless } from './key_events.ts';
import { WatchedGroup } from './watched_group.ts';

/** Each batch takes one slice of work, and may be empty. */
export type EventBatches = Generator<readonly KeyEvent[], void, void>;

const DELETION = {
  op: 'delete',
  cause: 'snapshot',
  type: 'none',
  before: null,
  after: null,
  members: [],
  expiresBeforeMs: null,
  expiresAtMs: null,
  continues: false,
} as const;

interface Group {
  readonly store: KeyValueStore;
  readonly state: MachineState;
}

export class MomentView {
  readonly history: string;
  /** It rises from moment to moment. */
  readonly progress: bigint;
  /** The last index of each shard. */
  readonly positions: ReadonlyMap<number | null, number>;
  readonly #moment: Reached;
  readonly #batch: EventBatch;
  readonly #finishes: readonly DecidedFinish[];
  readonly #groups: Map<GroupId, Group>;
  #isEnded: boolean;

  /** @param moment The replay may be at a later whole state (`backlog.ts`). */
  constructor(replay: Replay, moment: Reached, filter: ChangeFilter) {
    this.history = moment.history;
    const positions = [...replay.groups].map(([group, { store }]) => ({ group, index: store.appliedIndex }));
    this.progress = sumOfIndices(positions);
    this.positions = new Map(positions.map(({ group, index }) => [shardOfGroup(group), index]));
    this.#moment = moment;
    this.#batch = new EventBatch(filter, []);
    this.#finishes = decidedFinishes(replay);
    this.#isEnded = this.#finishes.length === 0;
    this.#groups = new Map(
      [...replay.groups].map(([group, { store, machine }]) => [group, { store, state: machine.state }]),
    );
  }

  /** The parts of committed transactions that their shards have not executed. */
  get lackingParts(): { readonly shard: number | null; readonly transaction: string }[] {
    return this.#finishes.map(({ group, write }) => ({
      shard: shardOfGroup(group),
      transaction: `${this.history}:${write.txn}`,
    }));
  }

  /** The events of those parts. They come again with other ids, when the shards execute them. Call it once. */
  earlyEvents(): EventBatches {
    return this.#inBatches(this.#finish());
  }

  /** The events that make these keys from nothing, or delete them. Call it after `earlyEvents` has ended. */
  wholeKeys(keys: readonly OfKey[]): EventBatches {
    assert(this.#isEnded, 'keys are read from whole transactions');
    return this.#inBatches(this.#addKeys(keys));
  }

  /** Changes whenever the libraries do. */
  get librariesVersion(): string {
    return `${this.history} ${librariesRevision(this.#first.store)}`;
  }

  libraries(): Definitions {
    return readLibraries(this.#first.store);
  }

  get #first(): Group {
    const [, first] = [...this.#groups].find(([group]) => shardOfGroup(group) === null) ?? [];
    assert(first !== undefined, 'a copy has the first group');
    return first;
  }

  *#finish(): Work<void> {
    const taker = { batch: this.#batch, history: this.history };
    for (const [group, finishes] of Map.groupBy(this.#finishes, (finish) => finish.group)) {
      const [{ store, machine: live }] = finishes;
      const draft = Draft.fork(store);
      const state = { ...live.state, drops: new Map(live.state.drops) };
      const stage = new Stage(draft, new WatchedGroup(shardOfGroup(group), draft, taker));
      const machine = new StateMachine(stage, NO_JOURNAL, 'throw', null, state);
      for (const { write } of finishes) {
        const started = machine.begin(machine.appliedIndex + 1, { timeMs: state.nowMs, write }, 'not-wanted');
        if (isWork(started)) yield* started;
      }
      this.#groups.set(group, { store: draft, state });
    }
    this.#isEnded = true;
  }

  *#addKeys(keys: readonly OfKey[]): Work<void> {
    const { history, timeMs } = this.#moment;
    for (const [group, { store, state }] of this.#groups) {
      const position = { history, shard: shardOfGroup(group), index: store.appliedIndex };
      const id = `${entryId(position)}:0`;
      const after = timeless(store, state);
      const versions = { before: null, after, nowMs: 0, cause: 'snapshot', touchedIn: () => [] } as const;
      for (const [ordinal, key] of keys.entries()) {
        if (!hasKey(state.shard, key.key)) continue;
        const origin = { position, timeMs, transaction: id, id };
        after.touchedBytes = 0;
        if (after.find(key.bucket, key.key) === null)
          this.#batch.add({ ...origin, ...key, ...DELETION }, key.key.length);
        else yield* addEventsOfKey(this.#batch, origin, ordinal, key, versions);
        yield this.#batch.isFull ? 'wait' : 5;
      }
      yield keys.length / 16;
    }
  }

  *#inBatches(work: Work<void>): EventBatches {
    try {
      for (let slices = new Slices(work), isDone = false; !isDone;) {
        isDone = slices.next() !== 'unfinished';
        yield this.#batch.take().filter((event) => event.key !== null);
      }
    } finally {
      cancel(work);
    }
  }
}
