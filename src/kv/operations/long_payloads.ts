/**
 * Decodes a long entry in slices. All replicas decode it at the same moment, and decoding the longest transaction at once
 * would block them for much of the election timeout.
 *
 * The MessagePack library decodes only whole values, so this file finds the borders of a long array's items and passes them
 * on in chunks.
 */

import { Decoder } from '@msgpack/msgpack';
import { size } from '../../base/sizes.ts';
import { PackType } from '../../codec/message_pack_types.ts';
import type { Request } from '../requests/request.ts';
import type { Work } from '../work.ts';
import { decodeRequest } from './request_codec.ts';

export const CHUNK_BYTES = size('entry-chunk-bytes', 64 * 1024, 24);
const CHUNK_COMMANDS = size('entry-chunk-commands', 1024, 2);
/** The estimated cost of decoding one array item, in microseconds. */
const ITEM_COST = 1;

/** The size of a binary's or string's length field, by its first byte. */
const LENGTH_BYTES: Partial<Record<number, number>> = { 196: 1, 197: 2, 198: 4, 217: 1, 218: 2, 219: 4 };
/** The payload size of a nil, boolean or number, by its first byte. */
const SCALAR_BYTES: Partial<Record<number, number>> = {
  192: 0,
  194: 0,
  195: 0,
  202: 4,
  203: 8,
  204: 1,
  205: 2,
  206: 4,
  207: 8,
  208: 1,
  209: 2,
  210: 4,
  211: 8,
};

const decoder = new Decoder();

/** As `Decoder.decode`, for MessagePack without maps and extensions. @throws RangeError, DecodeError */
export function* unpackInSlices(bytes: Uint8Array): Work<unknown> {
  const array = bytes.length > CHUNK_BYTES.value ? arrayAt(bytes, 0) : null;
  if (array === null) return decoder.decode(bytes);
  const items: unknown[] = [];
  for (let start = array.start; start < bytes.length;) {
    let [last, end] = [start, start];
    while (end < bytes.length && end - start < CHUNK_BYTES.value) [last, end] = [end, endOfValue(bytes, end)];
    const before = items.length;
    for (const item of decoder.decodeMulti(bytes.subarray(start, last))) items.push(item);
    yield ITEM_COST * (items.length - before);
    // Only the last item of a chunk can be long.
    items.push(yield* unpackInSlices(bytes.subarray(last, end)));
    start = end;
  }
  if (items.length !== array.length)
    throw new RangeError(`an array of ${array.length} has ${items.length} items`);
  return items;
}

/** As `decodeRequest`. Only a transaction has so many parts that it needs pauses. */
export function* decodeRequestInSlices(fields: readonly unknown[]): Work<Request> {
  const [type, ...rest] = fields;
  const inner = rest[2];
  if (
    (type === 'session-write' || type === 'lane-write') &&
    Array.isArray(inner) &&
    inner[0] === 'transaction'
  ) {
    const write = yield* decodeRequestInSlices(inner);
    return { ...decodeRequest(fields.with(3, ['transaction', [], [], []])), write } as Request;
  }
  if (type !== 'transaction' || rest.length !== 3 || !rest.every(Array.isArray)) return decodeRequest(fields);
  const lists = { guards: [], success: [], failure: [] } as Record<string, unknown[]>;
  for (let at = 0; rest.some((list) => at < list.length); at += CHUNK_COMMANDS.value) {
    const chunk = decodeRequest([type, ...rest.map((list) => list.slice(at, at + CHUNK_COMMANDS.value))]);
    for (const [name, list] of Object.entries(chunk)) lists[name]?.push(...list);
    yield ITEM_COST * CHUNK_COMMANDS.value;
  }
  return { type, ...lists } as Request;
}

function arrayAt(bytes: Uint8Array, at: number): { length: number; start: number } | null {
  const first = bytes[at];
  if (first >= PackType.FixArray && first < PackType.FixString)
    return { length: first - PackType.FixArray, start: at + 1 };
  if (first !== PackType.Array16 && first !== PackType.Array32) return null;
  const width = first === PackType.Array16 ? 2 : 4;
  return { length: numberAt(bytes, at + 1, width), start: at + 1 + width };
}

function endOfValue(bytes: Uint8Array, start: number): number {
  let at = start;
  for (let left = 1; left > 0; left--) {
    if (!(at < bytes.length)) throw new RangeError('a value is cut short');
    const first = bytes[at];
    if (first < PackType.FixMap || first >= PackType.NegativeFixInt) at++;
    else if (first >= PackType.FixString && first < PackType.Nil) at += 1 + first - PackType.FixString;
    else {
      const array = arrayAt(bytes, at);
      const width = LENGTH_BYTES[first] ?? 0;
      left += array?.length ?? 0;
      // An unsupported type byte makes `at` NaN, which the check after the loop rejects.
      at =
        array?.start ??
        at + 1 + (width > 0 ? width + numberAt(bytes, at + 1, width) : (SCALAR_BYTES[first] ?? Number.NaN));
    }
  }
  if (!(at <= bytes.length)) throw new RangeError('a value is cut short');
  return at;
}

function numberAt(bytes: Uint8Array, start: number, width: number): number {
  let number = 0;
  for (let at = start; at < start + width; at++) number = 256 * number + bytes[at];
  return number;
}
