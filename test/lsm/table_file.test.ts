import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { NodeDisk } from '../../src/io/node/disk.ts';
import { TableFile } from '../../src/lsm/table_file.ts';
import { scratchFolder } from '../scratch_folder.ts';

it('a shared table file stays open until its last user closes it', () => {
  const directory = scratchFolder();
  const path = join(directory, 'table-1');
  writeFileSync(path, Uint8Array.of(1, 2, 3));
  const parent = TableFile.open(new NodeDisk({ reads: 'auto' }), path, 'error');
  const child = parent.linkedAs('child/table-1');
  parent.close();
  parent.close();
  expect([child.path, ...child.view(0, 3)]).toEqual(['child/table-1', 1, 2, 3]);
  child.close();
  expect(() => child.view(0, 3)).toThrow('closed');
});
