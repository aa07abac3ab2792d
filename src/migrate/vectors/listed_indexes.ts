/**
 * Keeps the vector indexes of `Catalogue.indexes` true, with the very writes of 1.2.0, whose replicas may apply the same entries.
 * So a deleted range, which only an embedded store logs, does not update them.
 * `migrate` makes search indexes of them. Each keeps its collection, so no graph is built again and no search waits.
 */

import { searchIndexes } from '../../kinds/search/define/definition.ts';
import { vectorDefinition } from '../../kinds/search/define/vector_index.ts';
import { checkedSpec, dropIndex } from '../../kinds/search/vector_index/changes.ts';
import type { Creation } from '../../kinds/search/vector_index/requests.ts';
import { checkNewVectorIndex, emptyGraph, newIndex } from '../../kinds/search/write/upkeep.ts';
import { updateVectors } from '../../kinds/search/write/vector_writer.ts';
import type { VectorIndex } from '../../kinds/vector_set/catalogue.ts';
import { Collection } from '../../kinds/vector_set/collection.ts';
import { releaseVectors } from '../../kinds/vector_set/upkeep.ts';
import { backfill, backlogOf, covers, hasBacklog, type Update } from '../../kv/records/followed_index.ts';
import type { Follower, FollowerHost } from '../../kv/records/kind.ts';
import { wrongTypeResult } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';

const BACKFILL = { keys: 32, bytes: 16 * 1024 };

export class ListedIndexes implements Follower {
  readonly #store: FollowerHost;

  constructor(store: FollowerHost) {
    this.#store = store;
  }

  get #indexes(): readonly VectorIndex[] {
    return this.#store.state.catalogue.indexes;
  }

  get hasOldForms(): boolean {
    return this.#indexes.length > 0;
  }

  migrate(): void {
    if (!this.hasOldForms) return;
    const store = this.#store;
    const migrated = this.#indexes.map((index) => {
      const { bucket, name, id, backlog, scanned } = index;
      const definition = vectorDefinition(index, Collection.get(store, id).spec);
      return { ...newIndex(store, bucket, name, definition, [id]), backlog, scanned };
    });
    store.updateCatalogue({ indexes: [], searches: [...searchIndexes(store.state.catalogue), ...migrated] });
  }

  create(creation: Creation): Result {
    const store = this.#store;
    const { index: name, bucket, path } = creation;
    try {
      checkNewVectorIndex(store.state.catalogue, name);
      const id = Collection.add(store, checkedSpec(creation));
      const [prefix, backlog] = [new Uint8Array(creation.prefix), backlogOf(store, creation)];
      store.updateCatalogue({
        indexes: [...this.#indexes, { name, id, bucket, prefix, path, backlog, scanned: 0 }],
      });
      return OK;
    } catch (error) {
      return wrongTypeResult(error);
    }
  }

  drop(name: string): Result {
    const store = this.#store;
    const index = this.#indexes.find((one) => one.name === name);
    if (index === undefined) return dropIndex(store, name);
    releaseVectors(store, index.id);
    store.updateCatalogue({ indexes: this.#indexes.filter((other) => other !== index) });
    return OK;
  }

  watches(key: Uint8Array): boolean {
    const indexes = this.#indexes;
    return indexes.length > 0 && covers(indexes, key);
  }

  onErased(bucket: string | null): void {
    const isEmptied = (index: VectorIndex): boolean => bucket === null || index.bucket === bucket;
    if (!this.#indexes.some(isEmptied)) return;
    const indexes = this.#indexes.map((index) =>
      isEmptied(index) ? { ...index, id: emptyGraph(this.#store, index.id), backlog: null } : index,
    );
    this.#store.updateCatalogue({ indexes });
  }

  *settle(writtenKeys: readonly Uint8Array[], held: Set<number>): Work<void> {
    for (const { id } of this.#indexes) held.add(id);
    for (const index of this.#indexes) {
      const covered = writtenKeys.filter((key) => covers(index, key));
      yield writtenKeys.length / 16;
      if (covered.length > 0) yield* this.#update(index, covered, Number.POSITIVE_INFINITY);
    }
  }

  get hasBacklog(): boolean {
    return this.#indexes.some(hasBacklog);
  }

  *catchUp(): Work<void> {
    const indexes = this.#indexes;
    const index = indexes.find(hasBacklog);
    if (index === undefined) return;
    const rest = yield* backfill(this.#store, index, BACKFILL, this.#update);
    this.#store.updateCatalogue({ indexes: indexes.with(indexes.indexOf(index), rest) });
  }

  readonly #update: Update<VectorIndex> = (index, keys, bytesMax) =>
    updateVectors(this.#store, index, keys, bytesMax);
}
