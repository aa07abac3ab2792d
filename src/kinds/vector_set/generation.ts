/**
 * This node's vector index for one generation of a collection, that is, from one rebuild to the next. It is loaded from its
 * checkpoint, updated in the background, and saved again.
 */

import { DiskError } from '../../base/errors.ts';
import { crc32 } from '../../codec/crc32.ts';
import type { Clock } from '../../io/clock.ts';
import type { Disk } from '../../io/disk.ts';
import type { Logger } from '../../io/logger.ts';
import type { StoreView } from '../../kv/records/key_value_store.ts';
import type { Arena } from '../../vector/arena.ts';
import { Centre } from '../../vector/centre.ts';
import { readCheckpoint, type Stamp, writeCheckpoint } from '../../vector/checkpoint.ts';
import { bytesOf } from '../../vector/floats.ts';
import type { VectorSpec } from '../../vector/spec.ts';
import type { Build, Numbers, Steps, Structure } from '../../vector/structure.ts';
import { createIndexStructure, type Task } from '../../vector/tasks.ts';
import type { VectorWorkers } from '../../vector/workers.ts';
import type { Collection } from './collection.ts';
import { FieldTables } from './field_tables.ts';
import { StoredHistory } from './stored_history.ts';

export interface GenerationHost {
  readonly store: StoreView;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The minimum number of changes between checkpoints. */
  readonly checkpointChanges: number;
  newArena(spec: VectorSpec): Arena;
  pathOf(id: number): string;
  workersFor(arena: Arena): VectorWorkers;
  /** Signals that `step` has work again. */
  wake(id: number): void;
  /** Reports that the index of this collection has failed and cannot be used. */
  fail(id: number, error: Error): void;
}

/** The index is checkpointed when this fraction of it is unsaved. `UNSAVED_AT_REST` applies when no changes are pending. */
const UNSAVED_WHILE_BUSY = 1 / 3;
const UNSAVED_AT_REST = 1 / 16;

export class Generation {
  readonly history: StoredHistory;
  readonly fields = new FieldTables();
  /** Null until the checkpoint is read. */
  structure: Structure<Task> | null = null;
  isClosed = false;
  /** Tells the builds of a collection's index apart. Replicas compare their digests only if it is equal. */
  number: number;
  readonly #host: GenerationHost;
  readonly #id: number;
  readonly #centre: Centre;
  readonly #opening: Steps<void>;
  #checking: Steps<boolean> | null = null;
  /** The sequence number that each running search reads at. The index waits for them, or it might drop vectors they see. */
  readonly #readers: number[] = [];
  #isHeldUp = false;
  /** The running build takes no change after this sequence number. */
  #buildsUpTo = 0;
  #build: Build<Task> | null = null;
  #outcomes: Numbers[] = [];
  #running = 0;
  #savedChanges = 0;
  #stopSaving: (() => void) | null = null;

  constructor(host: GenerationHost, collection: Collection) {
    this.#host = host;
    this.#id = collection.id;
    this.history = new StoredHistory(host.store, collection);
    this.#centre = new Centre(collection.indexSpec, this.history);
    this.number = collection.base + 1;
    this.#opening = this.#open();
  }

  get memoryBytes(): number {
    return (this.structure?.memoryBytes ?? 0) + this.fields.memoryBytes;
  }

  get isSaving(): boolean {
    return this.#stopSaving !== null;
  }

  /** The number of changes not yet in the index, or 0 if they are too few for a batch. */
  pendingOf(collection: Collection): number {
    const { structure } = this;
    const pending = collection.changes - (structure?.builtChanges ?? 0);
    return pending > (structure?.slack ?? 0) ? pending : 0;
  }

  /** Does one step towards making all changes searchable. Returns false when done. @throws CorruptionError, DiskError */
  load(): boolean {
    if (this.structure !== null) return this.structure.load();
    this.#opening.next();
    return true;
  }

