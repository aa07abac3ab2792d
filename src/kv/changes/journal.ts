/**
 * The keys that recent entries wrote, for the change feed and WATCH. Each replica keeps its own bounded journal in memory, from its
 * last start. It holds no values: a feed reads the current ones.
 *
 * It has two parts. Changes go into the newer one. When that is full it replaces the older one. Adding a change copies its
 * key and allocates nothing.
 */
import { assert } from '../../base/assert.ts';
import { commonPrefixLength, compareBytes, utf8 } from '../../codec/bytes.ts';
import type { Index } from '../../log/entry.ts';
import { KeyMap } from '../records/key_map.ts';
import type { KeyRange } from '../records/key_value_store.ts';

/**
 * `Key`: the entry has put the key, and may have deleted it again. `Delete`: it has only deleted it, even if it was missing.
 * `Sweep`: it has deleted expired members, and the key has kept its revision.
 * `Finish`, only among events: the rest of the entry's are of a transaction across shards. Its key is the intent's revision, in digits.
 */
export const ChangeKind = { Key: 0, Drop: 1, Delete: 2, Sweep: 3, Finish: 4 } as const;
export type ChangeKind = (typeof ChangeKind)[keyof typeof ChangeKind];

export interface Change {
  readonly revision: Index;
  /** For a `Drop`, `key` is the key prefix of the dropped bucket, or the prefix common to all buckets. */
  readonly kind: ChangeKind;
  /** A store key, as a view. */
  readonly key: Uint8Array;
}

/** The capacity of each of the journal's two halves. Setting `changes` to 0 disables change feeds. */
export interface JournalLimits {
  readonly changes: number;
  readonly keyBytes: number;
  /** Whether the events have `Finish`. A standby needs it, since it sends a transaction's events before some shards finish it. */
  readonly marksFinishes?: boolean;
}

export const NO_JOURNAL: JournalLimits = { changes: 0, keyBytes: 0 };
export const DEFAULT_JOURNAL_LIMITS: JournalLimits = { changes: 65_536, keyBytes: 4 * 1024 * 1024 };

/** Searching more changes would cost a read across shards more than another attempt. */
const SEARCHED_CHANGES_MAX = 2048;
/** A scan lasts longer than a read, and must lock all shards if the search gives up. */
const SCAN_SEARCHED_CHANGES_MAX = 32_768;

export class Journal {
  readonly #limits: JournalLimits;
  #start: Index;
  /** The start of `events`, before any was dropped. */
  #origin: Index;
  #redefinedAt: Index = 0;
  #events: Journal | null = null;
  #older: Part | null = null;
  #newer: Part;

  /** @param start The journal will hold the changes after this index. */
  constructor(start: Index, limits: JournalLimits) {
    this.#limits = limits;
    this.#start = start;
    this.#origin = start;
    // Each script makes a fork without a journal, so that case allocates nothing.
    this.#newer = limits.changes === 0 ? NO_PART : new Part(limits);
  }

  /** The journal holds all changes after this index. */
  get start(): Index {
    return this.#start;
  }

  /** Whether it keeps any change. */
  get isKept(): boolean {
    return this.#limits.changes > 0;
  }

  /** The keyspace events of the same entries. Each `key` there is an encoded event. */
  get events(): Journal {
    this.#events ??= new Journal(this.#origin, this.#limits);
    return this.#events;
  }

