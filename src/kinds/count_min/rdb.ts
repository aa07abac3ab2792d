/** A count-min sketch of RedisBloom is its width, its depth, the sum of its increments, and one string with all counters. */

import { SparseString } from '../rdb/byte_queue.ts';
import type { KeyReading, KeyWrites } from '../rdb/key_writes.ts';
import type { ModuleFormat } from '../rdb/module_format.ts';
import { item, longString, unsigned } from '../rdb/module_items.ts';
import { RdbError, type RdbInput } from '../rdb/rdb_input.ts';
import { gridRefusal } from './grid.ts';
import { bytesOfCounters, decodeHead, encodeHead, SKETCH_TYPE, type SketchHead } from './sketch.ts';

export const PIECE_BYTES = 64 * 1024;

export const SKETCH_RDB: ModuleFormat = {
  name: SKETCH_TYPE.name,
  versions: [0],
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

function* readSketch(input: RdbInput, _version: number, writes: KeyWrites): KeyReading {
  const [width, depth] = [Number(yield* unsigned(input)), Number(yield* unsigned(input))];
  const head = { width, depth, count: yield* unsigned(input) };
  if (width === 0 || depth === 0) throw new RdbError('a count-min sketch has no counters');
  const refusal = gridRefusal(head);
  if (refusal !== null) return yield* writes.omit(refusal);
  yield* writes.command('CMS.SETHEAD', writes.key, encodeHead(head));
  yield* longString(input, { bytes: bytesOfCounters(head), pieceBytes: PIECE_BYTES }, (piece, offset) =>
    writes.command('CMS.SETBYTES', writes.key, String(offset), piece),
  );
}

function* itemsOf(head: SketchHead, counters: SparseString): Generator<Buffer> {
  yield* [head.width, head.depth, head.count].map(item.integer);
  yield* item.longString(counters, bytesOfCounters(head));
}
