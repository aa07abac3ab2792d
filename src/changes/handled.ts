/** Tells a repeated event from a new one. Ids ascend within a shard, but a repeat may interleave the shards differently. */
import type { StreamEvent } from './stream/event.ts';
import { compareIds, placeOf } from './stream/event_id.ts';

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

  has({ position, id }: StreamEvent): boolean {
    return this.#reaches(String(position.shard), id);
  }

  hasAllOf(other: Handled): boolean {
    return [...other.#last].every(([shard, id]) => this.#reaches(shard, id));
  }

  /** Whether it has an event of that history from after these indexes. */
  isBeyond(history: string, positions: ReadonlyMap<number | null, number>): boolean {
    return [...this.#last].some(([shard, id]) => {
      const place = placeOf(id);
      return place.history === history && place.index > (positions.get(JSON.parse(shard)) ?? 0);
    });
  }

  add({ position, id }: StreamEvent): void {
    this.#last.set(String(position.shard), id);
  }

  #reaches(shard: string, id: string): boolean {
    const last = this.#last.get(shard);
    return last !== undefined && compareIds(last, id) >= 0;
  }
}
