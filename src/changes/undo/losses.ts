/**
 * Reads the records of the commands, and notes what is lost and what happens to it afterwards. A lost key is kept as the record of
 * its deletion has it before.
 *
 * A key that did not exist when the window opened may be a lock or a job, whose deletion was its purpose. It counts as lost only if it
 * went in a drop or a burst, or if the user has said when the accident ended.
 *
 * Only a key's first loss counts, since a key that was made again and then deleted may have been deleted on purpose. But a drop or
 * a burst takes the place of a single deletion before it, and of a loss that has been undone.
 */

import { deletedBy } from '../../backup/archiver/deletions.ts';
import type { Burst } from '../../backup/history/contents.ts';
import type { Replay, ReplayWatcher } from '../../backup/restore/replay.ts';
import { assert } from '../../base/assert.ts';
import { slabCopy } from '../../codec/slab.ts';
import { hasKey } from '../../codec/slots.ts';
import type { Steps } from '../../io/steps.ts';
import type { AppliedEntry, CommandReader, CommandRecord } from '../../kv/changes/change_record.ts';
import { storedBuckets } from '../../kv/expiry/sweep.ts';
import { keyInStoreKey, prefixRange, storeKey, userKeyOf } from '../../kv/records/key_space.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import type { StoredValue } from '../../kv/records/stored_value.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import type { OfKey, Write } from '../../kv/requests/request.ts';
import { recordCost, Slices } from '../../kv/slices.ts';
import { cancel, type Work } from '../../kv/work.ts';
import type { GroupId, Index } from '../../log/entry.ts';
import type { Store } from '../../lsm/store.ts';
import { mayDefine } from '../stream/definitions.ts';
import { type Candidates, type Origin, originOf } from './candidates.ts';
import type { LostIndexes } from './lost_indexes.ts';
import type { Cause, Loss, LostKeys } from './lost_keys.ts';
import { hasPrefix, type Scope } from './scope.ts';
import { type Authorship, UndoMarks } from './undo_marks.ts';
import type { Window } from './window.ts';

export interface LossesOptions {
  /** The name of this run. */
  readonly run: string;
  readonly scope: Scope;
  readonly lost: LostKeys;
  readonly indexes: LostIndexes;
  readonly bursts: readonly Burst[];
  readonly candidates: Candidates;
  /** With `changes`, a key's first write in the window loses the value that it had. With `all`, also its absence. */
  readonly losses: 'deletions' | 'changes' | 'all';
  /** The prefix under which conflicts are restored, or null. */
  readonly copyPrefix: Uint8Array | null;
  /** Called whenever some thousand more keys are known. */
  readonly onProgress: () => void;
}

/** The entry that is being applied. */
interface Applying extends AppliedEntry {
  readonly group: GroupId;
  readonly wallMs: number;
  readonly isInside: boolean;
  /** How many of its commands have been read. */
  commands: number;
}

/** Says how a command has deleted a key on purpose, and which candidate it belongs to. */
interface Deletion {
  readonly cause: Cause;
  readonly origin: Origin;
}

/** One command's two states. */
type Versions = Readonly<Record<'before' | 'after', LiveKeys>>;

const SKIPPED_MAX = 256;
const PROGRESS_KEYS = 4096;

export class Losses implements ReplayWatcher {
  /** How often a key that was made in the window was deleted there, and does not count as lost. */
  shortLived = 0;
  /** How often a key from before the window was deleted after it. */
  later = 0;
  readonly #options: LossesOptions;
  /** Null while the base is built. */
  #window: Window | null = null;
  /** The bursts that the entries up to the next moment may belong to. */
  #bursts: readonly Burst[] = [];
  #applying: Applying | null = null;
  readonly #marks = new UndoMarks();
  #reportedKeys = 0;

  constructor(options: LossesOptions) {
    this.#options = options;
  }

