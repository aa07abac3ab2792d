/**
 * The **record** of what one command has changed. A `Recorder` makes it while the command writes, and only as detailed as
 * somebody wants it:
 *
 * | detail | what it adds                                              | who reads it                                       |
 * | names  | each written key, at once and without an object           | the journal (feeds, WATCH, tracking), blocked pops |
 * | events | whether each key existed before                           | keyspace events (`key_events.ts`)                  |
 * | values | the states before and after, and the members it has met   | the change stream, undo (`CommandReader`)          |
 */

import { CorruptionError } from '../../base/errors.ts';
import type { ByteText } from '../../codec/byte_text.ts';
import { slabCopy } from '../../codec/slab.ts';
import type { Index } from '../../log/entry.ts';
import { hashKey } from '../../lsm/bloom_filter.ts';
import { shortHash } from '../../lsm/decoded_record.ts';
import { KeyMap } from '../records/key_map.ts';
import { userKeyOf } from '../records/key_space.ts';
import type { KeyValueStore } from '../records/key_value_store.ts';
import type { Catalogue, LiveKeys, MachineState } from '../records/live_keys.ts';
import { decodeStored } from '../records/stored_value.ts';
import type { Write } from '../requests/request.ts';
import type { SetInPayload } from '../requests/set_in_payload.ts';
import type { Work } from '../work.ts';

export type Presence = 'live' | 'expired' | 'missing';

export interface ChangedKey {
  /** A store key. A deletion counts even if it has found no key. */
  readonly key: Uint8Array;
  /** Null unless keyspace events are wanted. */
  readonly before: Presence | null;
}

export class ChangeRecord {
  /** In the order of their first writes. */
  readonly keys = new KeyMap<ChangedKey>();
  /** The keyspace events that only the command's execution knows of. */
  noted: KeyMap<{ readonly key: Uint8Array; readonly name: string }> | null = null;
  readonly #live: LiveKeys | null;

  /** @param live The keys that the command runs on, if `before` is wanted. */
  constructor(live: LiveKeys | null) {
    this.#live = live;
  }

  /** Call it before the key is written. */
  add(key: Uint8Array): void {
    const hash = hashKey(key);
    if (this.keys.positionOf(key, shortHash(hash)) >= 0) return;
    const before = this.#live && presenceOf(this.#live, key, hash);
    this.keys.add({ key: slabCopy(key), before }, shortHash(hash));
  }
}

/** A record with values. Its states are valid until the reader's work has ended. */
export interface CommandRecord {
  readonly command: Write;
  /** The time as of which it was executed. */
  readonly nowMs: number;
  readonly keys: readonly ChangedKey[];
  /** A drop names no keys, and is read before it takes effect. Null in the list stands for all buckets. */
  readonly dropped: readonly (string | null)[];
  readonly before: KeyValueStore;
  readonly after: KeyValueStore;
  readonly catalogueBefore: Catalogue;
  /** The records of the collection that the command has read or written, by their keys after its id. */
  touchedIn(collection: number): readonly ByteText[];
}

export interface AppliedEntry<Written extends Write = Write> {
  readonly index: Index;
  readonly timeMs: number;
  readonly write: Written;
  /** The state machine's own, which the entry changes. */
  readonly state: MachineState;
}

/** Gets the records of the commands that take effect, in their order. A replica has none. */
export interface CommandReader {
  /** The entry is about to be executed. Returns whether its records are wanted. */
  onEntry(entry: AppliedEntry): boolean;
  /**
   * A plain SET is its own record, which spares the second state. The store still has the old value.
   * @returns false if it wants the usual record all the same.
   */
  onPlainSet(entry: AppliedEntry<SetInPayload>): boolean;
  /** The entry pauses whenever this work waits. */
  onCommand(record: CommandRecord): Work<void>;
}

/** @param key A store key. */
export function presenceOf(keys: LiveKeys, key: Uint8Array, hash?: number): Presence {
  try {
    const record = keys.cells.peek(key, hash);
    if (record === null) return 'missing';
    const { drops } = keys.state;
    const bucket = drops.size === 0 ? '' : userKeyOf(key).bucket;
    if (keys.live(bucket, record) !== null) return 'live';
    return decodeStored(record).revision <= (drops.get(bucket) ?? -1) ? 'missing' : 'expired';
  } catch (error) {
    // SET and DEL must work on a damaged key.
    if (error instanceof CorruptionError) return 'live';
    throw error;
  }
}
