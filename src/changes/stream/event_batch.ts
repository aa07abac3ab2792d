/** The events that wait for the sink, and the filter that selects their keys. */

import { size } from '../../base/sizes.ts';
import { commonPrefixLength } from '../../codec/bytes.ts';
import { SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import type { ChangeFilter, Included, StreamEvent } from './event.ts';

const BATCH_EVENTS = size('change-batch-events', 1024, 3);
const BATCH_BYTES = 1024 * 1024;

export class EventBatch {
  readonly #filter: ChangeFilter;
  readonly #included: readonly Included[];
  #events: StreamEvent[] = [];
  #bytes = 0;

  constructor(filter: ChangeFilter, included: readonly Included[]) {
    this.#filter = filter;
    this.#included = included;
  }

  includes(events: Included): boolean {
    return this.#included.includes(events);
  }

  get isFull(): boolean {
    return this.#events.length >= BATCH_EVENTS.value || this.#bytes >= BATCH_BYTES;
  }

  add(event: StreamEvent, bytes: number): void {
    this.#events.push(event);
    this.#bytes += bytes;
  }

  take(): StreamEvent[] {
    const events = this.#events;
    this.#events = [];
    this.#bytes = 0;
    return events;
  }

  /** No filter selects the system bucket, which has the passwords. */
  selectsBucket(bucket: string): boolean {
    const { buckets } = this.#filter;
    return bucket !== SYSTEM_BUCKET && (buckets.length === 0 || buckets.includes(bucket));
  }

  selects(bucket: string, key: Uint8Array): boolean {
    const { prefixes } = this.#filter;
    if (!this.selectsBucket(bucket)) return false;
    return (
      prefixes.length === 0 || prefixes.some((prefix) => commonPrefixLength(prefix, key) === prefix.length)
    );
  }
}
