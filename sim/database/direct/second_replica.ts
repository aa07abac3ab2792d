/**
 * Another replica of a direct run. It applies the whole log in the end, at once and without faults, and must come to the same digests
 * and records.
 *
 * In some runs it derives the change stream meanwhile. After each entry, the events must build the model's keys, and so must their
 * commands in a `Copy`.
 */
import { EventBatch } from '../../../src/changes/stream/event_batch.ts';
import { commandsOf } from '../../../src/changes/stream/event_commands.ts';
import { WatchedGroup } from '../../../src/changes/stream/watched_group.ts';
import { equalBytes } from '../../../src/codec/bytes.ts';
import { repairCollections } from '../../../src/kinds/repair_collections.ts';
import { NO_JOURNAL } from '../../../src/kv/changes/journal.ts';
import { Stage } from '../../../src/kv/changes/stage.ts';
import { StateDigest } from '../../../src/kv/state_digest.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import type { Store } from '../../../src/lsm/store.ts';
import { SimRandom } from '../../env/random.ts';
import { CATALOGUE, nameOf, type Stored } from '../model/database.ts';
import { textOf } from '../model/reply.ts';
import { StoreMachine } from '../trials/storage/store_machine.ts';
import { RebuiltKeys } from '../world/audit/follower/rebuilt_keys.ts';
import { Copy, cannotBeCopied, differenceAt } from './copy.ts';
import type { State } from './state.ts';
import type { Setup } from './steps.ts';

const MEMTABLE_BYTES = 1 << 18;

export class SecondReplica {
  /** How many replies of its copy were compared with the model. */
  checked = 0;
  readonly #setup: Setup;
  /** The digest of each window of the log, by the window's last index. */
  readonly #digests = new Map<number, number>();

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  /** Call it between entries. @param last Only so many windows are new. @throws Error if one has had another digest before. */
  compareDigests(digests: StateDigest, last = Number.POSITIVE_INFINITY): void {
    digests.settle();
    for (const { index, digest } of digests.windows.slice(-last)) {
      const known = this.#digests.getOrInsert(index, digest);
      if (digest !== known)
        throw new Error(`the window up to entry ${index} has the digest ${digest}, but had ${known} before`);
    }
  }

  /** @param start The model's state before the first entry. @throws Error */
  compareAll(log: readonly Uint8Array[], first: Store, start: State): void {
    const { seed, store: tuning, derivesChanges } = this.#setup;
    const computer = new StoreMachine(new SimRandom(seed));
    const residentBytes = tuning.residentBytes === 0 ? MEMTABLE_BYTES : 0;
    const store = computer.openSoundStore('/store', { memtableBytes: MEMTABLE_BYTES, residentBytes });
    if (store !== null)
      computer.guarded(() => {
        if (derivesChanges) this.#applyWithChanges(log, store, start);
        else this.#apply(log, store);
        compareRecords(first, store);
        store.beginEntry(log.length + 1);
        const [unsound] = repairCollections(store).deleted;
        if (unsound !== undefined) throw new Error(`a repair would delete ${textOf(unsound.key)}`);
      });
    if (computer.failure !== null) throw new Error(`on a second replica: ${computer.failure}`);
  }

  #apply(log: readonly Uint8Array[], store: Store): void {
    const digests = new StateDigest(this.#setup.digestWindowEntries);
    const machine = new StateMachine(store, this.#setup.journal, 'throw', digests);
    for (const [at, entry] of log.entries()) {
      machine.apply(at + 1, entry.slice(), 'not-wanted');
      this.compareDigests(digests, 1);
    }
  }

  #applyWithChanges(log: readonly Uint8Array[], store: Store, start: State): void {
    const batch = new EventBatch({ buckets: [], prefixes: [] }, []);
    const stage = new Stage(store, new WatchedGroup(null, store, { batch, history: 'history' }));
    const [machine, rebuilt, copy] = [
      new StateMachine(stage, NO_JOURNAL),
      new RebuiltKeys(),
      new Copy(this.#setup),
    ];
    let state = start;
    let isCopying = true;
    for (const [at, entry] of log.entries()) {
      machine.apply(at + 1, entry.slice(), 'not-wanted');
      const before = state;
      while (state.next !== null && state.next.revision <= at + 1) state = state.next;
      if (state.nowMs > before.nowMs) copy.passTo(state.nowMs);
      const changed = changesBetween(before, state);
      isCopying &&= !state.records.values().some((stored) => cannotBeCopied(stored, state.nowMs));
      for (const event of batch.take()) {
        if (event.key === null) continue;
        const [database, key] = [Number(event.bucket.slice('db'.length)), textOf(event.key)];
        rebuilt.apply(event);
        if (isCopying) copy.apply(database, commandsOf(event));
        changed.set(nameOf(database, key), { database, key });
      }
      for (const [name, { database, key }] of changed) {
        const stored = state.draft().find(name);
        const difference = stored ? differenceAt(rebuilt, stored, state.nowMs, 'steady') : null;
        if (difference !== null)
          throw new Error(`after entry ${at + 1}, the events of ${name} give ${difference}`);
        if (!isCopying) continue;
        if (stored) copy.compare(withoutProjection(stored), state.draft());
        else if (copy.has(database, key)) throw new Error(`after entry ${at + 1}, a copy still has ${name}`);
      }
    }
    this.checked += copy.checked;
  }
}

/** The keys whose records differ, by `nameOf`. */
function changesBetween(before: State, after: State): Map<string, Pick<Stored, 'database' | 'key'>> {
  if (before.records === after.records) return new Map();
  const differs = ([name, { database }]: [string, Stored]): boolean =>
    database !== CATALOGUE && before.records.get(name) !== after.records.get(name);
  return new Map([...before.records, ...after.records].filter(differs));
}

function compareRecords(first: Store, second: Store): void {
  using one = first.iterator();
  using other = second.iterator();
  for (;;) {
    const [hasOne, hasOther] = [one.next(), other.next()];
    if (!hasOne && !hasOther) return;
    if (
      !hasOne ||
      !hasOther ||
      !equalBytes(one.key(), other.key()) ||
      !equalBytes(one.value(), other.value())
    )
      throw new Error(`the records differ at [${(hasOne ? one : other).key()}]`);
  }
}

/** No command of Redis sets the projection of a vector set. */
function withoutProjection(stored: Stored): Stored {
  return stored.type === 'vectorset'
    ? { ...stored, content: { ...stored.content, inputDimensions: 0 } }
    : stored;
}
