/** `envelopedb inspect` as a process: exit codes, and a reader that quits early. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { open } from '../../src/index.ts';
import { type Finished, runCli, startCli } from './run_cli.ts';

/** Each test starts several processes, which takes seconds on a busy machine. */
vi.setConfig({ testTimeout: 120_000 });

let root = '';
let table = '';

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'envelopedb-inspect-'));
  const db = await open(`${root}/db`, { background: 'steps' });
  const users = db.bucket('users');
  const writes = Array.from({ length: 20_000 }, (_none, at) => {
    return users.put(`user-${at}`, `value ${at}`, { durability: 'buffered' });
  });
  await Promise.all(writes);
  await db.flush();
  await db.close();
  const name = readdirSync(`${root}/db/tables`).find((one) => one.startsWith('table-'));
  table = `${root}/db/tables/${name}`;
});

afterAll(() => rmSync(root, { recursive: true, force: true }));

describe('envelopedb inspect', () => {
  it('prints a file, and exits with 0 if it is intact and 1 if it is damaged', async () => {
    const whole = await runCli(['inspect', table, '--limit', '2']);
    expect([whole.code, whole.stderr]).toEqual([0, '']);
    expect(whole.stdout).toMatch(/put sequence=1 key=users\/user-0 /);
    expect(whole.stdout).toMatch(/more follow \(--limit 2\)\n$/);
    const bytes = readFileSync(table);
    bytes[10] ^= 1;
    writeFileSync(`${root}/damaged`, bytes);
    const damaged = await runCli(['inspect', `${root}/damaged`, '--limit', '100']);
    expect(damaged.code).toBe(1);
    expect(damaged.stdout).toMatch(/^ {9}0 {2}DAMAGED the checksum of a data block does not match$/m);
  });

  it("does not mistake a table for an archive when it has tar's magic at that offset", async () => {
    const db = await open(`${root}/words`, { background: 'steps' });
    await db.bucket('b').put('k', 'x'.repeat(400));
    await db.flush();
    await db.close();
    const name = readdirSync(`${root}/words/tables`).find((one) => one.startsWith('table-'));
    const bytes = readFileSync(`${root}/words/tables/${name}`);
    bytes.write('ustar', 257);
    writeFileSync(`${root}/${name}`, bytes);
    const { stdout, stderr } = await runCli(['inspect', `${root}/${name}`]);
    expect([stdout, stderr]).toEqual([expect.stringContaining('kind=table'), '']);
  });

  it('explains what is wrong with a bad argument', async () => {
    const missing = await runCli(['inspect', `${root}/none`]);
    expect([missing.code, missing.stdout, missing.stderr]).toEqual([
      1,
      '',
      `envelopedb: there is no file ${root}/none\n`,
    ]);
    const directory = await runCli(['inspect', `${root}/db`]);
    expect([directory.code, directory.stderr]).toEqual([
      1,
      `envelopedb: ${root}/db is a directory: name a file in it, or see envelopedb verify\n`,
    ]);
  });

  it('ends quietly when nobody reads the output', async () => {
    const child = startCli(['inspect', table, '--values']);
    let stderr = '';
    child.stderr.on('data', (bytes: Buffer) => {
      stderr += bytes.toString();
    });
    // Like `head`: read a little and quit.
    child.stdout.once('data', () => child.stdout.destroy());
    const code = await new Promise<Finished['code']>((resolve) => child.on('close', resolve));
    expect([code, stderr]).toEqual([0, '']);
  });
});
