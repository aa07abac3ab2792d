/** `envelopedb backup` and `restore` as processes. */
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { runRestore } from '../../src/cli/backup.ts';
import { restore } from '../../src/cli/live_backup.ts';
import { runRepair } from '../../src/cli/repair.ts';
import { open } from '../../src/index.ts';
import { runCli, startCli } from './run_cli.ts';

/** Each test starts several processes, which takes seconds on a busy machine. */
vi.setConfig({ testTimeout: 120_000 });

let root = '';

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'envelopedb-backup-'));
  const db = await open(`${root}/db`, { background: 'steps' });
  await db.bucket().put('key', 'in a table');
  await db.flush();
  await db.bucket().put('other', 'in the log');
  await db.close();
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

describe('envelopedb backup and restore', () => {
  it('end well if nobody reads their output', async () => {
    for (const words of [
      ['backup', `${root}/db`, `${root}/unread`],
      ['restore', `${root}/unread`, `${root}/unread-db`],
    ]) {
      const child = startCli(words);
      child.stdout.destroy();
      expect(await once(child, 'exit')).toEqual([0, null]);
    }
  });

  it('copy a store and leave no other files', async () => {
    const made = await runCli(['backup', `${root}/db/`, `${root}/copy`]);
    expect([made.code, made.stderr]).toEqual([0, '']);
    expect(made.stdout).toMatch(
      /\/copy: complete, every checksum holds \(5 files, 16MiB, 2 tables, \d+ records of the log\)\n$/,
    );
    expect(readdirSync(`${root}/copy`).sort()).toEqual(['BACKUP', 'log', 'tables']);
    const restored = await runCli(['restore', `${root}/copy`, `${root}/new/db`]);
    expect([restored.code, restored.stderr]).toEqual([0, '']);
    expect(readdirSync(`${root}/new`)).toEqual(['db']);
    expect(readdirSync(`${root}/new/db`).sort()).toEqual(['log', 'tables']);
    const db = await open(`${root}/new/db`);
    expect([...db.bucket().values()]).toEqual(['in a table', 'in the log']);
    await db.close();
  });

  it('give a restored or repaired store revisions that no earlier copy has used', async () => {
    const revisionIn = async (name: string): Promise<number> => {
      const db = await open(`${root}/${name}`);
      await db.bucket().put('key', name);
      const revision = db.bucket().entry('key')?.revision ?? 0;
      await db.close();
      return revision;
    };
    await runRestore(`${root}/db`, `${root}/first`);
    await runRestore(`${root}/db`, `${root}/second`);
    await runRepair({ directory: `${root}/db`, to: `${root}/third`, as: '', log: 'around' });
    const [first, second, third] = await Promise.all(['first', 'second', 'third'].map(revisionIn));
    expect(first).toBeGreaterThan(2 ** 32);
    expect(second).toBeGreaterThan(first);
    expect(third).toBeGreaterThan(second);
  });

  it.each(['word', '1234567890', '9999999999'])(
    'refuse the attempt %s, which is not a recent time',
    (attempt) =>
      expect(
        restore(`${root}/db`, `${root}/none`, { peers: '127.0.0.1:1,127.0.0.1:2', node: 2, as: '', attempt }),
      ).rejects.toThrow('is no Unix time'),
  );

  it('refuse an open store, a non-empty target, and a directory that is not a store', async () => {
    const db = await open(`${root}/db`);
    const locked = await runCli(['backup', `${root}/db`, `${root}/none`]);
    await db.close();
    expect(locked.code).toBe(1);
    expect(locked.stderr).toContain(`envelopedb: ${root}/db is in use by process ${process.pid} (see`);
    mkdirSync(`${root}/full`);
    writeFileSync(`${root}/full/file`, 'x');
    const full = await runCli(['restore', `${root}/db`, `${root}/full`]);
    expect([full.code, full.stderr]).toEqual([
      1,
      `envelopedb: ${root}/full is not empty: file is in it; name a new directory\n`,
    ]);
    const nothing = await runCli(['backup', `${root}/full`, `${root}/none`]);
    expect([nothing.code, nothing.stderr]).toEqual([1, `envelopedb: ${root}/full holds no store\n`]);
    expect(readdirSync(root)).not.toContain('none');
    const within = await runCli(['backup', `${root}/db`, `${root}/db/tables/copy`]);
    expect([within.code, within.stderr]).toEqual([
      1,
      `envelopedb: ${root}/db/tables/copy lies in ${root}/db, which is copied: name a directory outside of it\n`,
    ]);
    expect(readdirSync(`${root}/db/tables`)).not.toContain('copy.partial');
  });

  it('report the offset of damage, and the files that were not copied', async () => {
    const [table = ''] = readdirSync(`${root}/db/tables`).filter((name) => name.startsWith('table-'));
    const path = `${root}/db/tables/${table}`;
    const whole = readFileSync(path);
    writeFileSync(
      path,
      whole.map((byte, at) => (at === 5 ? byte ^ 1 : byte)),
    );
    const damaged = await runCli(['backup', `${root}/db`, `${root}/none`]);
    expect([damaged.code, damaged.stderr]).toEqual([
      1,
      `envelopedb: corruption in ${path} at offset 0: the checksum of a data block does not match\n`,
    ]);
    writeFileSync(path, whole);
    writeFileSync(`${root}/db/notes.txt`, 'x');
    const made = await runCli(['backup', `${root}/db`, `${root}/with-notes`]);
    expect([made.code, made.stdout.split('\n')[0]]).toEqual([
      0,
      'notes.txt: does not belong to a store, and was not copied',
    ]);
    const restored = await runCli(['restore', `${root}/db`, `${root}/from-a-copy`]);
    expect(restored.stdout).toMatch(/no list of files came with it/);
  });
});
