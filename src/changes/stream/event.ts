/** The events of the change stream. */

import type { StoredValue } from '../../kv/records/stored_value.ts';
import type { SetInPayload } from '../../kv/requests/set_in_payload.ts';
import type { MemberChange } from '../../protocol/kind_changes.ts';

/** The log entry that has made a change. The indexes of one key's events never decrease, also across splits. */
export interface ChangePosition {
  readonly history: string;
  /** The shard's first slot. Null before the cluster's first split. */
  readonly shard: number | null;
  readonly index: number;
}

interface Event {
  /** The same on every repeat, from any follower and under any filter. */
  readonly id: string;
  readonly position: ChangePosition;
  /** The Unix time that the leader gave the entry. */
  readonly timeMs: number;
  /** Shared by all events of one command, script or MULTI, in all its shards, and of others that were committed with it. */
  readonly transaction: string;
}

/** What one command has done to one key, or a bounded piece of that. It owns its bytes. */
export interface KeyEvent extends Event {
  /**
   * - `snapshot`: the key existed when the stream began;
   * - `create`: the key is new, or its value is replaced, such as by one of another type;
   * - `update`: the key keeps its value's type, and whatever members the event does not name;
   * - `delete`: the key is gone.
   *
   * After `snapshot` and `create`, the key holds only what the event has.
   */
  readonly op: 'snapshot' | 'create' | 'update' | 'delete';
  /**
   * `expiry`: the key or the named fields have expired. `drop`: its bucket was flushed or dropped. `clock`: the
   * clocks were corrected, which has moved an expiry. `switch`: a standby was promoted, and has the key in another state.
   */
  readonly cause: 'write' | 'expiry' | 'drop' | 'clock' | 'snapshot' | 'switch';
  readonly bucket: string;
  readonly key: Uint8Array;
  /** The answer of TYPE. For `delete`, that before the event. */
  readonly type: string;
  /** The whole value of a string or JSON document. Null if there is none, or if `members` has the change. */
  readonly before: Uint8Array | null;
  readonly after: Uint8Array | null;
  /** Apply them in this order. A `delete` has the members that it has removed only if they fit into one event. */
  readonly members: readonly MemberChange[];
  /** The key's expiry as a Unix time, before and after the change. Null: none. */
  readonly expiresBeforeMs: number | null;
  readonly expiresAtMs: number | null;
  /** The next event of this key is an `update` with more members of the same change. */
  readonly continues: boolean;
}

/**
 * One shard has flushed or dropped a bucket. It only informs: each key has had its own `delete` just before. Deleting the whole
 * bucket here would be wrong, because another shard may have taken new writes already.
 */
export interface DropEvent extends Event {
  readonly op: 'drop';
  /** Null: all buckets. */
  readonly bucket: string | null;
  readonly key: null;
}

/** Whether the event comes from a walk over all keys, and so from no transaction. */
export function isOfWalk({ cause }: KeyEvent): boolean {
  return cause === 'snapshot' || cause === 'switch';
}

export type ChangeEvent = KeyEvent | DropEvent;

/** A search or vector index, or a library of functions, exists in a snapshot or was made, changed or dropped. */
export interface DefinitionEvent extends Event {
  readonly op: 'index' | 'library';
  /** Null for a library. */
  readonly bucket: string | null;
  readonly key: null;
  readonly name: string;
  /** They make it from nothing, as it is now. None: it is gone. */
  readonly commands: readonly (readonly Uint8Array[])[];
}

/** The events so far make a whole copy. */
export interface SnapshotEndEvent extends Event {
  readonly op: 'snapshot-end';
  readonly bucket: null;
  readonly key: null;
}

export const INCLUDED = ['indexes', 'functions', 'snapshot-end'] as const;
/** The events that come only if they are asked for. */
export type Included = (typeof INCLUDED)[number];

export type StreamEvent = ChangeEvent | DefinitionEvent | SnapshotEndEvent;

/** The event of a SET that replaces no key or a lasting string. Its bytes are valid only during the call that passes it. */
export interface PlainSet extends ChangePosition {
  readonly timeMs: number;
  readonly set: SetInPayload;
  readonly before: Pick<StoredValue, 'bytes' | 'start' | 'end'> | null;
}

/** Takes each event as soon as it is made. */
export interface EventEncoder {
  add(event: StreamEvent): void;
  addSet(set: PlainSet): void;
}

/** An empty list selects everything. */
export interface ChangeFilter {
  readonly buckets: readonly string[];
  readonly prefixes: readonly Uint8Array[];
}
