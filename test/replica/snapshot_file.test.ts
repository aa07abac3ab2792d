import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { SimDisk } from '../../sim/env/disk.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { Scheduler } from '../../sim/env/scheduler.ts';
import { Trace } from '../../sim/env/trace.ts';
import { compareBytes } from '../../src/codec/bytes.ts';
import type { Disk } from '../../src/io/disk.ts';
import { type Cursor, RecordKind } from '../../src/lsm/record.ts';
import {
  decodeSnapshotMessage,
  lastKeyIn,
  packRecords,
  RecordUnpacker,
} from '../../src/replica/transfer/codec.ts';
import {
  readSnapshotIdentity,
  SnapshotFileCursor,
  SnapshotFileWriter,
} from '../../src/replica/transfer/snapshot_file.ts';

interface Row {
  readonly key: Uint8Array;
  readonly sequence: number;
  readonly kind: RecordKind;
  readonly value: Uint8Array;
}

class Rows implements Cursor {
  readonly #rows: readonly Row[];
  #at = 0;

  constructor(rows: readonly Row[]) {
    this.#rows = rows;
  }

  get isValid(): boolean {
    return this.#at < this.#rows.length;
  }

  get #row(): Row {
    const row = this.#rows[this.#at];
    if (row === undefined) throw new Error('behind the last row');
    return row;
  }

  get key(): Uint8Array {
    return this.#row.key;
  }

  get sequence(): number {
    return this.#row.sequence;
  }

  get kind(): RecordKind {
    return this.#row.kind;
  }

  get value(): Uint8Array {
    return this.#row.value;
  }

  next(): void {
    this.#at++;
  }

  seekToFirst(): void {
    this.#at = 0;
  }

  seek(key: Uint8Array): void {
    this.#at = this.#rows.findIndex((row) => compareBytes(row.key, key) >= 0);
    if (this.#at < 0) this.#at = this.#rows.length;
  }
}

const rows = fc
  .uniqueArray(
    fc.record({
      key: fc.uint8Array({ minLength: 1, maxLength: 20 }),
      sequence: fc.maxSafeNat(),
      kind: fc.constantFrom(RecordKind.Put, RecordKind.Put, RecordKind.Tombstone),
      value: fc.uint8Array({ maxLength: 60 }),
    }),
    { selector: ({ key }) => key.join(), maxLength: 40 },
  )
  .map((all) => all.sort((a, b) => compareBytes(a.key, b.key)));

function live(all: readonly Row[]): string[] {
  return all
    .filter(({ kind }) => kind === RecordKind.Put)
    .map(({ key, sequence, value }) => `${key.join()}@${sequence}=${value.join()}`);
}

function newDisk(): Disk {
  const scheduler = new Scheduler();
  const disk = new SimDisk({ scheduler, random: new SimRandom('snapshot'), trace: new Trace(), faults: {} });
  const attached = disk.attach(new SimProcess('node', scheduler));
  attached.makeDirectory('/data');
  return attached;
}

const PATH = '/data/snapshot';

function write(disk: Disk, chunks: readonly Uint8Array[], isComplete: boolean): void {
  const writer = new SnapshotFileWriter(disk, PATH, { index: 77, term: 5 });
  for (const chunk of chunks) writer.append(chunk);
  if (isComplete) writer.end();
  writer.file.close();
}

function chunksOf(all: readonly Row[], bytesMax: number): Uint8Array[] {
  const cursor = new Rows(all);
  const chunks: Uint8Array[] = [];
  while (cursor.isValid) chunks.push(packRecords(cursor, bytesMax));
  return chunks;
}

describe('a fetched snapshot', () => {
  it('holds the live records of all chunks, in order, whatever their size', async () => {
    await fc.assert(
      fc.property(rows, fc.integer({ min: 1, max: 500 }), (all, bytesMax) => {
        const disk = newDisk();
        write(disk, chunksOf(all, bytesMax), true);
        expect(readSnapshotIdentity(disk, PATH)).toEqual({ index: 77, term: 5 });
        const cursor = new SnapshotFileCursor(disk, PATH);
        const found: string[] = [];
        for (cursor.seekToFirst(); cursor.isValid; cursor.next()) {
          found.push(`${cursor.key.join()}@${cursor.sequence}=${cursor.value.join()}`);
        }
        cursor.close();
        expect(found).toEqual(live(all));
      }),
      { numRuns: 60 },
    );
  });

  it('is ignored if it is incomplete or any byte is damaged', () => {
    const row = { key: new Uint8Array(5), sequence: 3, kind: RecordKind.Put, value: new Uint8Array(30) };
    const chunks = chunksOf([row], 100);
    const disk = newDisk();
    expect(readSnapshotIdentity(disk, PATH)).toBeNull();
    write(disk, chunks, false);
    expect(readSnapshotIdentity(disk, PATH)).toBeNull();
    write(disk, chunks, true);
    const file = disk.open(PATH);
    const whole = file.view(0, file.size).slice();
    file.close();
    for (let at = 0; at < whole.length; at++) {
      for (const bytes of [whole.subarray(0, at), flipped(whole, at)]) {
        disk.remove(PATH);
        const copy = disk.create(PATH);
        copy.append(bytes);
        copy.close();
        expect(readSnapshotIdentity(disk, PATH)).toBeNull();
      }
    }
  });
});