  /** Records a change. Revisions must not decrease from one call to the next. */
  add(revision: Index, kind: ChangeKind, key: Uint8Array): void {
    if (this.#limits.changes === 0) {
      this.#start = revision;
      return;
    }
    if (!this.#newer.add(revision, kind, key)) {
      if (this.#older !== null) this.#start = this.#older.lastRevision;
      this.#older = this.#newer;
      this.#newer = this.#older.successor();
      const fits = this.#newer.add(revision, kind, key);
      assert(fits, 'an empty part takes any key', { bytes: key.length });
    }
  }

  /** The entry is about to execute the writes of the intent with that revision. */
  onFinishing(revision: Index, intentRevision: Index): void {
    if (this.#limits.marksFinishes)
      this.events.add(revision, ChangeKind.Finish, utf8(String(intentRevision)));
  }

  /** The entry may have changed the definition of an index. */
  onRedefined(revision: Index): void {
    this.#redefinedAt = revision;
  }

  /** Whether an entry after `since` has done so. True also if that is too far back to tell. */
  mayHaveRedefined(since: Index): boolean {
    return since < Math.max(this.#start, this.#redefinedAt);
  }

  /** A journal with the same changes so far. It shares their memory, so this takes no time. */
  fork(limits: JournalLimits): Journal {
    const fork = new Journal(this.#start, limits);
    fork.#origin = this.#origin;
    fork.#redefinedAt = this.#redefinedAt;
    fork.#events = this.#events?.fork(limits) ?? null;
    fork.#older = this.#older;
    fork.#newer = this.#newer.fork(limits);
    return fork;
  }

  /** Visits the changes after `revision`, oldest first, until `visit` stops. `revision` must be at least `start`. */
  since(revision: Index, visit: (change: Change) => 'more' | 'end'): void {
    assert(revision >= this.#start, 'what is asked for is still here', { revision, start: this.#start });
    for (const part of [this.#older, this.#newer]) {
      if (part !== null && part.visit(revision, visit) === 'end') return;
    }
  }

  /** Whether an entry after `since` has written one of the store keys or dropped a bucket. True also if that is too far back to tell. */
  mayHaveChanged(keys: readonly Uint8Array[], since: Index): boolean {
    const wanted = new KeyMap<{ readonly key: Uint8Array }>();
    for (const key of keys) wanted.set({ key });
    return this.#mayHaveChanged(
      (key) => wanted.get(key) !== undefined,
      () => true,
      since,
      SEARCHED_CHANGES_MAX,
    );
  }

  /** The same for a range of store keys. The drop of another bucket does not count. */
  mayHaveChangedIn({ gte, lt }: Required<KeyRange>, since: Index): boolean {
    const isInRange = (key: Uint8Array): boolean => compareBytes(key, gte) >= 0 && compareBytes(key, lt) < 0;
    const overlaps = (prefix: Uint8Array): boolean =>
      isInRange(prefix) || compareBytes(gte.subarray(0, prefix.length), prefix) === 0;
    return this.#mayHaveChanged(isInRange, overlaps, since, SCAN_SEARCHED_CHANGES_MAX);
  }

  #mayHaveChanged(
    isWanted: (key: Uint8Array) => boolean,
    isWantedDrop: (prefix: Uint8Array) => boolean,
    since: Index,
    changesMax: number,
  ): boolean {
    if (since < this.#start) return true;
    let [hasChanged, left] = [false, changesMax];
    this.since(since, ({ kind, key }) => {
      hasChanged = --left < 0 || (kind === ChangeKind.Drop && isWantedDrop(key)) || isWanted(key);
      return hasChanged ? 'end' : 'more';
    });
    return hasChanged;
  }

  /** Whether an entry after its `since` has put one of the store keys, or the journal does not reach back that far. */
  mayHavePut(keys: readonly KeySince[]): boolean {
    return this.#mayHaveNamed(keys, 'puts');
  }

  /** The same for any change: also a deletion that has found no key, and a drop of the key's bucket. */
  mayHaveTouched(keys: readonly KeySince[]): boolean {
    return this.#mayHaveNamed(keys, 'all');
  }

  #mayHaveNamed(keys: readonly KeySince[], changes: CountedChanges): boolean {
    const wanted = new KeyMap<KeySince>();
    const signatures = new Set<number>();
    let first = Number.POSITIVE_INFINITY;
    for (const one of keys) {
      if (one.since < (wanted.get(one.key)?.since ?? Number.POSITIVE_INFINITY)) wanted.set(one);
      signatures.add(signatureOf(one.key, 0, one.key.length));
      first = Math.min(first, one.since);
    }
    if (first < this.#start) return true;
    return [this.#older, this.#newer].some(
      (part) => part?.hasNamed(first, signatures, wanted, changes) === true,
    );
  }
}

type CountedChanges = 'puts' | 'all';

interface KeySince {
  readonly key: Uint8Array;
  readonly since: Index;
}

function isDropped(keys: readonly KeySince[], prefix: Uint8Array, revision: Index): boolean {
  return keys.some(({ key, since }) => revision > since && commonPrefixLength(key, prefix) === prefix.length);
}

/** Tells most keys apart without hashing them. */
function signatureOf(bytes: Uint8Array, start: number, end: number): number {
  return (((end - start) & 0xff) << 16) | (bytes[end - 2] << 8) | bytes[end - 1];
}

const FIRST_CHANGES = 64;
const FIRST_KEY_BYTES = 1024;

/** One part of the journal. It grows up to its limits, but always accepts its first key. */
class Part {
  readonly #limits: JournalLimits;
  #revisions = new Float64Array(FIRST_CHANGES);
  #kinds = new Uint8Array(FIRST_CHANGES);
  /** The end offset of each change's key. */
  #ends = new Uint32Array(FIRST_CHANGES);
  #bytes = new Uint8Array(FIRST_KEY_BYTES);
  #count = 0;

  constructor(limits: JournalLimits) {
    this.#limits = limits;
  }

  get lastRevision(): Index {
    return this.#count === 0 ? 0 : this.#revisions[this.#count - 1];
  }

  /** An empty part that need not grow to this one's size. */
  successor(): Part {
    const part = new Part(this.#limits);
    part.#growChanges(Math.max(FIRST_CHANGES, Math.min(this.#kinds.length, this.#limits.changes)));
    part.#growBytes(Math.min(this.#bytes.length, this.#limits.keyBytes));
    return part;
  }

  /** The fork's arrays end with its last change, so its next change moves it to new ones. */
  fork(limits: JournalLimits): Part {
    const fork = new Part(limits);
    if (this.#count === 0) return fork;
    fork.#count = this.#count;
    fork.#revisions = this.#revisions.subarray(0, this.#count);
    fork.#kinds = this.#kinds.subarray(0, this.#count);
    fork.#ends = this.#ends.subarray(0, this.#count);
    fork.#bytes = this.#bytes.subarray(0, this.#ends[this.#count - 1]);
    return fork;
  }

  /** Returns false if the part is full. */
  add(revision: Index, kind: ChangeKind, key: Uint8Array): boolean {
    const start = this.#count === 0 ? 0 : this.#ends[this.#count - 1];
    const end = start + key.length;
    if (this.#count > 0 && (this.#count >= this.#limits.changes || end > this.#limits.keyBytes)) return false;
    if (this.#count === this.#kinds.length) this.#growChanges(2 * this.#count);
    if (end > this.#bytes.length) this.#growBytes(end);
    this.#revisions[this.#count] = revision;
    this.#kinds[this.#count] = kind;
    this.#ends[this.#count] = end;
    this.#bytes.set(key, start);
    this.#count++;
    return true;
  }

  visit(revision: Index, visit: (change: Change) => 'more' | 'end'): 'more' | 'end' {
    for (let at = this.#firstAbove(revision); at < this.#count; at++) {
      const change: Change = {
        revision: this.#revisions[at],
        kind: this.#kinds[at] as ChangeKind,
        key: this.#bytes.subarray(at === 0 ? 0 : this.#ends[at - 1], this.#ends[at]),
      };
      if (visit(change) === 'end') return 'end';
    }
    return 'more';
  }

  hasNamed(
    revision: Index,
    signatures: ReadonlySet<number>,
    wanted: KeyMap<KeySince>,
    changes: CountedChanges,
  ): boolean {
    for (let at = this.#firstAbove(revision); at < this.#count; at++) {
      const start = at === 0 ? 0 : this.#ends[at - 1];
      const end = this.#ends[at];
      if (changes === 'puts' && this.#kinds[at] !== ChangeKind.Key) continue;
      if (this.#kinds[at] === ChangeKind.Drop) {
        if (isDropped(wanted.items, this.#bytes.subarray(start, end), this.#revisions[at])) return true;
        continue;
      }
      if (!signatures.has(signatureOf(this.#bytes, start, end))) continue;
      const found = wanted.get(this.#bytes.subarray(start, end));
      if (found !== undefined && this.#revisions[at] > found.since) return true;
    }
    return false;
  }

  /** Binary search for the first change whose revision is above `revision`. */
  #firstAbove(revision: Index): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#revisions[middle] > revision) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  #growChanges(length: number): void {
    const revisions = new Float64Array(length);
    const kinds = new Uint8Array(length);
    const ends = new Uint32Array(length);
    revisions.set(this.#revisions);
    kinds.set(this.#kinds);
    ends.set(this.#ends);
    this.#revisions = revisions;
    this.#kinds = kinds;
    this.#ends = ends;
  }

  #growBytes(needed: number): void {
    const bytes = new Uint8Array(Math.max(needed, 2 * this.#bytes.length));
    bytes.set(this.#bytes);
    this.#bytes = bytes;
  }
}

const NO_PART = new Part(NO_JOURNAL);
