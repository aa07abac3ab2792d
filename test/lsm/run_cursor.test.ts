import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { RecordChecks } from '../../src/lsm/block_reader.ts';
import { RecordKind } from '../../src/lsm/record.ts';
import { RunCursor } from '../../src/lsm/run_cursor.ts';
import { openTable } from '../../src/lsm/table_reader.ts';
import { TableWriter } from '../../src/lsm/table_writer.ts';
import { Rig } from './rig.ts';

const VERSIONS = 3;
const KEYS = ['a', 'b', 'c', 'd'];
/** In the first each record is a block of its own. In the second, restart points fall between the versions of a key. */
const LAYOUTS = [
  { blockBytes: 1, restartInterval: 1 },
  { blockBytes: 4096, restartInterval: 4 },
];

/** Over several versions of each key, from new to old. */
function makeCursor(layout: (typeof LAYOUTS)[number], checks: RecordChecks): RunCursor {
  const rig = new Rig('cursor', { poisonViews: true });
  const disk = rig.disk.attach(rig.process);
  disk.makeDirectory('/t');
  const file = disk.create('/t/table-1');
  const writer = new TableWriter(file, 1, { ...layout, filterBitsPerKey: 10, compression: null });
  for (const key of KEYS) {
    for (let version = VERSIONS; version > 0; version--) {
      writer.add(utf8(`key ${key}`), version, RecordKind.Put, utf8(`${key}${version}`));
    }
  }
  for (const _step of writer.finish()) {
    // Run all steps.
  }
  file.sync(() => {});
  rig.settle();
  const reader = openTable(disk, '/t/table-1', 1);
  return new RunCursor([{ reader, end: reader.end }], checks);
}

describe.each(LAYOUTS)('a cursor over a run with blocks of $blockBytes bytes', (layout) => {
  it("steps backwards to each key's newest version", () => {
    for (const checks of ['each', 'none'] as const) {
      const cursor = makeCursor(layout, checks);
      const met: string[] = [];
      for (cursor.seekToLast(); cursor.isValid; cursor.previous()) met.push(fromUtf8(cursor.value));
      expect(met).toEqual(['d3', 'c3', 'b3', 'a3']);
    }
  });

  it('reverses correctly from an older version that it reached going forwards', () => {
    const cursor = makeCursor(layout, 'none');
    cursor.seek(utf8('key d'));
    cursor.next();
    expect(fromUtf8(cursor.value)).toBe('d2');
    cursor.previous();
    expect(fromUtf8(cursor.value)).toBe('c3');
    cursor.next();
    cursor.seekBelow(utf8('key c'));
    expect(fromUtf8(cursor.value)).toBe('b3');
  });

  it('goes forwards through all versions', () => {
    const cursor = makeCursor(layout, 'none');
    const met: string[] = [];
    for (cursor.seekToFirst(); cursor.isValid; cursor.next()) met.push(fromUtf8(cursor.value));
    expect(met).toEqual(KEYS.flatMap((key) => [3, 2, 1].map((version) => `${key}${version}`)));
  });
});
