/** The events that wait for the sink, and the filter that selects their keys. */

import { size } from '../../base/sizes.ts';
import { commonPrefixLength } from '../../codec/bytes.ts';
import { slabCopy } from '../../codec/slab.ts';
import { SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import type { MemberChange } from '../../protocol/kind_changes.ts';
import type { ChangeFilter, EventEncoder, Included, KeyEvent, PlainSet, StreamEvent } from './event.ts';
import { entryId, FIRST_EVENT } from './event_id.ts';

const BATCH_EVENTS = size('change-batch-events', 1024, 3);
const BATCH_BYTES = 1024 * 1024;

export const NO_MEMBERS: readonly MemberChange[] = [];

export function eventOfSet({ history, shard, index, timeMs, set, before }: PlainSet): KeyEvent {
  const position = { history, shard, index };
  const id = entryId(position) + FIRST_EVENT;
  return {
    id,
    position,
    timeMs,
    // V8 then joins the parts once for both.
    transaction: id.slice(0, -FIRST_EVENT.length),
    op: before === null ? 'create' : 'update',
    cause: 'write',
    bucket: set.bucket,
    key: slabCopy(set.key),
    type: 'string',
    before: before && slabCopy(before.bytes.subarray(before.start, before.end)),
    after: slabCopy(set.value),
    members: NO_MEMBERS,
    expiresBeforeMs: null,
    expiresAtMs: null,
    continues: false,
  };
}

export class EventBatch {
  readonly #filter: ChangeFilter;
  readonly #included: readonly Included[];
  readonly #encoder: EventEncoder | undefined;
  #events: StreamEvent[] = [];
  /** With those that the encoder has. */
  count = 0;
  #bytes = 0;

  constructor(filter: ChangeFilter, included: readonly Included[], encoder?: EventEncoder) {
    this.#filter = filter;
    this.#included = included;
    this.#encoder = encoder;
  }

  includes(events: Included): boolean {
    return this.#included.includes(events);
  }

  get isFull(): boolean {
    return this.count >= BATCH_EVENTS.value || this.#bytes >= BATCH_BYTES;
  }

  add(event: StreamEvent, bytes: number): void {
    if (this.#encoder === undefined) this.#events.push(event);
    else this.#encoder.add(event);
    this.count++;
    this.#bytes += bytes;
  }

  addSet(event: PlainSet): void {
    const { set, before } = event;
    if (this.#encoder === undefined) this.#events.push(eventOfSet(event));
    else this.#encoder.addSet(event);
    this.count++;
    this.#bytes += set.payload.length + (before === null ? 0 : before.end - before.start);
  }

  take(): StreamEvent[] {
    const events = this.#events;
    this.#events = [];
    this.count = this.#bytes = 0;
    return events;
  }

  /** No filter selects the system bucket, which has the passwords. */
  selectsBucket(bucket: string): boolean {
    const { buckets } = this.#filter;
    return bucket !== SYSTEM_BUCKET && (buckets.length === 0 || buckets.includes(bucket));
  }

  selects(named: { readonly bucket: string; readonly key: Uint8Array }): boolean {
    const { prefixes } = this.#filter;
    if (!this.selectsBucket(named.bucket)) return false;
    return (
      prefixes.length === 0 ||
      prefixes.some((prefix) => commonPrefixLength(prefix, named.key) === prefix.length)
    );
  }
}
