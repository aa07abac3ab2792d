/**
 * Finds **bursts** of deletions and of writes in the log, so that a listing can say when an accident began. It sees only the commands, not
 * whether their keys existed.
 *
 * A **family** is the keys of a bucket with the same first word, such as `user:`. A **run** begins when a family's deletions exceed
 * its usual rate, and ends when they have been usual for a while. A cache, a lock or a queue deletes keys that it has just written,
 * and writes as many as it deletes. So a run is a burst only if many of its keys are **old**, that is, not named before in the
 * run, and if one of these holds:
 *
 * - the old keys come in ascending order, as SCAN and KEYS give them, or many in one entry;
 * - the deletions far outnumber the family's writes, and then stop.
 *
 * Any other run teaches the family's usual rate.
 *
 * Writes are judged by themselves in the same way. New keys often ascend, so a run of writes is a burst only if it stops.
 */

import { byteTextOf } from '../../codec/byte_text.ts';
import { commonPrefixLength, compareBytes } from '../../codec/bytes.ts';
import { isPointWrite, keysOf } from '../../kv/operations/operation.ts';
import { SYSTEM_BUCKET, type Write } from '../../kv/requests/request.ts';
import type { Entry, GroupId } from '../../log/entry.ts';
import { hashKey } from '../../lsm/bloom_filter.ts';
import type { Cut } from '../cluster/cut_taker.ts';
import type { Burst, BurstsObject } from '../history/contents.ts';
import { deletedBy } from './deletions.ts';
import { ifReadable, leavesOf, writeIn } from './drops.ts';

const OLD_KEYS_MIN = 100;
/** A rate is unusual if it is this many times the usual one. */
const JUMP = 4;
const QUIET_MS = 2000;
/** A run that does not look like a burst by then is the family's usual work. */
const JUDGED_MS = 3000;
/** Deletions that have neither an order nor an end for so long are usual too. */
const UNORDERED_MS_MAX = 3 * 60_000;
/** The usual rate follows the family's over about this time. */
const MEMORY_MS = 60_000;
const FAMILIES_MAX = 1024;
const WORD_BYTES_MAX = 32;
const PREFIX_BYTES_MAX = 256;
const NAMED_SLOTS = 2 ** 17;
/** An undo's marks write nothing, and a flush is listed as that. */
const UNCOUNTED: ReadonlySet<string> = new Set(['undo-mark', 'flush-keys']);
const SEPARATORS = [...':/|.'].map((character) => character.charCodeAt(0));

/** What a family has done in some time. */
interface Tally {
  /** Deletions, or writes if those are judged. */
  count: number;
  old: number;
  /** Old keys that follow the one before, or come in one entry with many. */
  ordered: number;
  /** Those between the first deletion and the last. */
  writes: number;
  /** Of all deleted keys. */
  prefix: Uint8Array;
  /** By the leaders' clocks. */
  firstMs: number;
  lastMs: number;
}

interface Run extends Tally {
  readonly id: string;
  readonly beforeMs: number;
  afterMs: number;
  /** The time of the last cut with unusual deletions. */
  activeMs: number;
  /** Its deletions when it was last reported. */
  reported: number;
}

interface Family {
  readonly bucket: string;
  usualPerMs: number;
  /** Since the last cut. */
  sample: Tally | null;
  /** Since the last deletion. */
  writes: number;
  /** The moment before the last cut, if the family had deletions in between. A run may have begun among them. */
  earlierMs: number | null;
  run: Run | null;
  /** A key that has been named with this number or a later one is not old. */
  since: number;
  readonly lastKeys: Map<GroupId, Uint8Array>;
}

export class BurstFinder {
  readonly #deletions = new Judge('deletions');
  readonly #writes = new Judge('writes');

  /** Whether a later cut may end a burst, even if nothing is written. */
  get isWaiting(): boolean {
    return this.#deletions.isWaiting || this.#writes.isWaiting;
  }

  /** Takes the entries between two cuts, each group's in order. */
  add(group: GroupId, entry: Entry): void {
    const timed = writeIn(entry);
    if (timed === null) return;
    const { write, timeMs } = timed;
    const leaves = write.type === 'set' ? [write] : (ifReadable(() => [...leavesOf(write)]) ?? []);
    this.#deletions.addDeletions(group, leaves, timeMs);
    this.#writes.addWrites(leaves, timeMs);
  }

  /**
   * Judges the entries since the last call. Returns the bursts that have begun, doubled or ended.
   * @param beforeMs The moment before those entries. @param afterMs The moment that has them all.
   */
  endSample(cut: Cut, beforeMs: number, afterMs: number): Required<BurstsObject> {
    const ofWrites = this.#writes.endSample(cut, beforeMs, afterMs);
    return {
      bursts: this.#deletions.endSample(cut, beforeMs, afterMs),
      writeBursts: ofWrites.map(({ deletions, isOpen: _isOpen, ...burst }) => ({
        ...burst,
        writes: deletions,
      })),
    };
  }
}

