/**
 * Keeps vector collections consistent with the keys, within the log entry that changes the keys. It deletes the vector sets
 * that no key refers to any more, starts index rebuilds, and updates the indexes over JSON values after every write that
 * they cover.
 */

import { assert } from '../../base/assert.ts';
import type { ApplyContext } from '../../kv/operations/operation.ts';
import {
  backfill,
  backlogOf,
  covers,
  followWrites,
  hasBacklog,
  type Update,
} from '../../kv/records/followed_index.ts';
import { bucketPrefix } from '../../kv/records/key_space.ts';
import type { Follower, FollowerHost } from '../../kv/records/kind.ts';
import { LiveKeys } from '../../kv/records/live_keys.ts';
import { decodeStored } from '../../kv/records/stored_value.ts';
import { OK } from '../../kv/requests/answers.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { specProblem } from '../../vector/spec.ts';
import type { IndexDefinition } from './catalogue.ts';
import { Collection, specOf } from './collection.ts';
import { embeddingIn, stepsOf } from './document.ts';
import { documentIn } from './indexed_document.ts';
import { VectorIndexes } from './indexes.ts';
import { collectionOfLive, isHeaderKey, lastNumberOf } from './records.ts';
import { INDEXES_MAX, type IndexWrite } from './requests.ts';

/** A tick indexes at most this many existing keys, or this many bytes, because other writes wait for it. */
const BACKFILL = { keys: 32, bytes: 16 * 1024 };
/** Indexing one value reads and writes about this many records. */
const RECORDS_PER_ELEMENT = 8;

export class VectorUpkeep implements Follower {
  readonly #store: FollowerHost;
  /** The collections that this entry has written or released. */
  readonly #changed = new Set<number>();
  /** Pairs of a collection and a sequence number: the elements that this entry has written. */
  #written: number[] = [];

  constructor(store: FollowerHost) {
    this.#store = store;
  }

  get hasBacklog(): boolean {
    return this.#indexes.some(hasBacklog);
  }

