/**
 * A count-min sketch of RedisBloom is its width, its depth, the sum of its increments, and one string with all counters. Version 1 has
 * the bytes of a counter before that string. Here they are always 4, as in version 0.
 */

import { PeerRevision } from '../../base/peer_revision.ts';
import { SparseString } from '../rdb/byte_queue.ts';
import type { KeyReading, KeyWrites } from '../rdb/key_writes.ts';
import type { ModuleFormat } from '../rdb/module_format.ts';
import { item, longString, unsigned } from '../rdb/module_items.ts';
import { RdbError, type RdbInput } from '../rdb/rdb_input.ts';
import { COUNT_MAX, gridRefusal } from './grid.ts';
import {
  bytesOfCounters,
  COUNTER_BYTES,
  decodeHead,
  encodeHead,
  SKETCH_TYPE,
  type SketchHead,
} from './sketch.ts';

export const PIECE_BYTES = 64 * 1024;
const CELL_BYTES = [1, 2, 4, 8];

export const SKETCH_RDB: ModuleFormat = {
  name: SKETCH_TYPE.name,
  versions: [0, 1],
  revisions: { 1: PeerRevision.Redis812 },
  writtenVersion: 0,
  peerRevision: 21,
  module: 'RedisBloom',
  read: readSketch,
  write(newQueue) {
    const counters = new SparseString(newQueue);
    let head: SketchHead | null = null;
    return {
      add(part, fields) {
        if (part === 'head') head = decodeHead(fields.head as Uint8Array);
        else counters.add(fields.offset as number, fields.value as Uint8Array);
      },
      finish: () => head && itemsOf(head, counters),
    };
  },
};

function* readSketch(input: RdbInput, version: number, writes: KeyWrites): KeyReading {
  const [width, depth] = [Number(yield* unsigned(input)), Number(yield* unsigned(input))];
  const head = { width, depth, count: yield* unsigned(input) };
  if (width === 0 || depth === 0) throw new RdbError('a count-min sketch has no counters');
  const cellBytes = version === 0 ? COUNTER_BYTES : Number(yield* unsigned(input));
  if (!CELL_BYTES.includes(cellBytes))
    throw new RdbError(`a count-min sketch has counters of ${cellBytes} bytes`);
  const refusal = gridRefusal(head);
  if (refusal !== null) return yield* writes.omit(refusal);
  yield* writes.command('CMS.SETHEAD', writes.key, encodeHead(head));
  const ratio = cellBytes / COUNTER_BYTES;
  const lengths = { bytes: ratio * bytesOfCounters(head), pieceBytes: ratio * PIECE_BYTES };
  yield* longString(input, lengths, function* (cells, offset) {
    const counters = ratio === 1 ? cells : Buffer.alloc(cells.length / ratio);
    for (let at = 0; ratio !== 1 && at < cells.length; at += cellBytes) {
      const isTooHigh = cellBytes > COUNTER_BYTES && cells.readUInt32LE(at + COUNTER_BYTES) !== 0;
      if (isTooHigh) yield* writes.omit(`a counter is above ${COUNT_MAX}, where it stops in the copy`);
      const count = isTooHigh ? COUNT_MAX : cells.readUIntLE(at, Math.min(cellBytes, COUNTER_BYTES));
      counters.writeUInt32LE(count, at / ratio);
    }
    yield* writes.command('CMS.SETBYTES', writes.key, String(offset / ratio), counters);
  });
}

function* itemsOf(head: SketchHead, counters: SparseString): Generator<Buffer> {
  yield* [head.width, head.depth, head.count].map(item.integer);
  yield* item.longString(counters, bytesOfCounters(head));
}
