/**
 * How often an index has failed to take a document, for FT.INFO. Each field that was to blame has a record, with its last failure.
 *
 *     the shard's first slot | count | time | the key's length | key | reason
 *
 * A split copies the records. They go on counting only in the shard that has the same first slot.
 */

import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { VarintReader } from '../../../codec/varint.ts';
import { pack } from '../../../kv/records/collections.ts';
import type { MachineState } from '../../../kv/records/live_keys.ts';
import type { Field, Schema } from '../define/schema.ts';
import { fieldText, Part, type Records } from '../records.ts';

/** The form in which `entries.ts` blames a field. */
export const REASON = /^field `(.*?)`: (.*)$/s;

export interface Failure {
  readonly count: number;
  readonly atMs: number;
  readonly key: Uint8Array;
  readonly why: string;
}

/** Undefined if the reason is the whole document, such as its size. */
export function fieldOfReason(schema: Schema, why: string): Field | undefined {
  const name = REASON.exec(why)?.[1];
  return name === undefined ? undefined : schema.field(name);
}

export function countFailure(
  records: Records,
  schema: Schema,
  state: MachineState,
  { key, why }: Pick<Failure, 'key' | 'why'>,
): void {
  if (state.catalogue.searchLayout === undefined) return;
  const name = Part.Failures + (fieldOfReason(schema, why)?.text ?? fieldText(0xffff));
  const stored = records.get(name);
  const count = 1 + ((stored && decodeFailure(stored, state))?.count ?? 0);
  records.put(name, pack([state.shard?.first ?? 0, count, state.nowMs, key.length], key, utf8(why)));
}

/** Null if another shard has written it. */
export function decodeFailure(bytes: Uint8Array, { shard }: MachineState): Failure | null {
  const reader = new VarintReader(bytes);
  if (reader.read() !== (shard?.first ?? 0)) return null;
  const [count, atMs, keyBytes] = [reader.read(), reader.read(), reader.read()];
  const end = reader.offset + keyBytes;
  return {
    count,
    atMs,
    key: new Uint8Array(bytes.subarray(reader.offset, end)),
    why: fromUtf8(bytes.subarray(end)),
  };
}
