/**
 * The one place that learns what commands change. Commands write through it, and it fills their records (`change_record.ts`).
 * The state machine has one, and so has each draft whose commands somebody wants to tell apart (`drafted.ts`).
 */

import { assert } from '../../base/assert.ts';
import type { Index } from '../../log/entry.ts';
import type { ByHandle, DecodedRecord } from '../../lsm/decoded_record.ts';
import type { AnyValue } from '../../lsm/large_value.ts';
import { bucketPrefix, isUserKey, userRange } from '../records/key_space.ts';
import type { Cells, IteratorRange, KeyValueIterator, StoreView } from '../records/key_value_store.ts';
import type { Catalogue, LiveKeys } from '../records/live_keys.ts';
import type { Write } from '../requests/request.ts';
import { DONE, type Work } from '../work.ts';
import { ChangeRecord, type CommandReader, type CommandRecord } from './change_record.ts';
import { ChangeKind, type Journal } from './journal.ts';
import type { Stage } from './stage.ts';

export interface Journaled {
  readonly journal: Pick<Journal, 'mayHavePut' | 'mayHaveChanged' | 'mayHaveChangedIn'>;
  readonly appliedIndex: Index;
}

/** The recorder passes written keys and keyspace events to these callbacks. */
export interface Readers {
  /** Null for a draft. */
  readonly machine: Journaled | null;
  /** It must not read or write. */
  onKey(key: Uint8Array, kind: ChangeKind): void;
  /** Null if nobody wants keyspace events. */
  onEvent: ((event: Uint8Array) => void) | null;
}

/** Where the records with values come from, and go. */
export interface ValueReading {
  /** It lies below the recorder's cells. */
  readonly stage: Stage;
  readonly reader: Pick<CommandReader, 'onCommand'>;
}

const NO_DROPS: readonly never[] = [];

export class Recorder implements Cells {
  readonly readers: Readers;
  readonly byHandle: ByHandle | undefined;
  /** That of the running command. Null while names are all that is wanted. */
  record: ChangeRecord | null = null;
  /** Null unless values are wanted. Keyspace events are not wanted then. */
  values: ValueReading | null = null;
  readonly #cells: Cells;
  /** As it was when the command began. */
  #catalogue: Catalogue | null = null;

  constructor(cells: Cells, readers: Readers) {
    this.#cells = cells;
    this.byHandle = cells.byHandle;
    this.readers = readers;
  }

  get isOutdated(): boolean {
    return this.#cells.isOutdated === true;
  }

  get logged(): StoreView | undefined {
    return this.#cells.logged;
  }

  get(key: Uint8Array): Uint8Array | null {
    return this.#cells.get(key);
  }

  peek(key: Uint8Array, hash?: number): AnyValue | null {
    return this.#cells.peek(key, hash);
  }

  noteChange(checksum: number): void {
    this.#cells.noteChange?.(checksum);
  }

  keep(key: Uint8Array, record: DecodedRecord): void {
    this.#cells.keep?.(key, record);
  }

  put(key: Uint8Array, value: AnyValue): void {
    if (isUserKey(key)) this.note(key, ChangeKind.Key);
    this.#cells.put(key, value);
  }

  delete(key: Uint8Array, order?: 'after-put'): void {
    if (isUserKey(key)) this.note(key, order === 'after-put' ? ChangeKind.Key : ChangeKind.Delete);
    this.#cells.delete(key, order);
  }

  deleteRange(gte: Uint8Array, lt: Uint8Array): void {
    assert(!isUserKey(gte), 'a command deletes user keys one by one');
    this.#cells.deleteRange(gte, lt);
  }

  prepareIterator(): Work<void> {
    return this.#cells.prepareIterator?.() ?? DONE;
  }

  iterator(range?: IteratorRange): KeyValueIterator {
    return this.#cells.iterator(range);
  }

  /** A tick calls it itself for a key that it changes under its old revision. */
  note(key: Uint8Array, kind: ChangeKind): void {
    this.record?.add(key);
    this.readers.onKey(key, kind);
  }

  /** Call it before the buckets are dropped. Null stands for all. */
  *noteDrop(keys: LiveKeys, command: Write, buckets: readonly (string | null)[]): Work<void> {
    yield* this.endCommand(keys, command, buckets);
    for (const bucket of buckets)
      this.readers.onKey(bucket === null ? userRange.gte : bucketPrefix(bucket), ChangeKind.Drop);
  }

  /** Begins a record with values, if they are wanted. A write that only wraps a command shares that command's. */
  beginCommand({ state }: LiveKeys): void {
    if (this.values === null || this.record !== null) return;
    this.record = new ChangeRecord(null);
    this.#catalogue = state.catalogue;
    this.values.stage.begin();
  }

  /** Has the record read, if one was begun. */
  *endCommand(keys: LiveKeys, command: Write, dropped: CommandRecord['dropped'] = NO_DROPS): Work<void> {
    const { record, values } = this;
    if (values === null || record === null) return;
    const { stage, reader } = values;
    const { before, after, touched } = stage;
    yield* reader.onCommand({
      command,
      nowMs: keys.state.nowMs,
      keys: record.keys.items,
      dropped,
      before,
      after,
      catalogueBefore: this.#catalogue ?? keys.state.catalogue,
      touchedIn: (collection) => touched.in(collection),
    });
    yield* this.dropRecord();
  }

  /** Ends the record with values unread. Later writes go straight to the store. */
  dropRecord(): Work<void> {
    if (this.values === null) return DONE;
    this.record = null;
    return this.values.stage.commit();
  }
}

/** Null for keys on a draft whose changes nobody wants. */
export function recorderOf({ cells }: LiveKeys): Recorder | null {
  return cells instanceof Recorder ? cells : null;
}

/** Null for a pinned state or a draft. */
export function journaledOf(keys: LiveKeys): Journaled | null {
  return recorderOf(keys)?.readers.machine ?? null;
}
