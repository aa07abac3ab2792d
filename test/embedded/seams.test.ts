/** The option `seams` of `open`. */
import { describe, expect, it } from 'vitest';
import type { Lab, MachineContext } from '../../sim/lab/lab.ts';
import { play } from '../../sim/lab/play.ts';
import { open } from '../../src/embedded/database.ts';
import { EnvelopeLevel } from '../../src/embedded/level/index.ts';
import type { OpenOptions } from '../../src/embedded/open_options.ts';
import { realSeams } from '../../src/io/node/real_seams.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { filesOfPage, firstFailure, labIn } from '../sim/lab/page_lab.ts';
import { EngineRig, settled } from './rig.ts';

describe("a store on a lab's machine", () => {
  const labWith = (change?: (text: string) => string): Promise<Lab> =>
    labIn(filesOfPage('embedding.md', 'src/embedded/database.ts', change), 'store.lab.mjs');

  it('loses no synced write in crashes', async () => {
    expect(await firstFailure(await labWith(), 4)).toBeNull();
  });

  it('loses a buffered one', async () => {
    expect(await firstFailure(await labWith((text) => text.replace("'sync'", "'buffered'")), 4)).toMatch(
      /is lost/,
    );
  });

  /** Makes each call that yields, polls or copies. */
  async function useAll(seams: MachineContext): Promise<unknown[]> {
    const db = await open('./store/', { seams, tuning: { memtableBytes: 8192, compression: 'deflate' } });
    const films = db.bucket<{ year: number }>('films', { values: 'json' });
    await Promise.all(Array.from({ length: 200 }, (_none, year) => films.put(`${year}`, { year })));
    const index = db.searchIndex(films, 'years');
    await index.create({ fields: { year: 'numeric' } }, { onProgress() {} });
    const vectors = db.vectors('points', { dimensions: 2 });
    await vectors.add({ id: 'a', vector: [1, 0] });
    await vectors.indexed();
    await db.compact({ onProgress() {} });
    await db.checkpoint('checkpoint');
    await db.backup('backup');
    const level = new EnvelopeLevel('checkpoint', { seams, bucket: 'films' });
    const codeOf = (call: Promise<unknown>) => call.catch(({ code }) => code);
    return [
      (await index.search('@year:[0 9]')).total,
      await films.count(),
      (await level.keys().all()).length,
      await codeOf(open('store', { seams })),
      await codeOf(db.backup('store/inside')),
      await db.close(),
      await codeOf(open('store', { seams, errorIfExists: true })),
    ];
  }

  it('takes all time and files from the seams', async () => {
    const answers: unknown[] = [];
    const lab: Lab = {
      machines: 1,
      clients: 1,
      startMachine: (context) => context.serve(() => useAll(context).then((all) => void answers.push(all))),
      startClient: ({ ask, succeeded }) => ask('machine1', {}, 5000).then(succeeded),
      faults: {},
      check() {},
    };
    const [first, second] = [(await play(lab, '1')).result, (await play(lab, '1')).result];
    expect(first.failure).toBeNull();
    expect(second.hash).toBe(first.hash);
    expect(answers[0]).toEqual([10, 200, 200, 'LOCKED', 'INVALID', undefined, 'EXISTS']);
  });
});

describe('a store on a failing disk', () => {
  async function opened(rig: EngineRig, options: OpenOptions = {}) {
    const seams = { disk: rig.disk.attach(rig.process), clock: rig.clock };
    const db = await settled(rig, open('store', { seams, segmentBytes: 4096, ...options }));
    return { db, put: (key: string) => settled(rig, db.bucket().put(key, 'x'.repeat(3000))) };
  }

  it('fails the write whose sync fails and all later ones, and keeps the earlier ones', async () => {
    const rig = new EngineRig('failed sync');
    const { db, put } = await opened(rig, { segmentBytes: 65_536 });
    await put('a');
    rig.disk.failSync({ seen: 'at-crash' });
    await expect(put('b')).rejects.toMatchObject({ name: 'DiskError', errno: 'EIO' });
    await expect(put('c')).rejects.toMatchObject({ code: 'FAILED' });
    await expect(settled(rig, db.close())).rejects.toMatchObject({ errno: 'EIO' });
    await (await opened(rig)).put('d');
    rig.crash({ content: 'lose-all' });
    const bucket = (await opened(rig)).db.bucket();
    expect([...'acd'].map((key) => bucket.has(key))).toEqual([true, false, true]);
  });

  it('refuses writes with NO_SPACE when only its reserve is left', async () => {
    const rig = new EngineRig('full');
    rig.disk.fill(100_000);
    const { put } = await opened(rig, { whenFull: 'fail', diskReserveBytes: 50_000 });
    const fill = async (): Promise<void> => {
      for (let key = 0; key < 40; key++) await put(`${key}`);
    };
    await expect(fill()).rejects.toMatchObject({ code: 'NO_SPACE' });
    rig.disk.restoreSpace();
    await fill();
  });

  it('lets writes wait while another program has filled the disk', async () => {
    const rig = new EngineRig('filled');
    const { db } = await opened(rig);
    rig.disk.fill(0);
    const writes = Promise.all([...'abcd'].map((key) => db.bucket().put(key, 'x'.repeat(3000))));
    rig.pass(3_000_000);
    expect(db.outOfSpace).toMatchObject({ errno: 'ENOSPC' });
    rig.disk.restoreSpace();
    await settled(rig, writes);
  });
});

it('locks the directory against every opener when the seams are the real ones', async () => {
  const directory = scratchFolder();
  await using _db = await open(directory, { seams: realSeams(), background: 'steps' });
  await expect(open(directory)).rejects.toMatchObject({ code: 'LOCKED' });
});

it("refuses seams without a disk, such as a client's", async () => {
  const seams = { clock: realSeams().clock } as never;
  await expect(open('store', { seams })).rejects.toThrow(/^seams needs a disk and a clock/);
});