class Judge {
  readonly #of: 'deletions' | 'writes';
  /** Those that have lately had some. */
  readonly #families = new Map<string, Family>();
  /** By a key's hash: that hash, and the number with which it was last named. Collisions overwrite. */
  readonly #hashes = new Uint32Array(NAMED_SLOTS);
  readonly #numbers = new Float64Array(NAMED_SLOTS);
  #number = 0;

  constructor(of: 'deletions' | 'writes') {
    this.#of = of;
  }

  get isWaiting(): boolean {
    return [...this.#families.values()].reduce((sum, { run }) => sum + (run?.old ?? 0), 0) >= OLD_KEYS_MIN;
  }

  endSample(cut: Cut, beforeMs: number, afterMs: number): Burst[] {
    const bursts: Burst[] = [];
    /** Runs that are too small alone, by bucket. A loop over all keys makes one in each family. */
    const small = new Map<string, Run>();
    for (const [name, family] of this.#families) {
      const { bucket } = family;
      const run = advance(family, `${beforeMs} ${name}`, beforeMs, afterMs);
      if (run !== null && afterMs - run.activeMs < QUIET_MS) {
        if (isOrdered(run) && run.count >= 2 * run.reported) bursts.push(report(run, bucket, cut, 'open'));
        else if (isUsual(run)) learn(family, run);
      } else if (run !== null) {
        family.run = null;
        const pooled = small.get(bucket);
        if (run.reported > 0 || isOrdered(run) || isOneSided(run))
          bursts.push(report(run, bucket, cut, 'ended'));
        else if (run.writes === 0 && this.#of === 'deletions')
          small.set(bucket, pooled === undefined ? run : joinRuns(pooled, run));
      }
      if (family.run !== null) continue;
      family.since = this.#number + 1;
      family.writes = 0;
      if (family.earlierMs === null && family.usualPerMs * MEMORY_MS < 1) this.#families.delete(name);
    }
    for (const [bucket, run] of small) if (isOneSided(run)) bursts.push(report(run, bucket, cut, 'ended'));
    return bursts;
  }

  addWrites(leaves: readonly Write[], timeMs: number): void {
    for (const leaf of leaves) {
      if (
        !isPointWrite(leaf) ||
        leaf.bucket === SYSTEM_BUCKET ||
        UNCOUNTED.has(leaf.type) ||
        deletedBy(leaf, timeMs)
      )
        continue;
      for (const { bucket, key } of keysOf(leaf)) this.#count(this.#familyOf(bucket, key), key, timeMs);
    }
  }

  addDeletions(group: GroupId, leaves: readonly Write[], timeMs: number): void {
    if (this.#families.size === 0 && leaves.length === 1 && leaves[0].type === 'set') return;
    const deleted = leaves.flatMap((leaf) => deletedBy(leaf, timeMs) ?? []);
    if (deleted.length + this.#families.size === 0) return;
    const written = leaves.flatMap((leaf) =>
      isPointWrite(leaf) && deletedBy(leaf, timeMs) === null ? keysOf(leaf) : [],
    );
    const isBulk = deleted.reduce((sum, { keys }) => sum + keys.length, 0) >= OLD_KEYS_MIN;
    // A key that the entry writes too is replaced, as by an import.
    const replaced = new Set(deleted.length === 0 ? [] : written.map(({ key }) => hashKey(key)));
    for (const { bucket, keys } of deleted)
      for (const key of keys)
        if (bucket !== SYSTEM_BUCKET && !replaced.has(hashKey(key)))
          this.#onDeletion(group, this.#familyOf(bucket, key), key, { timeMs, isBulk });
    for (const { bucket, key } of written) {
      const family = this.#families.get(familyName(bucket, key));
      if (family === undefined) continue;
      family.writes++;
      this.#name(key);
    }
  }

  #onDeletion(
    group: GroupId,
    family: Family,
    key: Uint8Array,
    { timeMs, isBulk }: { readonly timeMs: number; readonly isBulk: boolean },
  ): void {
    const { lastKeys } = family;
    const sample = this.#count(family, key, timeMs);
    if (sample === null) return;
    const last = lastKeys.get(group);
    if (isBulk || (last !== undefined && compareBytes(last, key) < 0)) sample.ordered++;
    lastKeys.set(group, copyOf(key));
  }

  /** Returns the family's sample if the key is old. */
  #count(family: Family, key: Uint8Array, timeMs: number): Tally | null {
    const isFirst = family.sample === null && family.run === null;
    family.sample ??= {
      count: 0,
      old: 0,
      ordered: 0,
      writes: 0,
      prefix: copyOf(key),
      firstMs: timeMs,
      lastMs: timeMs,
    };
    const { sample } = family;
    sample.count++;
    sample.writes += isFirst ? 0 : family.writes;
    family.writes = 0;
    sample.prefix = sharedPrefix(sample.prefix, key);
    sample.firstMs = Math.min(sample.firstMs, timeMs);
    sample.lastMs = Math.max(sample.lastMs, timeMs);
    if (this.#name(key) >= family.since) return null;
    sample.old++;
    return sample;
  }

  /** Returns the number with which the key was named before, or 0. */
  #name(key: Uint8Array): number {
    const hash = hashKey(key);
    const slot = hash % NAMED_SLOTS;
    const before = this.#hashes[slot] === hash ? this.#numbers[slot] : 0;
    this.#hashes[slot] = hash;
    this.#numbers[slot] = ++this.#number;
    return before;
  }

  /** If there are too many, the keys of further families count as those without a first word. */
  #familyOf(bucket: string, key: Uint8Array): Family {
    const own = familyName(bucket, key);
    const known = this.#families.get(own);
    if (known !== undefined) return known;
    const name = this.#families.size < FAMILIES_MAX ? own : `${bucket} `;
    const family = this.#families.get(name) ?? {
      ...{ bucket, usualPerMs: 0, sample: null, writes: 0, earlierMs: null, run: null },
      since: this.#number + 1,
      lastKeys: new Map(),
    };
    this.#families.set(name, family);
    return family;
  }
}

