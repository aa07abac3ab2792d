/** The embedded store runs unchanged in a process. */
import { describe, expect, it } from 'vitest';
import type { Lab } from '../../../sim/lab/lab.ts';
import { filesOfPage, firstFailure, labIn } from './page_lab.ts';
import { playedWithDisk } from './played_with_disk.ts';
import { played, program } from './programs.ts';

const STORE = 'src/embedded/database.ts';
const IMPORT = `import { open } from '${new URL(`../../../${STORE}`, import.meta.url)}';`;

describe('a store in a process', () => {
  const labWith = (change?: (text: string) => string): Promise<Lab> =>
    labIn(filesOfPage('processes.md', STORE, change), 'visits.lab.mjs');

  it('loses no synced write when the power fails', async () => {
    expect(await firstFailure(await labWith(), 2)).toBeNull();
  });

  it('loses a buffered one', async () => {
    expect(await firstFailure(await labWith((text) => text.replace("'sync'", "'buffered'")), 4)).toMatch(
      /visits are left/,
    );
  });

  it('refuses a second opener, compacts on its thread, and lets the process end', async () => {
    const app = program(`${IMPORT}
      const db = await open('./store', { segmentBytes: 4096 });
      await open('./store').catch(({ code }) => console.log(code));
      for (const key of 'ab') await db.bucket().put(key, key).then(() => db.flush());
      await db.compact();
      console.log(db.stats().tables, await db.bucket().count());`);
    const { stdout, events, failure } = await played({ processes: { app } });
    expect([failure, stdout, events]).toEqual([null, ['LOCKED', '1 2'], ['app1 exits with code 0']]);
  });

  it('does not blame its optional addon for an error at the start', async () => {
    const app = program(`${IMPORT} void open('./store'); await open('./store');`);
    const { failure } = await played({ processes: { app } });
    expect(failure?.message).toMatch(/is in use by.*\nIf the process may fail/s);
  });

  it('waits while the disk is full, and fails with a sync', async () => {
    const app = program(`${IMPORT}
      const db = await open('./store', { segmentBytes: 4096 });
      const put = (bytes) => db.bucket().put('a', 'x'.repeat(bytes)).then(() => 'stored', ({ code, errno }) => errno ?? code);
      const ask = (fault) => new Promise((resolve) => console.log(fault) ?? setTimeout(resolve, 50));
      await ask('fill');
      setTimeout(() => console.log(db.outOfSpace.errno) ?? ask('heal'), 500);
      console.log(await put(20_000));
      await db.flush();
      await ask('idle');
      await ask('failSync');
      console.log(await put(1), await put(1));`);
    const { stdout } = await playedWithDisk(app, 0);
    expect(stdout).toEqual(['fill', 'ENOSPC', 'heal', 'stored', 'idle', 'failSync', 'EIO FAILED']);
  });
});
