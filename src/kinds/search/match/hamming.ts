/** The scorer HAMMING, which compares the PAYLOAD of a query with that of a document, bit by bit. */

import { utf8 } from '../../../codec/bytes.ts';
import type { Steps } from '../../../kv/records/reading.ts';
import type { Selection } from '../parse/options.ts';
import type { Value } from '../values.ts';
import { shown } from '../write/document.ts';
import { billShown } from './hidden.ts';
import type { IndexView } from './index_view.ts';
import { storedValues } from './stored_field.ts';

const BITS = Uint8Array.from({ length: 256 }, (_none, byte) => byte.toString(2).replaceAll('0', '').length);
const BYTES_AT_ONCE = 65_536;
/** In nanoseconds. */
const BYTE_WORK = 2;

export function* hammingScore(view: IndexView, id: number, selection: Selection): Steps<number> {
  const bits = yield* differingBits(view, id, selection);
  return bits === null ? 0 : 1 / (bits + 1);
}

export function* explainHamming(view: IndexView, id: number, selection: Selection): Steps<Value> {
  const bits = yield* differingBits(view, id, selection);
  return utf8(
    bits === null
      ? 'Payloads provided to scorer vary in length'
      : `String length is ${selection.payload?.length}. Bit count is ${bits}. Result is (1 / count + 1) = ${(1 / (bits + 1)).toFixed(2)}`,
  );
}

/** Null unless both have a payload, of the same length. */
function* differingBits(view: IndexView, id: number, { payload }: Selection): Steps<number | null> {
  const { otherPaths, definition } = view.schema;
  const path = definition.payloadField === undefined ? undefined : otherPaths.get(definition.payloadField);
  if (path === undefined || payload === null || payload.length === 0) return null;
  const own = shown((yield* storedValues(view, id, path))[0]);
  if (own?.length !== payload.length) return null;
  let bits = 0;
  for (let start = 0; start < own.length; start += BYTES_AT_ONCE) {
    const end = Math.min(start + BYTES_AT_ONCE, own.length);
    for (let at = start; at < end; at++) bits += BITS[own[at] ^ payload[at]];
    billShown(view, BYTE_WORK * (end - start));
    if (view.reading.spend(BYTE_WORK * (end - start))) yield;
  }
  return bits;
}