/** The first word ends with a separator, and has no digit. */
function familyName(bucket: string, key: Uint8Array): string {
  for (let at = 0; at < Math.min(key.length, WORD_BYTES_MAX) && (key[at] < 0x30 || key[at] > 0x39); at++)
    if (SEPARATORS.includes(key[at])) return `${bucket} ${byteTextOf(key, 0, at)}`;
  return `${bucket} `;
}

/** Moves the family's sample into its run or into its usual rate, and returns the run. */
function advance(family: Family, id: string, beforeMs: number, afterMs: number): Run | null {
  const { sample, run, earlierMs, usualPerMs } = family;
  const spanMs = Math.max(1, afterMs - beforeMs);
  const deletions = sample?.count ?? 0;
  family.sample = null;
  family.earlierMs = sample === null ? null : beforeMs;
  if (sample !== null && deletions > JUMP * usualPerMs * spanMs) {
    const fromMs = usualPerMs > 0 ? (earlierMs ?? beforeMs) : beforeMs;
    const times = { beforeMs: fromMs, afterMs, activeMs: afterMs };
    const next = { ...sample, ...times, id, reported: 0 };
    // An idle cluster has had no cut that could have ended a small run.
    const isNew = run === null || (run.old < OLD_KEYS_MIN && sample.firstMs - run.lastMs > QUIET_MS);
    family.run = isNew ? next : joinRuns(run, next);
  } else if (run === null)
    family.usualPerMs += (deletions / spanMs - usualPerMs) * Math.min(1, spanMs / MEMORY_MS);
  // The run's last deletions may be among the usual ones.
  else if (sample !== null && run.activeMs >= beforeMs) run.afterMs = afterMs;
  return family.run;
}

function learn(family: Family, run: Run): void {
  family.usualPerMs = run.count / (run.lastMs - run.firstMs);
  family.run = null;
}

function joinRuns(one: Run, other: Run): Run {
  return {
    id: one.id,
    reported: one.reported,
    count: one.count + other.count,
    old: one.old + other.old,
    ordered: one.ordered + other.ordered,
    writes: one.writes + other.writes,
    prefix: sharedPrefix(one.prefix, other.prefix),
    firstMs: Math.min(one.firstMs, other.firstMs),
    lastMs: Math.max(one.lastMs, other.lastMs),
    beforeMs: Math.min(one.beforeMs, other.beforeMs),
    afterMs: Math.max(one.afterMs, other.afterMs),
    activeMs: Math.max(one.activeMs, other.activeMs),
  };
}

function hasOldKeys({ old, count }: Tally): boolean {
  return old >= OLD_KEYS_MIN && 3 * old >= count;
}

/** Of keys in a random order, half follow the one before. */
function isOrdered(run: Run): boolean {
  return hasOldKeys(run) && 4 * run.ordered >= 3 * run.old;
}

function isOneSided(run: Run): boolean {
  return hasOldKeys(run) && run.count > 2 * run.writes;
}

function isUsual(run: Run): boolean {
  const ageMs = run.lastMs - run.firstMs;
  if (run.reported > 0 || ageMs < JUDGED_MS) return false;
  const mayBeBurst = 3 * run.old >= run.count && run.count > 2 * run.writes;
  return !mayBeBurst || ageMs > UNORDERED_MS_MAX;
}

function report(run: Run, bucket: string, cut: Cut, state: 'open' | 'ended'): Burst {
  const { id, prefix, count: deletions, beforeMs, afterMs } = run;
  const [fromMs, toMs] = [run.firstMs, run.lastMs].map((ms) =>
    Math.min(afterMs, Math.max(beforeMs, ms + cut.aheadOfLeaderMs)),
  );
  run.reported = deletions;
  return { id, bucket, prefix, deletions, beforeMs, afterMs, fromMs, toMs, isOpen: state === 'open' };
}

function sharedPrefix(prefix: Uint8Array, key: Uint8Array): Uint8Array {
  const length = commonPrefixLength(prefix, key);
  return length === prefix.length ? prefix : prefix.subarray(0, length);
}

function copyOf(key: Uint8Array): Uint8Array {
  return new Uint8Array(key.subarray(0, PREFIX_BYTES_MAX));
}
