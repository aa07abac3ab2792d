/**
 * Keeps vector collections consistent with their owners, within the log entry that changes those. It deletes the collections that no
 * key or search index refers to any more, and starts rebuilds.
 */

import type { Follower, FollowerHost } from '../../kv/records/kind.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { Collection } from './collection.ts';
import { collectionOfLive, isHeaderKey, lastNumberOf } from './records.ts';

export class VectorUpkeep implements Follower {
  readonly #store: FollowerHost;
  /** The collections that this entry has written or released. */
  readonly #changed = new Set<number>();
  /** Pairs of a collection and a sequence number: the elements that this entry has written. */
  #written: number[] = [];

  constructor(store: FollowerHost) {
    this.#store = store;
  }

  reset(): void {
    this.#changed.clear();
    if (this.#written.length > 0) this.#written = [];
  }

  onRecordWritten(key: Uint8Array): void {
    if (isHeaderKey(key)) this.#note(lastNumberOf(key));
    const id = collectionOfLive(key);
    if (id !== 0) this.#written.push(id, lastNumberOf(key));
  }

  onReleased(collection: number): void {
    this.#note(collection);
  }

  *settle(_writtenKeys: readonly Uint8Array[], owned: Set<number>): Work<void> {
    const orphans: Collection[] = [];
    for (const id of this.#changed) {
      const collection = Collection.get(this.#store, id);
      if (owned.has(id)) yield* collection.renew(this.#store);
      else orphans.push(collection);
      yield recordCost(0, 0);
    }
    yield* Collection.destroy(this.#store, orphans);
    for (const id of this.#changed) owned.add(id);
  }

  onSettled(): void {
    const { indexes } = this.#store;
    for (const id of this.#changed) indexes?.wake(id);
    for (let at = 0; at < this.#written.length; at += 2)
      indexes?.onElementWritten(this.#written[at], this.#written[at + 1]);
  }

  #note(id: number): void {
    this.#changed.add(id);
    this.#store.needsSettling = true;
  }
}

/** An index gives up its collection, which is destroyed when the entry ends. */
export function releaseVectors({ followers }: FollowerHost, collection: number): void {
  followers.find((follower) => follower instanceof VectorUpkeep)?.onReleased(collection);
}
