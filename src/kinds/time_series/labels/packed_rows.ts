/**
 * The rows of one series or group in an answer. The first are plain, and the others are compressed as stored samples are:
 *
 *     plain   row after row, each with its time and its values as little-endian doubles
 *     block   varint rows; for each value of a row, a string with the chunk (`series/chunk.ts`) of the times and those values
 */

import { ByteWriter } from '../../../codec/byte_writer.ts';
import { slabBytes } from '../../../codec/slab.ts';
import { decodeChunk, encodeChunk } from '../series/chunk.ts';
import { FieldReader } from '../series/field_reader.ts';
import { DOUBLE_BYTES, noSamples, type Samples } from '../series/samples.ts';

export interface PackedRows {
  readonly plain: Uint8Array;
  readonly blocks: readonly Uint8Array[];
}

/** Plain rows are read in batches of this many. */
const BATCH_ROWS = 512;

export function packPlain({ times, values }: Samples): Uint8Array {
  const bytes = slabBytes(DOUBLE_BYTES * (times.length + values.length));
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const width = values.length / times.length;
  for (let row = 0, offset = 0; row < times.length; row++) {
    view.setFloat64(offset, times[row], true);
    offset += DOUBLE_BYTES;
    for (let at = row * width; at < (row + 1) * width; at++, offset += DOUBLE_BYTES)
      view.setFloat64(offset, values[at], true);
  }
  return bytes;
}

/** @param width How many values a row has. */
export function unpackPlain(bytes: Uint8Array, width: number, from: number, to: number): Samples {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const rows = noSamples();
  for (let row = from, offset = DOUBLE_BYTES * from * (1 + width); row < to; row++) {
    rows.times.push(view.getFloat64(offset, true));
    offset += DOUBLE_BYTES;
    for (let column = 0; column < width; column++, offset += DOUBLE_BYTES)
      rows.values.push(view.getFloat64(offset, true));
  }
  return rows;
}

/** There must be a row. */
export function packBlock({ times, values }: Samples): Uint8Array {
  const width = values.length / times.length;
  const writer = new ByteWriter(64);
  writer.varint(times.length);
  for (let column = 0; column < width; column++) {
    const own = width === 1 ? values : times.map((_ms, row) => values[row * width + column]);
    const chunk = encodeChunk({ times, values: own });
    writer.varint(chunk.length);
    writer.range(chunk, 0, chunk.length);
  }
  // A view would keep the writer's whole buffer.
  return writer.view().slice();
}

function unpackBlock(bytes: Uint8Array, width: number): Samples {
  const reader = new FieldReader(bytes);
  const count = reader.varint();
  if (width === 1) return decodeChunk(reader.sized());
  const columns = Array.from({ length: width }, () => decodeChunk(reader.sized()));
  const values: number[] = [];
  for (let row = 0; row < count; row++) for (const column of columns) values.push(column.values[row]);
  return { times: columns[0].times, values };
}

export function countRows({ plain, blocks }: PackedRows, width: number): number {
  return blocks.reduce((sum, block) => sum + new FieldReader(block).varint(), countPlain(plain, width));
}

export function* batchesOf({ plain, blocks }: PackedRows, width: number): Generator<Samples, void, void> {
  const count = countPlain(plain, width);
  for (let from = 0; from < count; from += BATCH_ROWS)
    yield unpackPlain(plain, width, from, Math.min(count, from + BATCH_ROWS));
  for (const block of blocks) yield unpackBlock(block, width);
}

function countPlain({ length }: Uint8Array, width: number): number {
  return length / DOUBLE_BYTES / (1 + width);
}