  /** Does one step of background work. Returns false if the next must wait for `wake`. @throws as `load` */
  step(loads: 'all' | 'next-batch'): boolean {
    if (this.structure !== null && this.#checkCentre()) return true;
    const hasLoaded = (loads === 'all' || this.structure === null) && this.load();
    const { structure } = this;
    if (structure === null || this.#running > 0 || this.isSaving) return hasLoaded;
    const workers = this.#host.workersFor(structure.arena);
    if (this.#build === null) {
      if (this.#saveIfDue(structure)) return hasLoaded;
      const limit = this.#readers.reduce((least, one) => Math.min(least, one), Number.POSITIVE_INFINITY);
      this.#build = structure.build(workers.threads, limit);
      if (this.#build !== null) this.#buildsUpTo = Math.min(limit, this.history.sequence);
      this.#isHeldUp = this.#build === null && this.#readers.length > 0;
      if (this.#build === null) return hasLoaded || this.load();
    }
    const next = this.#build.next(this.#outcomes);
    this.#outcomes = [];
    if (next.done === true) this.#build = null;
    else for (const [at, task] of next.value.entries()) this.#run(structure.arena, task, at);
    return hasLoaded || this.#running === 0;
  }

  /** Whether it may lack vectors that were live at this sequence number. Nothing holds it for a search that begins on an old state. */
  hasPassed(sequence: number): boolean {
    const { structure, history } = this;
    if (history.sequence <= sequence) return false;
    // A checkpoint may be of any later state, and a superseded index loads only what is still live.
    if (structure === null || history.isSuperseded) return true;
    return Math.max(history.base, structure.built, this.#build === null ? 0 : this.#buildsUpTo) > sequence;
  }

  hold(sequence: number): void {
    this.#readers.push(sequence);
  }

  release(sequence: number): void {
    this.#readers.splice(this.#readers.lastIndexOf(sequence), 1);
    if (this.isClosed) this.#releaseArena();
    else if (this.#isHeldUp) this.#host.wake(this.#id);
  }

  /** Cancels the checkpoint being written, because a newer index of the collection takes over the file. */
  stopSaving(): void {
    this.#stopSaving?.();
    this.#stopSaving = null;
  }

  close(): void {
    this.isClosed = true;
    this.#opening.return();
    this.stopSaving();
    this.#releaseArena();
  }

  /** Does one step of a check that is due. Returns false if there is none. */
  #checkCentre(): boolean {
    if (this.#checking === null && !this.#centre.isDue) return false;
    this.#checking ??= this.#centre.check();
    const { done, value } = this.#checking.next();
    if (done === true) this.#checking = null;
    if (value === true) this.history.hasDrifted = true;
    return true;
  }

  /** Makes the workers drop the index's shared memory. Skipped during a search, which would share it again and leak it. */
  #releaseArena(): void {
    const arena = this.structure?.arena;
    if (arena !== undefined && this.#readers.length === 0) this.#host.workersFor(arena).release(arena);
  }

  #run(arena: Arena, task: Task, at: number): void {
    const host = this.#host;
    this.#running++;
    host.workersFor(arena).run(arena, task, (outcome) => {
      if (this.isClosed) return;
      if (!outcome.ok) return host.fail(this.#id, outcome.error);
      this.#outcomes[at] = outcome.value;
      if (--this.#running === 0) host.wake(this.#id);
    });
  }

  *#open(): Steps<void> {
    const { disk, logger } = this.#host;
    const spec = this.history.collection.indexSpec;
    const path = this.#host.pathOf(this.#id);
    const newArena = (): Arena => this.#host.newArena(spec);
    const fits = (stamp: Stamp): boolean => stamp.join() === this.#stampAt(stamp[2]).join();
    yield* this.#centre.check();
    this.number = this.#centre.fittedAt + 1;
    let arena = newArena();
    let verdict = 'missing';
    try {
      if (disk.exists(path)) verdict = yield* readCheckpoint(disk, path, arena, fits);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      verdict = error.message;
    }
    if (!['missing', 'read', 'outdated'].includes(verdict)) {
      logger.log('warn', 'vector-checkpoint-ignored', { path, why: verdict });
      arena = newArena();
    }
    this.structure = createIndexStructure(arena, this.history, this.#centre.vector);
    this.#savedChanges = this.structure.builtChanges;
  }

  #stampAt(built: number): Stamp {
    const { collection } = this.history;
    const chain = collection.chainAt(this.#host.store, built) ?? -1;
    return [collection.base, collection.baseChain, built, chain, crc32(bytesOf(this.#centre.vector))];
  }

  #saveIfDue({ arena, built, builtChanges, builtEnd: end }: Structure<Task>): boolean {
    const { disk, clock, logger, checkpointChanges } = this.#host;
    const part = this.pendingOf(this.history.collection) > 0 ? UNSAVED_WHILE_BUSY : UNSAVED_AT_REST;
    if (
      this.history.isSuperseded ||
      builtChanges - this.#savedChanges < Math.max(checkpointChanges, part * builtChanges)
    )
      return false;
    const path = this.#host.pathOf(this.#id);
    this.#savedChanges = builtChanges;
    this.#stopSaving = writeCheckpoint(
      { disk, clock, path, arena, end, stamp: this.#stampAt(built) },
      (error) => {
        if (error !== null) logger.log('warn', 'vector-checkpoint-failed', { path, why: error.message });
        this.#stopSaving = null;
        this.#host.wake(this.#id);
      },
    );
    return true;
  }
}