  /** Call it at the first moment, and after each later one. */
  onMoment(timeMs: number, replay: Replay, window: Window): void {
    this.#window = window;
    window.onMoment(timeMs, replay);
    // A burst is reported again when it has doubled.
    this.#bursts = this.#options.bursts.filter(
      ({ beforeMs, afterMs, isOpen }) =>
        beforeMs <= timeMs && timeMs < afterMs + (isOpen ? afterMs - beforeMs : 0),
    );
  }

  readerOf(group: GroupId, store: Store): CommandReader {
    return {
      onEntry: (entry) => this.#onEntry(group, store, entry),
      onPlainSet: ({ write }) => this.#onPlainSet(write),
      onCommand: (record) => this.#onCommand(record),
    };
  }

  onPause(): Steps<void> | null {
    const { lost, onProgress } = this.#options;
    if (lost.count >= this.#reportedKeys + PROGRESS_KEYS) {
      this.#reportedKeys = lost.count;
      onProgress();
    }
    return lost.isFull ? lost.awaitRoom() : null;
  }

  /** Counts all that the groups have as lost, unless their windows have closed. */
  *loseAll(replay: Replay, window: Window, wallMs: number): Steps<void> {
    const work = this.#loseAll(replay, window, { kind: 'gap', name: 'gap', wallMs });
    try {
      for (const slices = new Slices(work); slices.next() === 'unfinished';) yield* this.onPause() ?? [null];
    } finally {
      cancel(work);
    }
  }

  *#loseAll({ groups }: Replay, window: Window, origin: Origin): Work<void> {
    const { indexes, candidates } = this.#options;
    for (const [group, { machine, store }] of groups) {
      if (window.isClosedIn(group)) continue;
      for (const bucket of storedBuckets(store))
        yield* this.#onDropped(bucket, new LiveKeys(store, machine.state), origin, { group, index: 0 });
      yield* indexes.addAll(store, machine.state, (index) => candidates.note(origin, index));
    }
  }

  #onEntry(group: GroupId, store: Store, entry: AppliedEntry): boolean {
    const { index, timeMs, write, state } = entry;
    // A tick deletes only what has expired, or is gone already.
    if (this.#window === null || write.type === 'tick') return false;
    const wallMs = toWallMs(state, timeMs);
    const side = this.#window.placeOf({ group, store, entry, wallMs });
    if (side === 'before' || side === 'beyond') return false;
    this.#applying = { index, timeMs, write, state, group, wallMs, isInside: side === 'inside', commands: 0 };
    this.#marks.onEntry();
    return true;
  }

  #onPlainSet(key: OfKey): boolean {
    if (this.#applying?.isInside && this.#options.losses !== 'deletions') return false;
    this.#touch(this.#options.lost.get(key));
    return true;
  }

  *#onCommand(record: CommandRecord): Work<void> {
    const [applying, window, { scope, indexes, candidates, lost }] = [
      this.#applying,
      this.#window,
      this.#options,
    ];
    assert(applying !== null && window !== null, 'a command belongs to an entry');
    const { command, nowMs } = record;
    const { isInside, wallMs, group, index } = applying;
    const run = this.#marks.onCommand(command);
    if (run !== null) window.onUndoBegun({ group, index, wallMs, isOwn: run === this.#options.run });
    const place = { ...applying, ordinal: applying.commands++ };
    const state = { ...applying.state, nowMs };
    const versions = { before: new LiveKeys(record.before, state), after: new LiveKeys(record.after, state) };
    const own = deletionBy(command, wallMs, () => originOf(place, command));
    const emptied = command.type === 'flush-keys' ? [command.bucket] : record.dropped;
    if (!isInside || window.until === null)
      for (const bucket of emptied)
        yield* this.#onEmptiedLater(bucket, versions.after, isInside ? originOf(place, command) : null);
    // Unlike DEL, it writes nothing if the key is missing.
    const isOfMissing = own !== null && command.type === 'expire' && record.keys.length === 0;
    for (const { key: name } of isOfMissing
      ? [{ key: storeKey(command.bucket, command.key) }]
      : record.keys) {
      const key = userKeyOf(name);
      const authorship = this.#marks.authorshipOf(key);
      if (authorship !== null) this.#onRestored(key, authorship);
      else if (scope.has(key.bucket, key.key))
        yield* this.#onWritten(
          key,
          own?.cause === 'single' ? (this.#burstOf(key, wallMs) ?? own) : own,
          applying,
          versions,
        );
      yield lost.isFull ? 'wait' : 2 * recordCost(name.length, 0);
    }
    for (const bucket of isInside ? record.dropped : [])
      for (const one of bucket === null ? storedBuckets(record.before) : [bucket])
        yield* this.#onDropped(one, versions.before, originOf(place, command), applying);
    if (mayDefine(record))
      yield* indexes.onChanged(
        record,
        state,
        isInside ? (lostIndex) => candidates.note(originOf(place, command), lostIndex) : null,
      );
  }

  #burstOf({ bucket, key }: OfKey, wallMs: number): Deletion | null {
    const burst = this.#bursts.find((one) => one.bucket === bucket && hasPrefix(key, one.prefix));
    return burst
      ? { cause: 'sweep', origin: { kind: 'burst', name: burst.id, listedMs: burst.beforeMs, wallMs } }
      : null;
  }

  /** @param deletion Null unless the command deletes the key on purpose. */
  *#onWritten(
    written: OfKey,
    deletion: Deletion | null,
    applying: Applying,
    { before, after }: Versions,
  ): Work<void> {
    const { lost, losses, candidates } = this.#options;
    const { bucket, key } = written;
    const { group, isInside, index } = applying;
    const loss = lost.get(written);
    const start = this.#window?.startOf(group)?.keys;
    before.touchedBytes = after.touchedBytes = 0;
    if (!isInside && deletion !== null && loss === null && start?.find(bucket, key)) this.later++;
    const counts = isInside && losses !== 'deletions';
    if (counts && (yield* this.#onChanged(written, loss, start, after.find(bucket, key) !== null))) return;
    if (!isInside || deletion === null) {
      // A key that one entry deletes and makes again is being replaced.
      if (loss?.fate !== 'lost' || loss.cause !== 'single' || loss.index !== index) return this.#touch(loss);
      lost.remove(loss);
      return candidates.forget(loss.candidate);
    }
    const { cause } = deletion;
    const hasEnd = Boolean(this.#window?.until);
    const isShortLived = loss === null && cause === 'single' && !hasEnd && !start?.find(bucket, key);
    const last = before.find(bucket, key);
    if (last === null) {
      // An accident may name a key twice. Any other deletion of a missing key says that it shall stay away.
      const isOfAccident =
        cause === 'single'
          ? loss?.cause === 'single' && (hasEnd || loss.index === index)
          : hasEnd || candidates.continues(loss?.candidate ?? 0, deletion.origin);
      if (!isOfAccident) this.#touch(loss);
    } else if (isShortLived) this.shortLived++;
    else yield* this.#onDeleted(before, written, last, loss, deletion, index);
  }

  /** Keeps the key's state from before the window. Returns false if it has none, and its absence does not count. */
  *#onChanged(
    written: OfKey,
    loss: Loss | null,
    start: LiveKeys | undefined,
    isThere: boolean,
  ): Work<boolean> {
    const { lost, losses } = this.#options;
    const { bucket, key } = written;
    if (loss !== null) {
      if (isChange(loss) && loss.isThere !== isThere) lost.put({ ...loss, isThere });
      return isChange(loss);
    }
    const first = start?.find(bucket, key);
    const change = { cause: 'change', candidate: 0, index: 0, isThere, earlier: null } as const;
    if (start && first) yield* lost.add(start, written, first, change);
    else if (losses === 'all' && isThere) lost.addMade(written);
    else return false;
    return true;
  }

  *#onDeleted(
    before: LiveKeys,
    deleted: OfKey,
    last: StoredValue,
    earlier: Loss | null,
    { cause, origin }: Deletion,
    index: Index,
  ): Work<void> {
    const { lost, losses, candidates } = this.#options;
    const isOver = earlier?.fate === 'back' || (earlier?.cause === 'single' && losses === 'deletions');
    if (earlier === null || (isOver && cause !== 'single')) {
      const candidate = candidates.note(origin, deleted);
      yield* lost.add(before, deleted, last, { cause, candidate, index, isThere: false, earlier });
    } else if (isChange(earlier)) lost.put({ ...earlier, isThere: false });
    else this.#touch(earlier);
  }

  /** An earlier undo has written the key. */
  #onRestored({ bucket, key }: OfKey, authorship: Authorship): void {
    const { lost, copyPrefix } = this.#options;
    const loss = lost.get({ bucket, key });
    if (authorship === 'copies') {
      const isOfPrefix = copyPrefix !== null && hasPrefix(key, copyPrefix);
      const copied = isOfPrefix ? lost.get({ bucket, key: key.subarray(copyPrefix.length) }) : null;
      this.#touch(loss);
      if (copied !== null) lost.put({ ...copied, isCopied: true });
    } else if (loss !== null) lost.put({ ...loss, fate: 'back' });
  }

  /**
   * A flush after the accident would have deleted the bucket's lost keys, so they become conflicts.
   * @param bucket Null for all.
   * @param origin Null if it cannot be a part of the accident.
   */
  *#onEmptiedLater(bucket: string | null, { state }: LiveKeys, origin: Origin | null): Work<void> {
    const { lost, candidates } = this.#options;
    for (
      let page = lost.pageAfter(null, bucket);
      page.length > 0;
      page = lost.pageAfter(page[page.length - 1], bucket)
    )
      for (const loss of page) {
        if (hasKey(state.shard, loss.key) && !(origin && candidates.continues(loss.candidate, origin)))
          this.#touch(loss);
        yield lost.isFull ? 'wait' : 4;
      }
  }

  #touch(loss: Loss | null): void {
    if (loss?.fate === 'lost') this.#options.lost.put({ ...loss, fate: 'touched' });
  }

  *#onDropped(
    bucket: string,
    before: LiveKeys,
    origin: Origin,
    { group, index }: Pick<Applying, 'group' | 'index'>,
  ): Work<void> {
    const { scope, lost, losses } = this.#options;
    const start = this.#window?.startOf(group)?.keys;
    const countsAsChange = losses !== 'deletions' && origin.kind !== 'gap';
    for (const prefix of scope.hasBucket(bucket) ? scope.prefixes : []) {
      using iterator = before.cells.iterator(prefixRange(bucket, prefix));
      for (
        let next = iterator.nextWithin(SKIPPED_MAX);
        next !== 'end';
        next = iterator.nextWithin(SKIPPED_MAX)
      ) {
        if (next === 'key') {
          const key = slabCopy(keyInStoreKey(iterator.key()));
          const last = hasKey(before.state.shard, key) ? before.live(bucket, iterator.peek()) : null;
          const earlier = last && lost.get({ bucket, key });
          // Across a gap, a key that was made again is no more lost than any other that has changed.
          const counts = last !== null && (origin.kind !== 'gap' || earlier === null);
          if (counts && !(countsAsChange && (yield* this.#onChanged({ bucket, key }, earlier, start, false))))
            yield* this.#onDeleted(before, { bucket, key }, last, earlier, { cause: 'drop', origin }, index);
        }
        yield lost.isFull ? 'wait' : next === 'key' ? 2 : SKIPPED_MAX;
      }
    }
  }
}

/** Null unless the command deletes its keys on purpose. */
function deletionBy(command: Write, wallMs: number, originOfIt: () => Origin): Deletion | null {
  const isOfDocuments =
    command.type === 'search-delete-lot' ||
    (command.type === 'search-define' && command.action === 'drop-with-documents');
  if (isOfDocuments) return { cause: 'sweep', origin: originOfIt() };
  if (command.type === 'flush-keys') return { cause: 'drop', origin: originOfIt() };
  return deletedBy(command, wallMs) && { cause: 'single', origin: originOfIt() };
}

function isChange({ cause }: Loss): boolean {
  return cause === 'change' || cause === 'made';
}
