/**
 * Frees the members of a collection in the entry that deletes, overwrites, expires or drops its key. `Upkeep` wraps the store and
 * notes what is written, so no command has to free anything. It also runs the followers of the kinds (`kind.ts`).
 *
 * An owner record says which collection a key held, so the old value is never read. While the store has no collection, a write
 * looks nothing up. A value of a kind that a follower asks for by its `tag` has an owner record even without a collection.
 */

import { equalBytes } from '../../codec/bytes.ts';
import type { Index } from '../../log/entry.ts';
import type { ByHandle, DecodedRecord } from '../../lsm/decoded_record.ts';
import { type AnyValue, wholeOf } from '../../lsm/large_value.ts';
import { recordCost } from '../slices.ts';
import type { Work } from '../work.ts';
import {
  decodeOwner,
  encodeOwner,
  eraseCollection,
  keysIn,
  lastIdKey,
  leadingVarint,
  lentOwnerKey,
  ownerKey,
  saveCatalogue,
} from './collections.ts';
import { loadFixedOffset, saveFixedOffset } from './fixed_deadlines.ts';
import { expiryRange, fixedKey, isUserKey } from './key_space.ts';
import type { KeyRange, KeyValueIterator, KeyValueStore, PinnedView, StoreView } from './key_value_store.ts';
import type { Follower, FollowerHost } from './kind.ts';
import { KEY_FOLLOWERS, valueKinds } from './kind.ts';
import type { Catalogue, MachineState } from './live_keys.ts';
import type { DerivedIndexes } from './reading.ts';
import type { RecordCounts } from './record_counts.ts';
import type { Head } from './stored_value.ts';
import { DecodedValue, decodeStored, isTagged, PLAIN } from './stored_value.ts';

/** Freeing a collection may pass a thousand tombstones, or add a range tombstone. */
const ERASE_COST = 200;

export class Upkeep implements FollowerHost {
  indexes: DerivedIndexes | null = null;
  state: MachineState;
  needsSettling = false;
  /** How many keys the sweep has deleted for their expiry, since the store was opened. */
  expiredKeys = 0;
  /** Null until the first DBSIZE. */
  counts: RecordCounts | null = null;
  readonly followers: readonly Follower[];
  /** The wrapped store. A caller that writes user keys to it must free their collections itself, and end their counts. */
  readonly unwatched: KeyValueStore;
  readonly byHandle: ByHandle | undefined;
  readonly pin?: () => PinnedView;
  readonly #followerByTag = new Map<number, Follower>();
  readonly #followedTags: readonly number[];
  /** The user keys that this entry has written and that `settle` must check. */
  #keys: Uint8Array[] = [];
  /** Whether one of them was put. */
  #hasNotedPut = false;
  /** The collections that this entry has created or released. They are freed unless a key holds them when it ends. */
  #loose: number[] = [];
  /** This entry has written the record of `fixed_deadlines.ts`. */
  #hasNotedFixed = false;

