/** Keeps the search indexes true within the log entry that changes their documents, and executes the commands that define them. */

import { assert } from '../../../base/assert.ts';
import { size } from '../../../base/sizes.ts';
import { bytesOfText } from '../../../codec/byte_text.ts';
import { notify } from '../../../kv/changes/key_events.ts';
import type { ApplyContext } from '../../../kv/operations/operation.ts';
import {
  eraseUncounted,
  keyAfter,
  keysIn,
  memberRange,
  newCollectionId,
} from '../../../kv/records/collections.ts';
import {
  backfill,
  backlogOf,
  coveredKeysIn,
  covers,
  hasBacklog,
} from '../../../kv/records/followed_index.ts';
import { storeKey } from '../../../kv/records/key_space.ts';
import type { Cells, KeyRange } from '../../../kv/records/key_value_store.ts';
import type { Follower, FollowerHost } from '../../../kv/records/kind.ts';
import {
  type Catalogue,
  type LiveKeys,
  type MachineState,
  wrongTypeResult,
} from '../../../kv/records/live_keys.ts';
import { OK } from '../../../kv/requests/answers.ts';
import type { IndexedJson, RequestOf } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { recordCost } from '../../../kv/slices.ts';
import type { Work } from '../../../kv/work.ts';
import { Collection } from '../../vector_set/collection.ts';
import { releaseVectors } from '../../vector_set/upkeep.ts';
import {
  type Definition,
  type FieldDefinition,
  findIndex,
  ftIndexes,
  INDEX_EXISTS,
  knownIndex,
  noSuchIndex,
  type SearchIndex,
  searchIndexes,
} from '../define/definition.ts';
import { Schema, saveDefinition, schemaOf } from '../define/schema.ts';
import { addSynonyms } from '../define/synonyms.ts';
import { vectorIndexes } from '../define/vector_index.ts';
import { graphSpecOf } from '../define/vectors.ts';
import { idText, Part, Records } from '../records.ts';
import { refuse } from '../words.ts';
import { IndexUpdates } from './index_updates.ts';
import { checkSomeKeys, isUnchecked, setIndexedJson } from './only_documents.ts';
import { listedKeysMax, queueRange } from './stale_keys.ts';

export const ACTIONS = [
  'create',
  'alter',
  'alter-without-scan',
  'drop',
  'drop-with-documents',
  'add-alias',
  'move-alias',
  'delete-alias',
  'add-synonyms',
] as const;

declare module '../../../kv/requests/request.ts' {
  interface LargeWrites {
    'search-define': {
      readonly bucket: string;
      readonly index: string;
      readonly action: (typeof ACTIONS)[number];
      /** A definition, a list of fields or a `SynonymUpdate` as JSON, or an alias. */
      readonly text: string;
      /** As for a tick. So a store's first index never writes in the old form. */
      readonly migrates?: boolean | undefined;
      /** As for a tick. So no index is created with strings, or drops them as its documents, before that tick has come. */
      readonly indexedJson?: IndexedJson | undefined;
    };
  }
}

const INDEXES_MAX = 1024;
const VECTOR_INDEXES_MAX = 256;
const ALIASES_MAX = 64;
/** These decide what an entry writes, so all replicas must have the same values. */
const BACKLOG_KEYS = size('search-backlog-keys', 128, 1);
const BACKLOG_BYTES = 32 * 1024;
/** FT.CREATE and FT.ALTER do the work of so many ticks, so that a small index is ready at once. */
const FIRST_BACKFILLS = size('search-backlog-first-rounds', 2, 1);
export const DUE_KEYS_MAX = 256;
const DELETED_AT_ONCE = 256;

export class SearchUpkeep implements Follower {
  readonly #store: FollowerHost;
  /** The collections of the indexes that this entry has dropped. */
  #dropped: number[] = [];
  /** The state in which all changes were merged, if none has come since. A start or a raft snapshot brings another state. */
  #merged: MachineState | null = null;
  #unmergedBytes = 0;

  constructor(store: FollowerHost) {
    this.#store = store;
  }

  get hasBacklog(): boolean {
    const { staleKeys, uncheckedIndexes } = this.#store.state.catalogue;
    return this.#indexes.some(hasBacklog) || Boolean(staleKeys ?? uncheckedIndexes);
  }

