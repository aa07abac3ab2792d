/**
 * Encodes a reply that is not short as a driver's `Value`, in slices. A list begins with the length of its bytes, so a first pass
 * measures all lists. That pass also refuses a reply which no frame can hold, before any memory is spent on it.
 */

import { ANSWER_BYTES_MAX, ITEM_BYTES } from '../../../kv/requests/request.ts';
import type { Work } from '../../../kv/work.ts';
import type { Reply } from '../../../protocol/reply.ts';
import { partsOf } from '../../../protocol/reply_parts.ts';
import { EncodedValue } from '../../../wire/encoders.ts';
import { RESPONSE_BYTES_MAX } from '../../../wire/frame_reader.ts';
import { encodeItem, encodeListHead } from '../../../wire/messages.ts';
import { wireValueOf } from './responses.ts';

type Head = Extract<Reply, { type: 'list-head' }>;

/** The rest of a frame is for the response's id. */
const VALUE_BYTES_MAX = RESPONSE_BYTES_MAX - 64;
/** The parts of a value up to this length are kept, so that they are encoded only once. */
const KEPT_BYTES_MAX = 64 * 1024;
const PART_COST = 2;
const BYTE_COST = 0.01;

/**
 * Returns null if the reply is too long.
 * @param hold Is told the memory of the value before that is taken.
 */
export function* encodeLongValue(reply: Reply, hold: (bytes: number) => void): Work<EncodedValue | null> {
  const measured = yield* measure(reply);
  if (measured === null) return null;
  hold(measured.bytes);
  const item = new Uint8Array(measured.bytes);
  let [at, lists] = [0, 0];
  for (const part of measured.kept ?? encodedParts(reply)) {
    const bytes = part instanceof Uint8Array ? part : headOf(part, measured.listBytes[lists++]);
    item.set(bytes, at);
    at += bytes.length;
    yield PART_COST + BYTE_COST * bytes.length;
  }
  return new EncodedValue(item);
}

interface Measured {
  bytes: number;
  /** The bytes of each list's items, in the order of the heads. */
  readonly listBytes: number[];
  kept: (Uint8Array | Head)[] | null;
}

function* measure(reply: Reply): Work<Measured | null> {
  const measured: Measured = { bytes: 0, listBytes: [], kept: [] };
  const open: { readonly head: Head; readonly number: number; readonly start: number; left: number }[] = [];
  let items = 0;
  for (const part of encodedParts(reply)) {
    if (open.length > 0) open[open.length - 1].left--;
    if (part instanceof Uint8Array) measured.bytes += part.length;
    else {
      open.push({
        head: part,
        number: measured.listBytes.push(0) - 1,
        start: measured.bytes,
        left: part.length,
      });
      items += part.length;
    }
    for (let list = open.at(-1); list?.left === 0; list = open.at(-1)) {
      open.pop();
      measured.listBytes[list.number] = measured.bytes - list.start;
      measured.bytes += headOf(list.head, measured.bytes - list.start).length;
    }
    if (measured.bytes > VALUE_BYTES_MAX || ITEM_BYTES * items > ANSWER_BYTES_MAX) return null;
    if (measured.bytes > KEPT_BYTES_MAX) measured.kept = null;
    measured.kept?.push(part);
    yield PART_COST + (part instanceof Uint8Array ? BYTE_COST * part.length : 0);
  }
  return measured;
}

function* encodedParts(reply: Reply): Generator<Uint8Array | Head, void, void> {
  for (const part of partsOf(reply, 3))
    yield part.type === 'list-head' ? part : encodeItem(wireValueOf(part));
}

function headOf({ form }: Head, itemBytes: number): Uint8Array {
  return encodeListHead(form === 'map' ? 'map' : 'list', itemBytes);
}
