/**
 * Watches the replay, and notes what is lost and what happens to it afterwards. It pins the state before each entry that may delete
 * something, so a lost key is kept as it was just before its deletion.
 *
 * A key that did not exist when the window opened may be a lock or a job, whose deletion was its purpose. It counts as lost only if it
 * went in a drop or a burst, or if the user has said when the accident ended.
 *
 * Only a key's first loss counts, since a key that was made again and then deleted may have been deleted on purpose. But a drop or
 * a burst takes the place of a single deletion before it, and of a loss that has been undone.
 */

import { byteTextOf } from '../../codec/byte_text.ts';
import { slabCopy } from '../../codec/slab.ts';
import { hasKey, hasSlot, type SlotRange, slotOf } from '../../codec/slots.ts';
import type { Steps } from '../../io/steps.ts';
import { storedBuckets } from '../../kv/expiry/sweep.ts';
import { isOnceWrite, isPointWrite } from '../../kv/operations/operation.ts';
import { keyInStoreKey, lentStoreKey, prefixRange, userKeyOf } from '../../kv/records/key_space.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import type { Reading } from '../../kv/records/reading.ts';
import type { StoredValue } from '../../kv/records/stored_value.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import type { OfKey, Write } from '../../kv/requests/request.ts';
import { recordCost, SLICE_COST, Slices } from '../../kv/slices.ts';
import { cancel, type Work } from '../../kv/work.ts';
import type { Entry, GroupId, Index } from '../../log/entry.ts';
import type { Untouched } from '../../tools/exchange/key_writer.ts';
import type { Signature } from '../archiver/deletions.ts';
import { type Buckets, droppedBy, writeIn } from '../archiver/drops.ts';
import type { Burst } from '../history/contents.ts';
import type { Replay, ReplayedGroup, ReplayWatcher } from '../restore/replay.ts';
import type { Candidates, Origin } from './candidates.ts';
import {
  authorsIn,
  deletesDocuments,
  draftBeforeDeletions,
  type EntryPlace,
  executedBy,
  hasBranches,
  namedBy,
  originOf,
  signaturesIn,
  textOfKey,
} from './entry_deletions.ts';
import type { LostIndexes } from './lost_indexes.ts';
import type { Cause, Loss, LostKeys, NewLoss } from './lost_keys.ts';
import { hasPrefix, type Scope } from './scope.ts';
import type { Window } from './window.ts';

export interface LossWatcherOptions {
  /** As in this run's signatures. */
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
  /** Called after each slice of work on deletions. */
  readonly onProgress: () => void;
}

interface Seen extends ReplayedGroup {
  readonly group: GroupId;
  readonly slots: SlotRange | null;
  readonly index: Index;
}

/** The entry that is about to be applied. */
interface Applying {
  readonly group: GroupId;
  readonly index: Index;
  readonly timeMs: number;
  readonly wallMs: number;
  /** Its commands, if all of them are executed. */
  readonly leaves: readonly Write[];
  readonly isInside: boolean;
  /** Null unless an undo writes in it. */
  readonly authors: ReadonlyMap<string, Signature | null> | null;
  /** The store keys that it deletes by name, as byte texts. */
  readonly named: ReadonlyMap<string, Naming>;
  /** That of its other losses. */
  readonly origin: () => Origin;
  /** Whether it deletes the documents of an index. */
  readonly sweeps: boolean;
  /** The buckets that it empties inside the window, and after it. */
  readonly dropped: readonly string[];
  readonly emptied: Buckets;
  readonly mayDefine: boolean;
  /** Null if it can lose nothing. */
  readonly before: Reading | null;
}

interface Naming {
  readonly cause: Cause;
  readonly origin: () => Origin;
}

interface Deletion extends Naming {
  /** The first that has the key has its last value. The last is the state before the entry. */
  readonly views: readonly LiveKeys[];
}