  get unmergedBytes(): number | null {
    const { state } = this.#store;
    return state.catalogue.searchLayout === undefined || state === this.#merged ? null : this.#unmergedBytes;
  }

  get #indexes(): readonly SearchIndex[] {
    return searchIndexes(this.#store.state.catalogue);
  }

  reset(): void {
    if (this.#dropped.length > 0) this.#dropped = [];
  }

  watches(key: Uint8Array): boolean {
    const indexes = this.#indexes;
    return indexes.length > 0 && covers(indexes, key);
  }

  /** It leaves a range with many keys to the ticks. VSEARCH knows no stale keys, so those of vector indexes are always listed. */
  watchedIn(range: Required<KeyRange>): Uint8Array[] {
    const store = this.#store;
    const { catalogue } = store.state;
    const countMax = catalogue.searchLayout === undefined ? Number.POSITIVE_INFINITY : listedKeysMax();
    const keys = coveredKeysIn(store, this.#indexes, range, countMax + 1);
    if (keys.length <= countMax) return keys;
    let { staleKeys = null } = catalogue;
    for (const index of ftIndexes(catalogue)) {
      if (coveredKeysIn(store, index, range, 1).length > 0)
        staleKeys = queueRange(store.unwatched, staleKeys, { ...range, index: index.id });
    }
    store.updateCatalogue({ staleKeys });
    return coveredKeysIn(store, vectorIndexes(catalogue), range);
  }

  /** As in Redis, flushing a database drops its indexes. A vector index is only emptied. */
  onErased(bucket: string | null): void {
    for (const index of this.#indexes) {
      if (bucket !== null && index.bucket !== bucket) continue;
      if (index.vectorPath === undefined) this.drop(index);
      else
        this.#replace(index, { ...index, graphs: [emptyGraph(this.#store, index.graphs[0])], backlog: null });
    }
  }

  *settle(writtenKeys: readonly Uint8Array[], held: Set<number>): Work<void> {
    const indexes = this.#indexes;
    for (const { id, graphs } of indexes) {
      held.add(id);
      for (const graph of graphs) if (graph !== 0) held.add(graph);
    }
    if (indexes.length > 0) yield* this.#updates().follow(writtenKeys);
    for (const id of this.#dropped) yield* eraseUncounted(this.#store.unwatched, memberRange(id));
  }

  /** A compaction may drop an expired key before the sweep sees it, so each index also looks at its own expired documents. */
  *catchUp(): Work<void> {
    const updates = this.#updates();
    yield* updates.followStale();
    for (const index of this.#indexes)
      if (updates.hasRoom) yield* this.#updateDue(updates, index, DUE_KEYS_MAX);
    if (updates.hasRoom) yield* checkSomeKeys(this.#store, updates.update);
    const index = this.#indexes.find(hasBacklog);
    if (index !== undefined) this.#replace(index, yield* this.#backfill(index, 1, updates));
  }

  setIndexedJson(indexedJson: IndexedJson): void {
    setIndexedJson(this.#store, indexedJson);
  }

  *merge(): Work<void> {
    if (yield* this.#updates().mergeSome()) return;
    [this.#merged, this.#unmergedBytes] = [this.#store.state, 0];
  }

  /** @throws Refused before it has written anything. */
  *define(
    keys: LiveKeys,
    { bucket, index: name, action, text, indexedJson }: RequestOf<'search-define'>,
  ): Work<void> {
    const { catalogue } = this.#store.state;
    if (action === 'create') return yield* this.create(bucket, name, JSON.parse(text), indexedJson);
    if (action === 'add-alias' || action === 'move-alias' || action === 'delete-alias') {
      const holder = findIndex(catalogue, bucket, text);
      const target = action === 'delete-alias' ? undefined : knownIndex(catalogue, bucket, name);
      if (holder?.name === text || (holder !== undefined && action === 'add-alias'))
        refuse(action === 'delete-alias' ? 'Alias does not exist' : 'Alias already exists');
      if ((holder ?? target) === undefined) refuse('Alias does not exist');
      if (target !== undefined && target.aliases.length >= ALIASES_MAX)
        refuse(`an index has at most ${ALIASES_MAX} aliases`);
      if (holder === target) return;
      if (holder) this.#replace(holder, { ...holder, aliases: holder.aliases.filter((one) => one !== text) });
      if (target) this.#replace(target, { ...target, aliases: [...target.aliases, text] });
      return;
    }
    if (action === 'add-synonyms') {
      const index = findIndex(catalogue, bucket, name) ?? refuse(noSuchIndex(name));
      return yield* addSynonyms(this.#recordsOf(index), JSON.parse(text));
    }
    const index = knownIndex(catalogue, bucket, name);
    if (action === 'alter' || action === 'alter-without-scan')
      return yield* this.#alter(index, JSON.parse(text), action);
    if (indexedJson !== undefined) this.setIndexedJson(indexedJson);
    if (action === 'drop-with-documents') yield* this.#deleteDocuments(keys, index);
    this.drop(index);
  }

  /** @throws Refused before it has written anything. */
  *create(bucket: string, name: string, definition: Definition, indexedJson?: IndexedJson): Work<void> {
    const store = this.#store;
    const { catalogue } = store.state;
    if (definition.isVectorIndex === true) checkNewVectorIndex(catalogue, name);
    else {
      if (findIndex(catalogue, bucket, name) !== undefined) refuse(INDEX_EXISTS);
      if (ftIndexes(catalogue).length >= INDEXES_MAX)
        refuse(`there are ${INDEXES_MAX} search indexes already (max search indexes)`);
      new Schema(definition);
    }
    if (indexedJson !== undefined) this.setIndexedJson(indexedJson);
    const index = newIndex(store, bucket, name, definition);
    const backlog = definition.options.includes('SKIPINITIALSCAN') ? null : backlogOf(store, index);
    const filled = yield* this.#backfill({ ...index, backlog }, FIRST_BACKFILLS.value);
    store.updateCatalogue({ searches: [...this.#indexes, filled] });
  }

  drop(index: SearchIndex): void {
    const store = this.#store;
    for (const graph of index.graphs) if (graph !== 0) releaseVectors(store, graph);
    this.#dropped.push(index.id);
    store.needsSettling = true;
    store.updateCatalogue({ searches: this.#indexes.filter((other) => other !== index) });
  }

  *#alter(index: SearchIndex, added: FieldDefinition[], action: 'alter' | 'alter-without-scan'): Work<void> {
    const records = this.#recordsOf(index);
    const old = schemaOf(index, records).definition;
    const { definition } = new Schema({ ...old, fields: [...old.fields, ...added] });
    saveDefinition(records, definition);
    const altered: SearchIndex = {
      ...index,
      graphs: [...index.graphs, ...added.map((field) => newGraph(this.#store, field))],
      ...(action === 'alter' && {
        backlog: backlogOf(this.#store, index),
        scanned: 0,
        readyFields: index.backlog === null ? old.fields.length : index.readyFields,
      }),
    };
    this.#replace(index, yield* this.#backfill(altered, FIRST_BACKFILLS.value));
  }

  *#deleteDocuments(keys: LiveKeys, index: SearchIndex): Work<void> {
    const updates = this.#updates('unbounded');
    while (this.#store.state.catalogue.staleKeys) yield* updates.followStale();
    while (isUnchecked(this.#store.state.catalogue, index)) yield* checkSomeKeys(this.#store, updates.update);
    yield* this.#backfill(index, Number.POSITIVE_INFINITY, updates);
    yield* this.#updateDue(updates, index, Number.POSITIVE_INFINITY);
    const records = this.#recordsOf(index);
    for (let range = records.range(Part.Document); ;) {
      const found = keysIn(records.cells, range, DELETED_AT_ONCE);
      if (found.length === 0) return;
      for (const record of found) {
        const key = bytesOfText(records.nameAfter(Part.Document, record));
        if (keys.find(index.bucket, key) === null) continue;
        keys.delete(index.bucket, key);
        notify(keys, ['g', 'del'], storeKey(index.bucket, key));
      }
      range = { ...range, gte: keyAfter(found[found.length - 1]) };
      yield 3 * found.length * recordCost(0, 0);
    }
  }

  #replace(old: SearchIndex, index: SearchIndex): void {
    this.#store.updateCatalogue({ searches: this.#indexes.map((other) => (other === old ? index : other)) });
  }

  *#updateDue(updates: IndexUpdates, index: SearchIndex, countMax: number): Work<void> {
    const due = dueKeys(this.#recordsOf(index), this.#store.state.nowMs, countMax);
    const keys = due.map((key) => storeKey(index.bucket, key));
    if (keys.length > 0) yield* updates.update(index, keys, Number.POSITIVE_INFINITY);
  }

  *#backfill(from: SearchIndex, rounds: number, updates = this.#updates()): Work<SearchIndex> {
    const limits = { keys: BACKLOG_KEYS.value, bytes: BACKLOG_BYTES };
    let index = from;
    for (let left = rounds; left > 0 && hasBacklog(index) && updates.hasRoom; left--)
      index = yield* backfill(this.#store, index, limits, updates.update);
    return index;
  }

  #updates(bound: 'bounded' | 'unbounded' = 'bounded'): IndexUpdates {
    return new IndexUpdates(this.#store, bound, this.#onBuffered);
  }

  readonly #onBuffered = (bytes: number): void => {
    this.#merged = null;
    this.#unmergedBytes += bytes;
  };

  /** No follower needs to see these records, so they bypass the host. */
  #recordsOf({ id }: SearchIndex): Records {
    return new Records(this.#store.unwatched, id);
  }
}

export function searchUpkeepOf({ followers }: FollowerHost): SearchUpkeep {
  const upkeep = followers.find((follower) => follower instanceof SearchUpkeep);
  assert(upkeep !== undefined, 'the state machine follows search indexes');
  return upkeep;
}

/** @throws Refused */
export function checkNewVectorIndex(catalogue: Catalogue, name: string): void {
  const indexes = vectorIndexes(catalogue);
  if (indexes.some((index) => index.name === name)) refuse(`vector index '${name}' exists already`);
  if (indexes.length >= VECTOR_INDEXES_MAX)
    refuse(`there are ${VECTOR_INDEXES_MAX} vector indexes already (max vector indexes)`);
}

/** Releases a graph, and returns an empty one with its settings. */
export function emptyGraph(store: FollowerHost, graph: number): number {
  const empty = Collection.add(store, Collection.get(store, graph).spec);
  releaseVectors(store, graph);
  return empty;
}

/**
 * Writes the records of an empty index. The caller adds it to the catalogue.
 * @param graphs Its graphs, if they exist already.
 */
export function newIndex(
  cells: Cells,
  bucket: string,
  name: string,
  definition: Definition,
  graphs?: readonly number[],
): SearchIndex {
  const id = newCollectionId(cells);
  saveDefinition(new Records(cells, id), definition);
  return {
    name,
    aliases: [],
    id,
    graphs: graphs ?? definition.fields.map((field) => newGraph(cells, field)),
    bucket,
    prefixes: definition.prefixes.map((prefix) => new Uint8Array(bytesOfText(prefix))),
    backlog: null,
    scanned: 0,
    readyFields: 0,
    ...(definition.isVectorIndex && { vectorPath: definition.fields[0].path }),
  };
}

function newGraph(cells: Cells, { vector }: FieldDefinition): number {
  const spec = vector && graphSpecOf(vector);
  return spec ? Collection.add(cells, spec) : 0;
}

/** The keys of the first documents that have expired, or of which a field has, since they were indexed. */
export function dueKeys(records: Records, nowMs: number, countMax: number): Uint8Array[] {
  const keys: Uint8Array[] = [];
  if (records.loadCounts().timed === 0) return keys;
  const range = { gte: records.key(Part.Due), lt: records.key(Part.Due + idText(nowMs + 1)) };
  const iterator = records.cells.iterator(range);
  try {
    while (keys.length < countMax && iterator.next()) keys.push(new Uint8Array(iterator.value()));
  } finally {
    iterator.close();
  }
  return keys;
}

/** Executes FT.CREATE, FT.ALTER, FT.DROPINDEX and the commands for aliases. */
export function* defineIndex({ store, keys }: ApplyContext, write: RequestOf<'search-define'>): Work<Result> {
  const result = yield* resultOfChange(searchUpkeepOf(store).define(keys, write));
  if (write.migrates === true && result === OK) store.migrate();
  return result;
}

/** `OK`, or the refusal that the change throws. */
export function* resultOfChange(change: Work<void>): Work<Result> {
  try {
    yield* change;
    return OK;
  } catch (error) {
    return wrongTypeResult(error);
  }
}
