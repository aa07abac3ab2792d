/**
 * Reads the records of one group's commands, and adds their events to a batch. An event is the difference between a record's two
 * states. So no command has code for events, and what writes no key gives none.
 */

import { assert } from '../../base/assert.ts';
import { sometimes } from '../../base/rare.ts';
import { hasKey } from '../../codec/slots.ts';
import type { AppliedEntry, CommandReader, CommandRecord } from '../../kv/changes/change_record.ts';
import { bucketRange, lentStoreKey, userKeyOf, userRange } from '../../kv/records/key_space.ts';
import type { KeyValueStore } from '../../kv/records/key_value_store.ts';
import type { MachineState } from '../../kv/records/live_keys.ts';
import { decodePlaced, NEVER, PLAIN, storedTag } from '../../kv/records/stored_value.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import type { SetInPayload } from '../../kv/requests/set_in_payload.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { ALL_INDEXES, changedIndexes, differences, mayDefine, readLibraries } from './definitions.ts';
import type { EventBatch } from './event_batch.ts';
import { entryId } from './event_id.ts';
import { addEventsOfKey, type Origin, timeless, type Versions } from './key_events.ts';
import { type Walk, walkKeys } from './key_walk.ts';
import { addDefinitions } from './notices.ts';

export interface EventTaker {
  readonly batch: EventBatch;
  /** Names the events. While it is null, as during the replay of a base, there are none. */
  readonly history: string | null;
}

export class WatchedGroup implements CommandReader {
  readonly #shard: number | null;
  readonly #store: KeyValueStore;
  readonly #taker: EventTaker;
  readonly #batch: EventBatch;
  #entry: AppliedEntry | null = null;
  /** For a tick, a copy of the state before it: it may end a sweep, and correct the clocks. */
  #beforeTick: MachineState | null = null;
  /** How many of the entry's commands have written keys, and how many definitions they have changed. */
  #commands = 0;
  #definitions = 0;

  constructor(shard: number | null, store: KeyValueStore, taker: EventTaker) {
    this.#shard = shard;
    this.#store = store;
    this.#taker = taker;
    this.#batch = taker.batch;
  }

  onEntry(entry: AppliedEntry): boolean {
    const { write, state } = entry;
    this.#entry = entry;
    this.#beforeTick = write.type === 'tick' ? { ...state, drops: new Map(state.drops) } : null;
    this.#commands = this.#definitions = 0;
    return this.#taker.history !== null;
  }

  /** It takes a SET that replaces no key or a lasting string. */
  onPlainSet({ index, timeMs, write: set, state }: AppliedEntry<SetInPayload>): boolean {
    if (state.drops.size > 0 || this.#store.findRecent === undefined) return false;
    if (!this.#batch.selects(set)) return true;
    const place = this.#store.findRecent(lentStoreKey(set.bucket, set.payload, set.keyStart, set.keyEnd));
    const before = place && decodePlaced(place);
    if (before !== null && (storedTag(before) !== PLAIN.tag || before.expiresAtMs !== NEVER)) return false;
    const [history, shard] = [this.#history, this.#shard];
    this.#batch.addSet({ history, shard, index, timeMs: toWallMs(state, timeMs), set, before });
    return true;
  }

  *onCommand(record: CommandRecord): Work<void> {
    assert(this.#entry !== null, 'a command belongs to an entry');
    const [{ state }, batch, { keys, nowMs }] = [this.#entry, this.#batch, record];
    const earlier = this.#beforeTick ?? state;
    if (keys.length > 0) {
      const { shard } = earlier;
      const origin = this.#origin(++this.#commands);
      const versions: Versions = {
        before: timeless(record.before, earlier),
        after: timeless(record.after, earlier),
        nowMs,
        cause: this.#beforeTick === null ? 'write' : 'tick',
        touchedIn: record.touchedIn,
      };
      // Until a split's sweep has ended, ticks expire the keys of other shards.
      const slots = shard?.sweepFrom === null && shard.end > shard.first ? null : shard;
      for (let ordinal = 0; ordinal < keys.length; ordinal++) {
        const key = userKeyOf(keys[ordinal].key);
        if (batch.selects(key) && hasKey(slots, key.key))
          yield* addEventsOfKey(batch, origin, ordinal, key, versions);
        if (keys.length > 1 || batch.isFull) yield batch.isFull ? 'wait' : 2 * recordCost(key.key.length, 0);
      }
    }
    for (const bucket of record.dropped) yield* this.#addDrop(bucket, record, state);
    if (state.wallOffsetMs !== earlier.wallOffsetMs) yield* this.#correctExpiries(record, earlier, state);
    if ((batch.includes('indexes') || batch.includes('functions')) && mayDefine(record))
      yield* this.#addDefinitions(record, state);
  }

  *#addDrop(bucket: string | null, { before, nowMs }: CommandRecord, state: MachineState): Work<void> {
    const origin = this.#origin(++this.#commands);
    if (bucket !== null && !this.#batch.selectsBucket(bucket)) return;
    const versions = { before: timeless(before, state), after: null, nowMs, cause: 'drop' } as const;
    const range = bucket === null ? userRange : bucketRange(bucket);
    const walk = { ...walkOf(before, state, origin, versions), range };
    yield* walkKeys(this.#batch, walk);
    this.#batch.add({ ...origin, id: `${origin.id}:${walk.ordinal}:0`, op: 'drop', bucket, key: null }, 0);
  }

  /** A duration keeps its remaining time when the clocks are corrected, so its Unix time moves. */
  #correctExpiries(
    { after: store }: CommandRecord,
    { wallOffsetMs }: MachineState,
    state: MachineState,
  ): Work<void> {
    sometimes('the change stream follows a correction of the clocks');
    const [before, after] = [timeless(store, { ...state, wallOffsetMs }), timeless(store, state)];
    const versions = { before, after, nowMs: 0, cause: 'clock' } as const;
    return walkKeys(this.#batch, walkOf(store, state, this.#origin(++this.#commands), versions));
  }

  *#addDefinitions(record: CommandRecord, state: MachineState): Work<void> {
    const indexes = yield* changedIndexes(record, state, ALL_INDEXES);
    const [before, after] = (['before', 'after'] as const).map(
      (side) => new Map([...readLibraries(record[side]), ...indexes[side]]),
    );
    const changed = differences(before, after);
    addDefinitions(this.#batch, this.#origin(this.#commands), changed, this.#definitions);
    this.#definitions += changed.length;
  }

  get #history(): string {
    const { history } = this.#taker;
    assert(history !== null, 'events have a history');
    return history;
  }

  #origin(command: number): Origin {
    assert(this.#entry !== null, 'a command belongs to an entry');
    const { index, timeMs, write, state } = this.#entry;
    const position = { history: this.#history, shard: this.#shard, index };
    const entry = entryId(position);
    const isAcrossShards = write.type === 'txn-commit' || write.type === 'txn-finish';
    return {
      position,
      timeMs: toWallMs(state, timeMs),
      transaction: isAcrossShards ? `${position.history}:${write.txn}` : entry,
      id: `${entry}:${command}`,
    };
  }
}

function walkOf(
  store: KeyValueStore,
  { shard }: MachineState,
  origin: Origin,
  versions: Omit<Versions, 'touchedIn'>,
): Walk {
  return {
    store,
    shard,
    range: userRange,
    origin,
    versions: { ...versions, touchedIn: () => [] },
    ordinal: 0,
    last: null,
  };
}
