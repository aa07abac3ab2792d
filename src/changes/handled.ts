/** Tells a repeated event from a new one. Ids ascend within a shard, but a repeat may interleave the shards differently. */
import type { ChangeEvent } from '../backup/changes/event.ts';
import { compareIds } from '../backup/changes/event_id.ts';

/** The id of each shard's last event. */
export type LastIds = Readonly<Record<string, string>>;

export class Handled {
  readonly #last: Map<string, string>;

  constructor(ids: LastIds = {}) {
    this.#last = new Map(Object.entries(ids));
  }

  get ids(): LastIds {
    return Object.fromEntries(this.#last);
  }

  has({ position, id }: ChangeEvent): boolean {
    return this.#reaches(String(position.shard), id);
  }

  hasAllOf(other: Handled): boolean {
    return [...other.#last].every(([shard, id]) => this.#reaches(shard, id));
  }

  add({ position, id }: ChangeEvent): void {
    this.#last.set(String(position.shard), id);
  }

  #reaches(shard: string, id: string): boolean {
    const last = this.#last.get(shard);
    return last !== undefined && compareIds(last, id) >= 0;
  }
}