const NO_NAMES: ReadonlyMap<string, Naming> = new Map();
const SKIPPED_MAX = 256;

export class LossWatcher implements ReplayWatcher {
  /** How often a key that was made in the window was deleted there, and does not count as lost. */
  shortLived = 0;
  /** How often a key from before the window was deleted after it. */
  later = 0;
  readonly #options: LossWatcherOptions;
  /** How far each group had come at the last moment. A group's machine is ahead of what has been noted of its entries. */
  #seen: readonly Seen[] = [];
  /** Null while the base is built. */
  #window: Window | null = null;
  /** The bursts that the entries up to the next moment may belong to. */
  #bursts: readonly Burst[] = [];
  #applying: Applying | null = null;
  /** The store keys that the entry has written, by their byte texts. */
  readonly #written = new Map<string, Uint8Array>();
  /** Since the event loop has last run. */
  #cost = 0;

  constructor(options: LossWatcherOptions) {
    this.#options = options;
  }

  /** Call it at the first moment, and after each later one. */
  onMoment(timeMs: number, replay: Replay, window: Window): void {
    this.#window = window;
    window.onMoment(timeMs, replay);
    this.#seen = [...replay.groups].map(([group, { machine, store }]) => ({
      group,
      machine,
      store,
      slots: machine.shard,
      index: machine.appliedIndex,
    }));
    // A burst is reported again when it has doubled.
    this.#bursts = this.#options.bursts.filter(
      ({ beforeMs, afterMs, isOpen }) =>
        beforeMs <= timeMs && timeMs < afterMs + (isOpen ? afterMs - beforeMs : 0),
    );
  }

  /** The index up to which all entries of the group have been noted. */
  seenIndex(group: GroupId): Index {
    return this.#seen.find((one) => one.group === group)?.index ?? 0;
  }

  /** See `FollowedLog`. */
  untouchedUntil(lost: OfKey): Untouched {
    const loss = this.#options.lost.get(lost);
    if (loss?.fate !== 'lost') return 'touched';
    const [slot, { revision }] = [slotOf(lost.key), loss];
    const seen = this.#seen.find(({ slots }) => slots === null || hasSlot(slots, slot));
    if (seen === undefined) return 0;
    // What the window has written may have expired.
    const isThere = revision > 0 && new LiveKeys(seen.store, seen.machine.state).find(lost.bucket, lost.key);
    return isThere ? { revision } : seen.index;
  }

  onApplying(group: GroupId, entry: Entry, replayed: ReplayedGroup): void {
    const { machine, store } = replayed;
    const { lost, losses } = this.#options;
    const { index } = entry;
    const timed = this.#window && writeIn(entry);
    this.#applying = null;
    // A tick deletes only what has expired, or is gone already.
    if (this.#window === null || timed === null || timed.write.type === 'tick') return;
    const { write, timeMs } = timed;
    const wallMs = toWallMs(machine.state, timeMs);
    const leaves = write.type === 'set' ? [] : executedBy(write, replayed);
    const signatures = signaturesIn(leaves);
    const beginsUndo = signatures.includes('begins');
    const side = this.#window.placeOf({ group, machine, index, write, wallMs, beginsUndo });
    if (side === 'before') return;
    const isInside = side === 'inside';
    const place = { group, index, write, wallMs };
    const named = leaves.length === 0 ? NO_NAMES : this.#namedBy(leaves, place);
    const sweeps = isInside && leaves.some(deletesDocuments);
    const mayDefine = leaves.some((leaf) => isOnceWrite(leaf) && !isPointWrite(leaf));
    const mayLose = named.size > 0 || sweeps || mayDefine;
    if (!mayLose && lost.count === 0 && losses === 'deletions') return;
    const dropped = (isInside ? leaves : []).flatMap((leaf) =>
      leaf.type === 'drop-all' ? storedBuckets(store) : leaf.type === 'drop-bucket' ? leaf.bucket : [],
    );
    this.#applying = {
      group,
      index,
      timeMs,
      wallMs,
      leaves: hasBranches(write) ? [] : leaves,
      isInside,
      authors: signatures.includes('done') ? authorsIn(leaves) : null,
      named,
      origin: () => originOf(place, leaves),
      sweeps,
      dropped,
      emptied: isInside ? [] : leaves.flatMap(droppedBy),
      mayDefine,
      before: isInside && mayLose ? machine.reading(timeMs) : null,
    };
    this.#written.clear();
    machine.onKeyWritten = this.#onKeyWritten;
    if (write.type === 'set') this.#onKeyWritten(lentStoreKey(write.bucket, write.key, 0, write.key.length));
  }

  onApplied(_group: GroupId, _entry: Entry, replayed: ReplayedGroup): Steps<void> | null {
    const applying = this.#applying;
    this.#applying = null;
    return applying && this.#run(this.#examine(applying, replayed), applying.before);
  }

  /** Counts all that the groups have as lost, unless their windows have closed. */
  *loseAll(replay: Replay, window: Window, wallMs: number): Steps<void> {
    const origin: Origin = { kind: 'gap', name: 'gap', wallMs };
    for (const [group, { machine, store }] of replay.groups) {
      if (window.isClosedIn(group)) continue;
      const before = machine.reading(machine.nowMs);
      yield* this.#run(this.#loseAllOf(before, storedBuckets(store), origin), before);
    }
  }

  *#loseAllOf(before: Reading, buckets: readonly string[], origin: Origin): Work<void> {
    const { indexes, candidates } = this.#options;
    for (const bucket of buckets) yield* this.#onDropped(bucket, before, null, origin);
    if (hasDefinitions(before.keys))
      yield* indexes.addDropped(before, null, (index) => candidates.note(origin, index));
  }

  readonly #onKeyWritten = (name: Uint8Array): void => {
    if (this.#applying !== null) this.#written.set(byteTextOf(name), slabCopy(name));
  };

  #namedBy(leaves: readonly Write[], place: EntryPlace): ReadonlyMap<string, Naming> {
    const named = new Map<string, Naming>();
    const { wallMs } = place;
    for (const [at, leaf] of leaves.entries()) {
      const deleted = namedBy(leaf, wallMs);
      if (deleted === null) continue;
      const { bucket, keys } = deleted;
      const bursts = this.#bursts.filter((burst) => burst.bucket === bucket);
      const isDrop = leaf.type === 'flush-keys';
      const own: Naming = { cause: isDrop ? 'drop' : 'single', origin: () => originOf(place, [leaf], at) };
      for (const key of keys) {
        if (!this.#options.scope.has(bucket, key)) continue;
        const burst = isDrop ? undefined : bursts.find(({ prefix }) => hasPrefix(key, prefix));
        const origin =
          burst && ({ kind: 'burst', name: burst.id, listedMs: burst.beforeMs, wallMs } as const);
        named.set(textOfKey({ bucket, key }), origin ? { cause: 'sweep', origin: () => origin } : own);
      }
    }
    return named;
  }

  *#run(work: Work<void>, pinned: Reading | null): Steps<void> {
    const { lost } = this.#options;
    const slices = new Slices(work);
    try {
      for (let isDone = false; !isDone;) {
        isDone = slices.next() !== 'unfinished';
        this.#cost += slices.cost;
        if (lost.isFull) yield* lost.awaitRoom();
        if (isDone && this.#cost < SLICE_COST) return;
        this.#cost = 0;
        if (pinned !== null) this.#options.onProgress();
        yield null;
      }
    } finally {
      cancel(work);
      pinned?.release();
    }
  }

  *#examine(applying: Applying, { machine, store }: ReplayedGroup): Work<void> {
    const { scope, indexes, candidates } = this.#options;
    const { before, dropped, named, origin, sweeps, authors, mayDefine } = applying;
    const now = new LiveKeys(store, machine.state);
    const draft =
      before !== null && named.size > 0
        ? yield* draftBeforeDeletions(before.keys, applying.leaves, applying)
        : null;
    const views = [draft, before?.keys].filter((keys) => keys instanceof LiveKeys);
    for (const [text, name] of this.#written) {
      const author = authors?.get(text) ?? null;
      const naming = sweeps ? ({ cause: 'sweep', origin } as const) : named.get(text);
      const written = author === null ? userKeyOf(name) : null;
      if (author !== null) this.#onRestored(name, author);
      else if (written !== null && scope.has(written.bucket, written.key))
        yield* this.#onWritten(written, naming === undefined ? null : { ...naming, views }, applying, now);
      yield 2 * recordCost(name.length, 0);
    }
    for (const bucket of new Set(applying.emptied)) yield* this.#onEmptiedLater(bucket, now);
    if (before !== null)
      for (const bucket of new Set(dropped)) yield* this.#onDropped(bucket, before, now, origin());
    if (!mayDefine || !hasDefinitions(now)) return;
    const after = machine.reading();
    try {
      yield* indexes.noteRemade(after);
      if (before !== null)
        yield* indexes.addDropped(before, after, (index) => candidates.note(origin(), index));
    } finally {
      after.release();
    }
  }

  /** @param named Null unless the entry deletes the key on purpose. */
  *#onWritten(written: OfKey, named: Deletion | null, applying: Applying, now: LiveKeys): Work<void> {
    const { lost, losses } = this.#options;
    const { bucket, key } = written;
    const { group, isInside } = applying;
    const loss = lost.get(written);
    const start = this.#window?.startOf(group)?.keys;
    const deletion = isInside ? named : null;
    if (!isInside && named !== null && loss === null && start?.find(bucket, key) && !now.find(bucket, key))
      this.later++;
    if (isInside && losses !== 'deletions' && (yield* this.#onChanged(written, loss, start, now))) return;
    if (deletion === null && (loss === null || loss.fate === 'back')) return;
    const found = now.find(bucket, key);
    const fate = found === null ? 'lost' : 'touched';
    // A key that one entry deletes and makes again is usually being replaced.
    if (deletion !== null && (found === null || deletion.cause !== 'single')) {
      const { cause, views } = deletion;
      const view = (found === null ? views : views.slice(-1)).find((one) => one.find(bucket, key) !== null);
      const last = view?.find(bucket, key);
      if (!view || !last) {
        // An accident may name a key twice. Any other deletion of a missing key says that it shall stay away.
        const isOfAccident = cause !== 'single' || (loss?.cause === 'single' && Boolean(this.#window?.until));
        if (found !== null || !isOfAccident) this.#touch(loss);
      } else if (loss === null && cause === 'single' && !this.#window?.until && !start?.find(bucket, key))
        this.shortLived++;
      else yield* this.#onDeleted(view, written, last, { fate, cause, earlier: loss }, deletion.origin());
    } else this.#touch(loss);
  }

  /** Keeps the key's state from before the window, and its latest revision. Returns false if it has neither. */
  *#onChanged(written: OfKey, loss: Loss | null, start: LiveKeys | undefined, now: LiveKeys): Work<boolean> {
    const { lost, losses } = this.#options;
    const { bucket, key } = written;
    const revision = now.find(bucket, key)?.revision ?? 0;
    if (loss !== null) {
      if (isChange(loss)) lost.put({ ...loss, revision });
      return isChange(loss);
    }
    const first = start?.find(bucket, key);
    const change = { fate: 'lost', cause: 'change', candidate: 0, revision, earlier: null } as const;
    if (start && first) yield* lost.add(start, written, first, change);
    else if (losses === 'all' && revision > 0) lost.addMade(written, revision);
    else return false;
    return true;
  }

  *#onDeleted(
    before: LiveKeys,
    deleted: OfKey,
    last: StoredValue,
    loss: Omit<NewLoss, 'candidate' | 'revision'>,
    origin: Origin,
  ): Work<void> {
    const { lost, losses, candidates } = this.#options;
    const { cause, earlier } = loss;
    const isOver = earlier?.fate === 'back' || (earlier?.cause === 'single' && losses === 'deletions');
    if (earlier === null || (isOver && cause !== 'single'))
      yield* lost.add(before, deleted, last, {
        ...loss,
        candidate: candidates.note(origin, deleted),
        revision: 0,
      });
    else if (isChange(earlier) && loss.fate === 'lost') lost.put({ ...earlier, revision: 0 });
    else if (!isChange(earlier)) this.#touch(earlier);
  }

  /** An undo has written the store key, and nobody else in that entry. */
  #onRestored(name: Uint8Array, { kind, run }: Signature): void {
    const { lost, copyPrefix } = this.#options;
    // This run reads no loss twice, so it need not note what it has done.
    if (run === this.#options.run) return;
    const { bucket, key } = userKeyOf(name);
    const loss = lost.get({ bucket, key });
    if (kind === 'copies') {
      const isOfPrefix = copyPrefix !== null && hasPrefix(key, copyPrefix);
      const copied = isOfPrefix ? lost.get({ bucket, key: key.subarray(copyPrefix.length) }) : null;
      this.#touch(loss);
      if (copied !== null) lost.put({ ...copied, isCopied: true });
    } else if (loss !== null) lost.put({ ...loss, fate: 'back' });
  }

  /** Whoever empties a bucket after the window wants its lost keys gone too. @param bucket Null for all. */
  *#onEmptiedLater(bucket: string | null, { state }: LiveKeys): Work<void> {
    const { lost } = this.#options;
    for (
      let page = lost.pageAfter(null, bucket);
      page.length > 0;
      page = lost.pageAfter(page[page.length - 1], bucket)
    )
      for (const loss of page) {
        if (hasKey(state.shard, loss.key)) this.#touch(loss);
        yield 4;
      }
  }

  #touch(loss: Loss | null): void {
    if (loss?.fate === 'lost') this.#options.lost.put({ ...loss, fate: 'touched' });
  }

  /** @param now It still has the keys if the drop was refused, and those that the entry has made again. */
  *#onDropped(bucket: string, before: Reading, now: LiveKeys | null, origin: Origin): Work<void> {
    const { scope, lost } = this.#options;
    const { keys, view } = before;
    for (const prefix of scope.hasBucket(bucket) ? scope.prefixes : []) {
      using iterator = view.iterator(prefixRange(bucket, prefix));
      for (
        let next = iterator.nextWithin(SKIPPED_MAX);
        next !== 'end';
        next = iterator.nextWithin(SKIPPED_MAX)
      ) {
        if (next === 'key') {
          const key = slabCopy(keyInStoreKey(iterator.key()));
          const last = hasKey(keys.state.shard, key) ? keys.live(bucket, iterator.peek()) : null;
          const found = last && now?.find(bucket, key);
          if (last !== null && found?.revision !== last.revision) {
            const earlier = lost.get({ bucket, key });
            const fate = found ? 'touched' : 'lost';
            // Without a drop, a key that was made again is no more lost than any other that has changed.
            if (now !== null || earlier === null)
              yield* this.#onDeleted(keys, { bucket, key }, last, { fate, cause: 'drop', earlier }, origin);
          }
        }
        yield next === 'key' ? 2 : SKIPPED_MAX;
      }
    }
  }
}

function isChange({ cause }: Loss): boolean {
  return cause === 'change' || cause === 'made';
}

/** Every shard has all definitions, so one is enough. */
function hasDefinitions({ state: { shard } }: LiveKeys): boolean {
  return shard === null || hasSlot(shard, 0);
}