  get #indexes(): readonly IndexDefinition[] {
    return this.#store.state.catalogue.indexes;
  }

  reset(): void {
    this.#changed.clear();
    if (this.#written.length > 0) this.#written = [];
  }

  watches(key: Uint8Array): boolean {
    const indexes = this.#indexes;
    return indexes.length > 0 && covers(indexes, key);
  }

  /** An embedded store cannot define such an index, and its logged deletions of ranges have never updated one. */
  watchedIn(): Uint8Array[] {
    return [];
  }

  onRecordWritten(key: Uint8Array): void {
    if (isHeaderKey(key)) this.#note(lastNumberOf(key));
    const id = collectionOfLive(key);
    if (id !== 0) this.#written.push(id, lastNumberOf(key));
  }

  onReleased(collection: number): void {
    this.#note(collection);
  }

  /** Gives each index of the bucket a new, empty collection. `settle` destroys the old one. */
  onErased(bucket: string | null): void {
    const isEmptied = (index: IndexDefinition): boolean => bucket === null || index.bucket === bucket;
    const indexes = this.#indexes;
    if (!indexes.some(isEmptied)) return;
    const emptied = (index: IndexDefinition): IndexDefinition => {
      const collection = Collection.create(this.#store, this.#collection(index.id).spec);
      collection.save(this.#store);
      this.#note(index.id);
      return { ...index, id: collection.id, backlog: null };
    };
    this.#store.updateCatalogue({
      indexes: indexes.map((index) => (isEmptied(index) ? emptied(index) : index)),
    });
  }

  *settle(writtenKeys: readonly Uint8Array[], owned: Set<number>): Work<void> {
    for (const { id } of this.#indexes) owned.add(id);
    yield* followWrites(this.#indexes, writtenKeys, this.#update);
    const orphans: Collection[] = [];
    for (const id of this.#changed) {
      if (owned.has(id)) yield* this.#collection(id).renew(this.#store);
      else orphans.push(this.#collection(id));
      yield recordCost(0, 0);
    }
    yield* Collection.destroy(this.#store, orphans);
    for (const id of this.#changed) owned.add(id);
  }

  onSettled(): void {
    const { indexes } = this.#store;
    for (const id of this.#changed) indexes?.wake(id);
    for (let at = 0; indexes instanceof VectorIndexes && at < this.#written.length; at += 2)
      indexes.onElementWritten(this.#written[at], this.#written[at + 1]);
  }

  /** Backfills a new index with some of the keys that existed before it. Each `tick` log entry calls this. */
  *catchUp(): Work<void> {
    const indexes = this.#indexes;
    const index = indexes.find(hasBacklog);
    if (index === undefined) return;
    const rest = yield* backfill(this.#store, index, BACKFILL, this.#update);
    this.#store.updateCatalogue({ indexes: indexes.with(indexes.indexOf(index), rest) });
  }

  define(write: IndexWrite): Result {
    const indexes = this.#indexes;
    const existing = indexes.find(({ name }) => name === write.index);
    if (write.type === 'index-drop') {
      if (existing === undefined) return noSuchIndex(write.index);
      this.#note(existing.id);
      this.#store.updateCatalogue({ indexes: indexes.filter((index) => index !== existing) });
      return OK;
    }
    const { index: name, bucket, path } = write;
    if (existing !== undefined) return errorResult('invalid', `vector index '${name}' exists already`);
    if (indexes.length >= INDEXES_MAX)
      return errorResult('invalid', `there are ${INDEXES_MAX} vector indexes already (max vector indexes)`);
    const spec = specOf(write.dimensions, write);
    const problem = stepsOf(path) === null ? `invalid path '${path.slice(0, 64)}'` : specProblem(spec);
    if (problem !== null) return errorResult('invalid', problem);
    const backlog = backlogOf(this.#store, write);
    const collection = Collection.create(this.#store, spec);
    collection.save(this.#store);
    const prefix = new Uint8Array(write.prefix);
    this.#store.updateCatalogue({
      indexes: [...indexes, { name, id: collection.id, bucket, prefix, path, backlog, scanned: 0 }],
    });
    return OK;
  }

  #note(id: number): void {
    this.#changed.add(id);
    this.#store.needsSettling = true;
  }

  readonly #update: Update<IndexDefinition> = (index, keys, bytesMax) => this.#index(index, keys, bytesMax);

  *#index(index: IndexDefinition, keys: readonly Uint8Array[], bytesMax: number): Work<number> {
    const { id, bucket, path } = index;
    const { indexes } = this.#store;
    const collection = this.#collection(id);
    const live = new LiveKeys(this.#store, this.#store.state);
    let read = 0;
    for (let bytes = 0; read < keys.length && bytes < bytesMax; read++) {
      const name = keys[read].subarray(bucketPrefix(bucket).length);
      const stored = this.#store.get(keys[read]);
      const document = stored && documentIn(live, decodeStored(stored));
      const length = Math.max(stored?.length ?? 0, document?.length ?? 0);
      const found = document && (yield* embeddingIn(document.copy(), path, collection.spec.dimensions));
      bytes += length;
      if (found !== null && 'why' in found) {
        collection.skipped++;
        if (indexes instanceof VectorIndexes) indexes.skipped.add({ index, key: name, ...found });
      }
      if (found === null || 'why' in found) collection.remove(this.#store, name);
      else collection.put(this.#store, { name, ...found });
      yield RECORDS_PER_ELEMENT * recordCost(name.length, length);
    }
    collection.save(this.#store);
    return read;
  }

  #collection(id: number): Collection {
    const collection = Collection.find(this.#store, id);
    assert(collection !== null, 'a collection in use has a header', { id });
    return collection;
  }
}

/** Executes VINDEX CREATE and VINDEX DROP. */
export function defineIndex({ store }: ApplyContext, write: IndexWrite): Result {
  const upkeep = store.followers.find((follower) => follower instanceof VectorUpkeep);
  assert(upkeep !== undefined, 'the state machine follows vector indexes');
  return upkeep.define(write);
}

export function noSuchIndex(name: string): Result {
  return errorResult('invalid', `no such vector index '${name}'`);
}
