/**
 * A top-k list of RedisBloom is its k, width, depth and decay, a string with the buckets, a string with the heap, and the item of
 * each place with a zero byte after it. A place has 24 bytes: the item's fingerprint and length, a pointer, the count, and padding.
 */

import { MEMBER_BYTES_MAX } from '../collection/member_arguments.ts';
import { PIECE_BYTES } from '../count_min/rdb.ts';
import { type ByteQueue, SparseString } from '../rdb/byte_queue.ts';
import type { KeyReading, KeyWrites } from '../rdb/key_writes.ts';
import type { ModuleFormat, ModuleWriter } from '../rdb/module_format.ts';
import { double, item as encoded, longString, string, unsigned } from '../rdb/module_items.ts';
import { RdbError, type RdbInput } from '../rdb/rdb_input.ts';
import {
  bytesOfBuckets,
  decodeHead,
  encodeHead,
  fingerprintOf,
  isShape,
  LIST_TYPE,
  type ListShape,
  shapeRefusal,
} from './top_list.ts';

const PLACE_BYTES = 24;
const Offset = { fingerprint: 0, length: 4, count: 16 } as const;

export const LIST_RDB: ModuleFormat = {
  name: LIST_TYPE.name,
  versions: [0],
  writtenVersion: 0,
  peerRevision: 21,
  module: 'RedisBloom',
  read: readList,
  write: listWriter,
};

function* readList(input: RdbInput, _version: number, writes: KeyWrites): KeyReading {
  const [k, width, depth] = [yield* unsigned(input), yield* unsigned(input), yield* unsigned(input)].map(
    Number,
  );
  const shape = { k, width, depth, decay: yield* double(input) };
  const refusal = shapeRefusal(shape);
  if (refusal !== null) return yield* writes.omit(refusal);
  if (!isShape(shape)) throw new RdbError('a top-k list has a wrong size or decay');
  yield* writes.command('TOPK.SETHEAD', writes.key, encodeHead(shape));
  yield* longString(input, { bytes: bytesOfBuckets(shape), pieceBytes: PIECE_BYTES }, (piece, offset) =>
    writes.command('TOPK.SETBYTES', writes.key, String(offset), piece),
  );
  const heap = Buffer.from(yield* string(input));
  if (heap.length !== PLACE_BYTES * k) throw new RdbError("a top-k list's heap has a wrong length");
  for (let place = 0; place < k; place++) {
    const read = (offset: number): number => heap.readUInt32LE(PLACE_BYTES * place + offset);
    const [length, count] = [read(Offset.length), read(Offset.count)];
    const stored = yield* string(input);
    if (length === 0 && read(Offset.fingerprint) === 0) continue;
    if (length > MEMBER_BYTES_MAX)
      yield* writes.omit(`an item has over ${MEMBER_BYTES_MAX} bytes (max member bytes)`);
    else if (stored.length <= length)
      yield* writes.omit('Redis has saved an item only up to its first zero byte');
    else
      yield* writes.command(
        'TOPK.SETITEM',
        writes.key,
        String(place),
        String(count),
        stored.subarray(0, length),
      );
  }
}

function listWriter(newQueue: () => ByteQueue): ModuleWriter {
  const [buckets, heap, items] = [new SparseString(newQueue), new SparseString(newQueue), newQueue()];
  const unused = encoded.string(Buffer.of(0));
  let shape: ListShape | null = null;
  let next = 0;
  const skipTo = (place: number): void => {
    if (place > next) items.push(Buffer.alloc((place - next) * unused.length, unused));
    next = place + 1;
  };
  const addItem = (place: number, count: number, item: Uint8Array): void => {
    const bytes = Buffer.alloc(PLACE_BYTES);
    bytes.writeUInt32LE(fingerprintOf(item), Offset.fingerprint);
    bytes.writeUInt32LE(item.length, Offset.length);
    bytes.writeUInt32LE(count, Offset.count);
    heap.add(PLACE_BYTES * place, bytes);
    skipTo(place);
    // Redis 8.8 takes a single zero byte for an unused place, and then crashes when it lists the empty item.
    items.push(encoded.string(Buffer.concat([item, Buffer.alloc(item.length === 0 ? 2 : 1)])));
  };
  function* allItems(whole: ListShape): Generator<Buffer> {
    skipTo(whole.k);
    yield* [whole.k, whole.width, whole.depth].map(encoded.integer);
    yield encoded.double(whole.decay);
    yield* encoded.longString(buckets, bytesOfBuckets(whole));
    yield* encoded.longString(heap, PLACE_BYTES * whole.k);
    yield* items.drain();
  }
  return {
    add(part, fields) {
      if (part === 'head') shape = decodeHead(fields.head as Uint8Array);
      else if (part === 'bytes') buckets.add(fields.offset as number, fields.value as Uint8Array);
      else if ((fields.place as number) < (shape?.k ?? 0))
        addItem(fields.place as number, fields.count as number, fields.item as Uint8Array);
    },
    finish: () => shape && allItems(shape),
  };
}
