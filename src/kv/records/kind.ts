/**
 * The questions that generic code asks about a stored value of any kind. The first byte of the value holds the kind's tag
 * (`stored_value.ts`). `kinds/index.ts` installs the kinds when it is loaded.
 */

import { assert } from '../../base/assert.ts';
import type { IndexedJson, OfKey, PointWrite } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import type { Work } from '../work.ts';
import type { KeyRange, KeyValueStore } from './key_value_store.ts';
import { type Catalogue, type LiveKeys, type MachineState, STRING_FORMS } from './live_keys.ts';
import type { DerivedIndexes } from './reading.ts';
import type { Head, StoredValue } from './stored_value.ts';
import { KNOWN_TAGS, TAG_MAX, unknownKind } from './stored_value.ts';

export interface ValueKind {
  /** Stored with each value, from 0 to `TAG_MAX`. Never reuse a tag. */
  readonly tag: number;
  /** The answer of TYPE. */
  readonly name: string;
  /** Another form of the values of an earlier kind, whose name it has. */
  readonly isVariant?: true;
  /** For a variant of strings: see `LiveKeys.asString`. */
  readonly asString?: (keys: LiveKeys, found: StoredValue) => StoredValue;
  /** The bytes that MEMORY USAGE reports, without those of the key. */
  size(keys: LiveKeys, key: OfKey, found: StoredValue): number;
  /** The answer of OBJECT ENCODING. */
  encoding(found: StoredValue): string;
  /** For COPY of a value without `members`: returns the new value's header. A string is an error to reply. */
  readonly copy?: ((keys: LiveKeys, found: StoredValue) => Head) | string;
  /** Takes the place of `size` and `copy`. */
  readonly members?: Members;
  /** For values that name each other's keys: the write that follows a RENAME. */
  readonly afterRename?: (from: OfKey, to: Uint8Array) => PointWrite;
  /** For the same values: the write that cuts the links of one that COPY, MOVE or RESTORE has put into this key. */
  readonly afterCopy?: (key: OfKey) => PointWrite;
  /** How many keys the sweep counts for a value with members, if that is not `COLLECTION_KEYS`. It must never change. */
  readonly sweptKeys?: (found: StoredValue) => number;
  /** For the kind with the `TIMED_TAG`: deletes up to so many expired members, and returns their number. Some member remains. */
  readonly sweepMembers?: (keys: LiveKeys, key: OfKey, found: StoredValue, membersMax: number) => number;
  /** For the same kind: when the next member expires that has not expired yet. `NEVER` if none will. */
  readonly nextExpiry?: (keys: LiveKeys, key: OfKey, found: StoredValue) => number;
  /** For the same kind: gives members what their deadlines are owed. Returns where to continue, or null after the last. */
  readonly restoreMembers?: (
    keys: LiveKeys,
    key: OfKey,
    found: StoredValue,
    walk: MemberWalk,
  ) => Uint8Array | null;
  /**
   * For a kind whose members have times: adds `byMs` to each, and `jumpedMs` to the jumps in their stamps. The key holds a value of
   * the kind, in which nothing has expired.
   */
  readonly shiftTimes?: (keys: LiveKeys, key: OfKey, byMs: number, jumpedMs: number) => Work<void>;
  /** For a repair, which has checked each tree of the collection: whether they agree with each other and with the head. */
  readonly isSound?: (keys: LiveKeys, key: OfKey) => boolean;
  /** The initial values of the fields that the kind adds to `Catalogue`. */
  readonly catalogue?: Partial<Catalogue>;
  /** Creates hooks, once per state machine, for a type that needs more than deleting its members with their key. */
  readonly follow?: Follow;
}

/** A part of the walk of `expiry/restore_deadlines.ts`. */
export interface MemberWalk {
  /** Null: the first member. */
  readonly from: Uint8Array | null;
  /** How many more deadlines the tick may examine. */
  readonly budget: { left: number };
  onRestored(member: Uint8Array, byMs: number): void;
}

export type Follow = (host: FollowerHost) => Follower;