describe('a fetched snapshot with lost writes', () => {
  const all: Row[] = [1, 2, 3, 4].map((n) => ({
    key: new Uint8Array([n]),
    sequence: n,
    kind: RecordKind.Put,
    value: new Uint8Array(20 * n).fill(n),
  }));
  const disk = newDisk();
  const borders = [0];
  const writer = new SnapshotFileWriter(disk, PATH, { index: 77, term: 5 });
  for (const chunk of [...chunksOf(all, 1), null]) {
    borders.push(writer.file.position);
    if (chunk === null) writer.end();
    else writer.append(chunk);
  }
  borders.push(writer.file.position);
  writer.file.close();
  const file = disk.open(PATH);
  const whole = file.view(0, file.size).slice();
  file.close();

  function isRefused(bytes: Uint8Array): boolean {
    const other = newDisk();
    const copy = other.create(PATH);
    copy.append(bytes);
    copy.close();
    const cursor = new SnapshotFileCursor(other, PATH);
    try {
      for (cursor.seekToFirst(); cursor.isValid; cursor.next()) {}
      return false;
    } catch {
      return readSnapshotIdentity(other, PATH) === null;
    } finally {
      cursor.close();
    }
  }

  it('is rejected whichever writes were lost, and whether zeros or later data replaced them', () => {
    expect(isRefused(whole)).toBe(false);
    for (const [at, from] of borders.entries()) {
      for (const to of borders.slice(at + 1)) {
        const holed = whole.slice().fill(0, from, to);
        const shortened = new Uint8Array([...whole.subarray(0, from), ...whole.subarray(to)]);
        expect([from, to, isRefused(holed), isRefused(shortened)]).toEqual([from, to, true, true]);
      }
    }
  });
});

function keysOf(packed: Uint8Array): Uint8Array[] {
  const unpacker = new RecordUnpacker(packed);
  const keys: Uint8Array[] = [];
  while (unpacker.next()) keys.push(unpacker.key.slice());
  return keys;
}

function lastOfAll(packed: Uint8Array): Uint8Array | null {
  return keysOf(packed).at(-1) ?? null;
}

describe('chunks', () => {
  it('are rejected when truncated', () => {
    const all: Row[] = [1, 2, 3].map((n) => ({
      key: new Uint8Array([n]),
      sequence: n,
      kind: RecordKind.Put,
      value: new Uint8Array(4).fill(n),
    }));
    const [packed = new Uint8Array(0)] = chunksOf(all, 1000);
    const borders = new Set([0, packed.length / 3, (2 * packed.length) / 3, packed.length]);
    for (let length = 0; length <= packed.length; length++) {
      const unpacker = new RecordUnpacker(packed.subarray(0, length));
      const read = (): void => {
        while (unpacker.next()) {}
      };
      const last = (): Uint8Array | null => lastKeyIn(packed.subarray(0, length));
      if (borders.has(length)) {
        read();
        expect(last()).toEqual(length === 0 ? null : unpacker.key);
      } else {
        expect(read).toThrow(/cut short/);
        expect(last).toThrow(/cut short/);
      }
    }
  });

  it('hold records of any size, and lastKeyIn agrees with a full decode', async () => {
    const large = fc.record({
      key: fc.uint8Array({ minLength: 1, maxLength: 2000 }),
      sequence: fc.maxSafeNat(),
      kind: fc.constant(RecordKind.Put),
      value: fc.integer({ min: 0, max: 9000 }).map((size) => new Uint8Array(size).fill(7)),
    });
    const damage = fc.array(fc.record({ at: fc.nat(), byte: fc.nat(255) }), { maxLength: 2 });
    await fc.assert(
      fc.property(
        fc.array(large, { maxLength: 6 }),
        fc.integer({ min: 1, max: 3000 }),
        damage,
        (all, bytesMax, changes) => {
          for (const packed of chunksOf(all, bytesMax)) {
            const changed = packed.slice();
            for (const { at, byte } of changes) changed[at % changed.length] = byte;
            const attempt = (read: () => Uint8Array | null): unknown => {
              try {
                return read();
              } catch (error) {
                return String(error);
              }
            };
            expect(attempt(() => lastKeyIn(changed))).toEqual(attempt(() => lastOfAll(changed)));
          }
          const keys = chunksOf(all, bytesMax).flatMap((packed) => keysOf(packed));
          expect(keys).toEqual(all.map(({ key }) => key));
        },
      ),
      { numRuns: 100 },
    );
  });

  it('are rejected with a format error when malformed', () => {
    for (const fields of [
      [],
      [9, 1, 1, 1],
      [2, 1, 1, 1, 1, true],
      [18, 8, [8], []],
      [18, 8, [8], [-1]],
      [18, 8, Array(65).fill(8), Array(65).fill(1)],
      [19, 8, 1],
    ]) {
      expect(() => decodeSnapshotMessage(fields)).toThrow(/a snapshot message is malformed/);
    }
  });

  it('are ignored when their type belongs to a later version', () => {
    expect(decodeSnapshotMessage([22, 'anything'])).toBeNull();
  });
});

function flipped(bytes: Uint8Array, at: number): Uint8Array {
  const copy = bytes.slice();
  copy[at] = (copy[at] ?? 0) ^ 0x10;
  return copy;
}

it('a snapshot file is closed if the disk is too full for its first frame', () => {
  const scheduler = new Scheduler();
  const drive = new SimDisk({ scheduler, random: new SimRandom('full'), trace: new Trace(), faults: {} });
  const disk = drive.attach(new SimProcess('node', scheduler));
  disk.makeDirectory('/data');
  const file = disk.create(PATH);
  const close = vi.spyOn(file, 'close');
  vi.spyOn(disk, 'create').mockReturnValue(file);
  drive.fill(0);
  expect(() => new SnapshotFileWriter(disk, '/data/other', { index: 1, term: 1 })).toThrow();
  expect(close).toHaveBeenCalledOnce();
});