  constructor(store: KeyValueStore, state: MachineState) {
    this.unwatched = store;
    this.byHandle = store.byHandle;
    if (store.pin !== undefined) this.pin = store.pin.bind(store);
    this.state = state;
    for (const { tag, follow } of valueKinds())
      if (follow !== undefined) this.#followerByTag.set(tag, follow(this));
    this.followers = [...KEY_FOLLOWERS.map((follow) => follow(this)), ...this.#followerByTag.values()];
    this.#followedTags = this.followers.flatMap(({ tag }) => tag ?? []);
  }

  get isOutdated(): boolean {
    return this.unwatched.isOutdated === true;
  }

  get logged(): StoreView | undefined {
    return this.unwatched.logged;
  }

  get appliedIndex(): Index {
    return this.unwatched.appliedIndex;
  }

  beginEntry(index: Index): void {
    if (this.#keys.length > 0) this.#keys = [];
    if (this.needsSettling) {
      this.needsSettling = false;
      this.#loose = [];
      this.#hasNotedFixed = this.#hasNotedPut = false;
      for (const follower of this.followers) follower.reset?.();
    }
    this.unwatched.beginEntry(index);
  }

  put(key: Uint8Array, value: AnyValue): void {
    if (!isUserKey(key)) this.#noteRecord(key, value);
    else {
      this.counts?.onWrite(key, value);
      if (this.#isWatched(key)) this.#notePutKey(key);
      else this.#notePut(key, value);
    }
    this.unwatched.put(key, value);
  }

  delete(key: Uint8Array): void {
    if (isUserKey(key)) this.counts?.onWrite(key, null);
    this.unwatched.delete(key);
    if (isUserKey(key) && (this.#isWatched(key) || this.#hasOwner(key))) this.#noteKey(key);
  }

  /** Only embedded stores delete ranges of user keys this way. */
  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    for (const key of this.ownersIn({ gte, lt })) this.#noteKey(key);
    for (const follower of this.followers)
      for (const key of follower.watchedIn?.({ gte, lt }) ?? []) this.#noteKey(key);
    this.counts?.endIn({ gte, lt });
    this.unwatched.deleteRange(gte, lt);
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.unwatched.get(key);
  }

  peek(key: Uint8Array, hash?: number): AnyValue | null {
    return this.unwatched.peek(key, hash);
  }

  noteChange(checksum: number): void {
    this.unwatched.noteChange?.(checksum);
  }

  keep(key: Uint8Array, record: DecodedRecord): void {
    this.unwatched.keep?.(key, record);
  }

  has(key: Uint8Array): boolean {
    return this.unwatched.has(key);
  }

  iterator(range?: KeyRange & { readonly reverse?: boolean }): KeyValueIterator {
    return this.unwatched.iterator(range);
  }

  /** Lists up to `countMax` keys of the range whose value is a collection. */
  ownersIn({ gte, lt }: Required<KeyRange>, countMax?: number): Uint8Array[] {
    if (this.state.catalogue.sets === 0) return [];
    return keysIn(this, { gte: ownerKey(gte), lt: ownerKey(lt) }, countMax).map((owner) => owner.subarray(2));
  }

  updateCatalogue(change: Partial<Catalogue>): void {
    this.state.catalogue = { ...this.state.catalogue, ...change };
    saveCatalogue(this.unwatched, this.state.catalogue);
  }

  /** Has ticks walk the expiry index if the offset has changed, or a fixed deadline was written under another one. */
  alignFixedDeadlines(start: 'at-once' | 'after-this-walk'): void {
    const { wallOffsetMs, catalogue } = this.state;
    if ((loadFixedOffset(this) ?? wallOffsetMs) === wallOffsetMs) return;
    saveFixedOffset(this.unwatched, wallOffsetMs);
    const { jumps = { totalMs: 0, lastAtMs: 0, cursor: null } } = catalogue;
    const cursor = { entry: expiryRange.gte, member: null };
    const change =
      jumps.cursor === null
        ? { cursor, isOnlyFixed: true }
        : start === 'at-once'
          ? { cursor }
          : { isRepeated: true };
    this.updateCatalogue({ jumps: { ...jumps, ...change } });
  }

  /** Converts records from an old form. Only an entry that needs the newest peer revision may call it. */
  migrate(): void {
    for (const follower of this.followers) follower.migrate?.();
  }

  /** Ends an entry for which `needsSettling` is set. @throws CorruptionError, DiskError */
  *settle(): Work<void> {
    if (this.#hasNotedFixed) {
      if (!this.state.catalogue.hasFixedDeadlines) this.updateCatalogue({ hasFixedDeadlines: true });
      this.alignFixedDeadlines('after-this-walk');
    }
    const followed: Uint8Array[] = [];
    const held = yield* this.#updateOwners(followed);
    for (const follower of this.followers) {
      if (follower.tag === undefined) yield* follower.settle(this.#keys, held);
      else if (followed.length > 0) yield* follower.settle(followed, held);
    }
    for (const id of this.#loose) {
      if (held.has(id)) continue;
      yield* eraseCollection(this.unwatched, id);
      yield ERASE_COST;
    }
    for (const follower of this.followers) follower.onSettled?.();
  }

  #isWatched(key: Uint8Array): boolean {
    const { followers } = this;
    for (let at = 0; at < followers.length; at++) if (followers[at].watches?.(key)) return true;
    return false;
  }

  #notePut(key: Uint8Array, value: AnyValue): void {
    if (value instanceof DecodedValue && value.handle !== null) {
      const before = this.byHandle?.peekAt(value.handle);
      if (before instanceof DecodedValue && before.collection === value.collection) return;
    }
    const needsOwner =
      isTagged(value) && this.#needsOwner(value instanceof DecodedValue ? value : decodeStored(value));
    if (needsOwner || this.#hasOwner(key)) this.#notePutKey(key);
  }

  #needsOwner({ tag, collection }: Head): boolean {
    return collection !== 0 || this.#followedTags.includes(tag);
  }

  #hasOwner(key: Uint8Array): boolean {
    return this.state.catalogue.sets > 0 && this.unwatched.has(lentOwnerKey(key));
  }

  #notePutKey(key: Uint8Array): void {
    this.#hasNotedPut = true;
    this.#noteKey(key);
  }

  #noteKey(key: Uint8Array): void {
    this.#keys.push(new Uint8Array(key));
    this.needsSettling = true;
  }

  #noteRecord(key: Uint8Array, value: AnyValue): void {
    for (const follower of this.followers) follower.onRecordWritten?.(key);
    if (equalBytes(key, fixedKey)) this.#hasNotedFixed = this.needsSettling = true;
    if (!equalBytes(key, lastIdKey)) return;
    // A transaction can create a collection and delete its key again, so that no owner record ever names it.
    for (let id = leadingVarint(this.get(lastIdKey)) + 1; id <= leadingVarint(wholeOf(value)); id++)
      this.#loose.push(id);
    this.needsSettling = true;
  }

  /**
   * Updates the owner records of the written keys, and returns the collections that those keys hold now.
   * @param followed Gets the keys that have or had a followed tag.
   */
  *#updateOwners(followed: Uint8Array[]): Work<Set<number>> {
    const store = this.unwatched;
    const held = new Set<number>();
    let { sets } = this.state.catalogue;
    // No key had an owner record, and a deleted one needs none.
    if (sets === 0 && !this.#hasNotedPut) return held;
    for (const key of this.#keys) {
      const bytes = store.peek(key);
      const now: Head = bytes === null ? PLAIN : decodeStored(bytes);
      const before = sets === 0 ? PLAIN : decodeOwner(store.get(ownerKey(key)));
      held.add(now.collection);
      yield 2 * recordCost(key.length, bytes?.length ?? 0);
      if (this.#followedTags.includes(now.tag) || this.#followedTags.includes(before.tag)) followed.push(key);
      const added = Number(this.#needsOwner(now)) - Number(this.#needsOwner(before));
      if (now.collection === before.collection && added === 0) continue;
      sets += added;
      if (before.collection !== 0) this.#release(before);
      if (!this.#needsOwner(now)) store.delete(ownerKey(key));
      else store.put(ownerKey(key), encodeOwner(now));
    }
    if (sets !== this.state.catalogue.sets) this.updateCatalogue({ sets });
    return held;
  }

  #release({ tag, collection }: Head): void {
    const follower = this.#followerByTag.get(tag);
    if (follower === undefined) this.#loose.push(collection);
    else follower.onReleased?.(collection);
  }
}