/** Work on all members of a value. The key holds a value of the kind. */
export interface Members {
  size(keys: LiveKeys, key: OfKey): Work<number>;
  /** Returns the new value's header, or an error if it has written nothing. */
  copy(keys: LiveKeys, key: OfKey): Work<Head | Result>;
  /** What a copy counts towards `TRANSACTION_VALUE_BYTES_MAX`. It must not read the members. */
  copiedBytes(keys: LiveKeys, key: OfKey): number;
}

/** Hooks that keep a data type's own records consistent with the keys while an entry is applied. Not a Raft follower. */
export interface Follower {
  /** If set, `settle` gets the keys that have gained or lost a value of this kind, and perhaps others that have one. */
  readonly tag?: number;
  /** Whether `settle` must see a write of this user key. Called for every write, so it must be cheap. */
  watches?(key: Uint8Array): boolean;
  /** The store keys that it watches in a range, which is about to be deleted. */
  watchedIn?(range: Required<KeyRange>): Uint8Array[];
  /** A record outside the user keys was written. */
  onRecordWritten?(key: Uint8Array): void;
  /** A key no longer refers to this collection. After a RENAME, another key may refer to it. */
  onReleased?(collection: number): void;
  /** All keys of the bucket (null: of all buckets) were erased by a range tombstone. */
  onErased?(bucket: string | null): void;
  /**
   * Called at the end of a log entry. It frees the collections of this data type that no key refers to any more.
   * @param held The collections that the written keys refer to. Add those that this call has dealt with.
   */
  settle(writtenKeys: readonly Uint8Array[], held: Set<number>): Work<void>;
  /** Called after the entry's last pause. An index that was woken earlier would not see the entry's writes. */
  onSettled?(): void;
  /** Forgets what it has noted during the previous entry. */
  reset?(): void;
  /** Whether `catchUp` has work. */
  readonly hasBacklog?: boolean;
  /** Does a bounded part of the backlog. Each tick calls it. */
  catchUp?(): Work<void>;
  /** Null if `merge` has no work. Otherwise it grows with the writes that leave some: see `merge_pace.ts`. */
  readonly unmergedBytes?: number | null;
  /** Does a bounded part of the work that only makes reads cheaper. A tick with `merges` calls it. */
  merge?(): Work<void>;
  /** A tick with `indexedJson` calls it. */
  setIndexedJson?(indexedJson: IndexedJson): void;
  /** For a follower in `src/migrate`: whether `migrate` would convert records. */
  readonly hasOldForms?: boolean;
  migrate?(): void;
}

/** The store as a data type's `Follower` hooks see it. */
export interface FollowerHost extends KeyValueStore {
  readonly state: MachineState;
  /** For records that no follower needs to see. */
  readonly unwatched: KeyValueStore;
  readonly followers: readonly Follower[];
  /** Set it to have `settle` called when the entry ends. */
  needsSettling: boolean;
  updateCatalogue(change: Partial<Catalogue>): void;
  /** Null in a fork, whose entries may never commit. */
  readonly indexes: DerivedIndexes | null;
}

const KINDS: ValueKind[] = [];
/** The followers of kinds without values. They settle first, since they may write collections of other kinds. */
export const KEY_FOLLOWERS: Follow[] = [];

export function installFollower(follow: Follow): void {
  KEY_FOLLOWERS.push(follow);
}

export function installValueKind(kind: ValueKind): void {
  const { tag, name } = kind;
  assert(tag >= 0 && tag <= TAG_MAX, 'the tag of a kind fits into the first byte of a value', { tag });
  assert(
    !KINDS.some((other) => other.tag === tag || (other.name === name && kind.isVariant !== true)),
    'each kind has its own tag and name',
    { tag, name },
  );
  KINDS.push(kind);
  KNOWN_TAGS.add(tag);
  if (kind.asString !== undefined) STRING_FORMS.set(tag, kind.asString);
}

export function valueKinds(): readonly ValueKind[] {
  assert(KINDS.length > 0, 'the program has imported kinds/index.ts');
  return KINDS;
}

/** @throws CorruptionError when no kind has the value's tag. */
export function kindOfValue({ tag }: Head): ValueKind {
  const kind = valueKinds().find((known) => known.tag === tag);
  if (kind === undefined) throw unknownKind(tag);
  return kind;
}
