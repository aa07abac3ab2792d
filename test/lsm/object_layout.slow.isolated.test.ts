import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import type { AppendFile } from '../../src/io/disk.ts';
import { BlockReader } from '../../src/lsm/block_reader.ts';
import { BlockWriter } from '../../src/lsm/block_writer.ts';
import { Memtable } from '../../src/lsm/memtable.ts';
import { ALL_VISIBLE, RecordKind } from '../../src/lsm/record.ts';
import { StoreIterator } from '../../src/lsm/store_iterator.ts';
import { DEFAULTS } from '../../src/lsm/store_options.ts';
import { iteratorSources } from '../../src/lsm/store_reads.ts';
import { TableWriter } from '../../src/lsm/table_writer.ts';
import { Version } from '../../src/lsm/version.ts';

setFlagsFromString('--expose-gc');
setFlagsFromString('--allow-natives-syntax');
const collect = runInNewContext('gc') as () => void;
const isDictionary = runInNewContext('(object) => !%HasFastProperties(object)') as (
  object: object,
) => boolean;

function block(): Uint8Array {
  const writer = new BlockWriter(1);
  writer.add(new Uint8Array(1), 1, RecordKind.Put, new Uint8Array(1));
  return writer.finish(0);
}

it.each<[string, () => object]>([
  [
    'StoreIterator',
    () => new StoreIterator(iteratorSources([], new Version([]), {}, ALL_VISIBLE), {}, () => {}),
  ],
  ['BlockReader', () => new BlockReader(block(), { path: '', offset: 0, seed: 0, form: 'plain' })],
  ['Memtable', () => new Memtable(0)],
  ['TableWriter', () => new TableWriter({} as AppendFile, 1, { ...DEFAULTS, compression: null })],
])('a %s is no dictionary, even if the first six were collected', (_name, make) => {
  Array.from({ length: 6 }, make);
  collect();
  collect();
  expect(isDictionary(make())).toBe(false);
});
