import { describe, expect, it } from 'vitest';
import { BatchBuffer } from '../../src/log/batch_buffer.ts';

const CACHE_BYTES = 4096;
const RECORD_BYTES = 64;
const RECORDS = 1000;

/** Writes records with contents derived from their numbers, and keeps views of some. */
function run(isKept: (record: number) => boolean): { kept: [number, Uint8Array][]; buffers: number } {
  const buffer = new BatchBuffer(CACHE_BYTES);
  const kept: [number, Uint8Array][] = [];
  const buffers = new Set<unknown>();
  for (let record = 0; record < RECORDS; record++) {
    buffer.begin(1, record * RECORD_BYTES);
    const at = buffer.reserve(RECORD_BYTES);
    const { target } = buffer;
    expect(target.subarray(at, at + RECORD_BYTES).every((byte) => byte === 0)).toBe(true);
    target.fill(filling(record), at, at + RECORD_BYTES);
    buffers.add(target.buffer);
    expect(buffer.takeBatch()).toHaveLength(RECORD_BYTES);
    buffer.release();
    if (isKept(record)) {
      const block = buffer.find(1, record * RECORD_BYTES, RECORD_BYTES);
      if (block === null) throw new Error(`record ${record} is not held`);
      const start = record * RECORD_BYTES - block.start;
      kept.push([record, block.bytes.subarray(start, start + RECORD_BYTES)]);
    }
  }
  return { kept, buffers: buffers.size };
}

function filling(record: number): number {
  return 1 + (record % 251);
}

describe('the batch buffer', () => {
  it('reuses blocks that were never viewed', () => {
    // The cached blocks, the current block and one spare.
    expect(run(() => false).buffers).toBeLessThanOrEqual(CACHE_BYTES / 1024 + 2);
  });

  it('tells whether a log position is recent enough to still be in the buffer (mayHold)', () => {
    const buffer = new BatchBuffer(CACHE_BYTES);
    expect(buffer.mayHold(1, 0)).toBe(false);
    for (let record = 0; record < RECORDS; record++) {
      buffer.begin(2, record * RECORD_BYTES);
      buffer.reserve(RECORD_BYTES);
      buffer.takeBatch();
      buffer.release();
      for (let other = 0; other <= record; other += 7) {
        const offset = other * RECORD_BYTES;
        expect([other, buffer.find(2, offset, RECORD_BYTES) !== null]).toEqual([
          other,
          buffer.mayHold(2, offset),
        ]);
      }
    }
    expect(buffer.mayHold(2, 0)).toBe(false);
    expect(buffer.mayHold(1, RECORDS * RECORD_BYTES)).toBe(false);
    expect(buffer.mayHold(2, (RECORDS - 1) * RECORD_BYTES)).toBe(true);
    expect(buffer.mayHold(3, 0)).toBe(true);
  });

  it('keeps a batch that was taken for writing, and all later records, until the batch is released', () => {
    const buffer = new BatchBuffer(0);
    const taken: Uint8Array[] = [];
    for (let record = 0; record < RECORDS; record++) {
      buffer.begin(1, record * RECORD_BYTES);
      const at = buffer.reserve(RECORD_BYTES);
      buffer.target.fill(filling(record), at, at + RECORD_BYTES);
      taken.push(buffer.takeBatch());
    }
    expect(taken.every((bytes, record) => bytes.every((byte) => byte === filling(record)))).toBe(true);
    expect(buffer.mayHold(1, 0)).toBe(true);
  });

  it('never changes bytes that a reader has a view of', () => {
    const { kept, buffers } = run((record) => record % 100 === 7);
    expect(buffers).toBeGreaterThan(CACHE_BYTES / 1024 + 2);
    for (const [record, view] of kept) expect(view.every((byte) => byte === filling(record))).toBe(true);
  });
});
