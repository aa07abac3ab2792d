/** The tools write into any directory that a server can run in, and read what `backup` writes. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { open, verifyStore } from '../../src/index.ts';
import { runCli } from '../cli/run_cli.ts';
import { PROGRAM } from '../loader.ts';
import { ProcessCluster } from './cluster.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const UNSHARE = ['--user', '--map-root-user', '--mount', 'sh', '-ec'];
/** A user without privileges, who owns the test's files. */
const UNPRIVILEGED = 'unshare --user --map-user=1000 --map-group=1000';
const mayMount =
  spawnSync('unshare', [...UNSHARE, `mount -t tmpfs none /mnt; ${UNPRIVILEGED} true`]).status === 0;
const left = mayMount ? '' : ' (left out: this system does not let unshare(1) mount a file system)';

let server: ProcessCluster;
let root = '';
let from = '';

beforeAll(async () => {
  server = await ProcessCluster.prepare([], 1);
  root = server.directory;
  from = `127.0.0.1:${server.ports[0]}`;
  server.start(server.ports[0]);
  await server.allAnswer();
  const client = await server.connect(server.ports[0]);
  await client.set('key', 'value');
  await succeeds('backup', '--node', from, `${root}/backup`);
  await succeeds('backup', '--node', from, `${root}/backup.tar`);
  client.close();
});

afterAll(() => server.stop());

async function succeeds(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await runCli(args);
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

async function valueIn(directory: string): Promise<unknown> {
  const db = await open(directory, { background: 'steps' });
  const value = db.bucket('default').get('key');
  await db.close();
  return value;
}

function made(name: string): string {
  mkdirSync(`${root}/${name}`, { recursive: true });
  return `${root}/${name}`;
}

describe('an existing target directory', () => {
  it.skipIf(!mayMount).each([
    ['restore', 'restore backup'],
    ['restore of an archive', 'restore backup.tar --as server'],
    ['backup', 'backup backup'],
    ['backup --node', 'backup --node $FROM'],
    ['repair', 'repair backup --to'],
  ])(
    `works for %s when it is a mount point with an unreadable lost+found and a read-only parent${left}`,
    (name, words) => {
      const parent = made(`under_${name.replaceAll(' ', '_')}`);
      const script = `mount -t tmpfs none ${parent}; mkdir ${parent}/data; mount -t tmpfs none ${parent}/data
      mkdir -m 0 ${parent}/data/lost+found; mount -o remount,ro,bind ${parent}
      ${UNPRIVILEGED} "$@" ${words} ${parent}/data >&2
      ${UNPRIVILEGED} "$@" verify ${parent}/data >&2
      ls -A ${parent}/data`;
      const { status, stdout, stderr } = spawnSync(
        'unshare',
        [...UNSHARE, script, 'sh', process.execPath, ...PROGRAM],
        {
          cwd: root,
          env: { ...process.env, FROM: from },
          encoding: 'utf8',
        },
      );
      expect(status, stderr).toBe(0);
      expect(stdout).toMatch(/^(BACKUP\n)?log\nlost\+found\ntables\n(vote-a\nvote-b\n)?$/);
    },
  );

  it('keeps its inode and mode when reached through a symbolic link', async () => {
    const real = made('real');
    chmodSync(real, 0o750);
    const { ino } = statSync(real);
    symlinkSync(real, `${root}/link`);
    await succeeds('restore', `${root}/backup.tar`, `${root}/link`);
    expect(lstatSync(`${root}/link`).isSymbolicLink()).toBe(true);
    expect([statSync(real).ino, statSync(real).mode & 0o777]).toEqual([ino, 0o750]);
    expect(await valueIn(real)).toBe('value');
  });

  it('is reported as missing when the link to it dangles', async () => {
    symlinkSync(`${root}/nowhere`, `${root}/dangling`);
    const { stderr } = await runCli(['restore', `${root}/backup`, `${root}/dangling`]);
    expect(stderr).toContain(`is a link to ${root}/nowhere, which does not exist`);
  });

  it('accepts a checkpoint next to lost+found', async () => {
    const db = await open(made('source'), { background: 'steps' });
    await db.bucket('default').put('key', 'value');
    made('checkpoint/lost+found');
    await db.checkpoint(`${root}/checkpoint`);
    await db.close();
    expect(await valueIn(`${root}/checkpoint`)).toBe('value');
  });

  it('still has its log on a separate disk after restore and --clear', async () => {
    const data = made('split');
    made('other_disk/lost+found');
    symlinkSync(`${root}/other_disk`, `${data}/log`);
    await succeeds('restore', `${root}/backup`, data, '--as', 'server');
    const child = spawn(process.execPath, [...PROGRAM, 'server', '--port', '0', '--data', data, '--clear']);
    for await (const bytes of child.stderr) if (String(bytes).includes('node-started')) child.kill('SIGKILL');
    expect(lstatSync(`${data}/log`).isSymbolicLink()).toBe(true);
    expect(readdirSync(`${root}/other_disk`)).toEqual(expect.arrayContaining(['000001.log', 'lost+found']));
    expect(await verifyStore(data)).toMatchObject({ damage: [], tables: 0 });
  });

  it('is empty again after a restore that fails', async () => {
    const bytes = readFileSync(`${root}/backup.tar`);
    bytes[bytes.indexOf('value')] ^= 1;
    writeFileSync(`${root}/rotten.tar`, bytes);
    const { stderr } = await runCli(['restore', `${root}/rotten.tar`, made('failed')]);
    expect(stderr).toContain(`corruption in ${root}/rotten.tar/tables/table-`);
    expect(readdirSync(`${root}/failed`)).toEqual([]);
    const verified = await runCli(['verify', `${root}/rotten.tar`]);
    expect([verified.code, verified.stdout]).toEqual([
      1,
      expect.stringContaining('rotten.tar/tables/table-'),
    ]);
  });
});

describe('a restore that is killed', () => {
  async function interrupted(name: string): Promise<string> {
    const data = made(name);
    const kill = `import fs from 'node:fs'; import module from 'node:module';
      const { openSync } = fs;
      fs.openSync = (path, ...rest) => {
        if (String(path).startsWith('${data}/tables/table-')) process.kill(process.pid, 'SIGKILL');
        return openSync(path, ...rest);
      };
      module.syncBuiltinESMExports();`;
    const args = ['--import', `data:text/javascript,${encodeURIComponent(kill)}`, ...PROGRAM];
    const child = spawn(process.execPath, [...args, 'restore', `${root}/backup.tar`, data]);
    expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
    return data;
  }

  it('leaves nothing that a server or a tool accepts, and can be run again', async () => {
    const data = await interrupted('killed');
    for (const args of [['server', '--port', '0', '--data'], ['verify'], ['repair']]) {
      const { code, stderr } = await runCli([...args, data]);
      expect([code, stderr]).toEqual([1, expect.stringContaining('holds part of a copy')]);
    }
    await succeeds('restore', `${root}/backup.tar`, data);
    expect(readdirSync(data).sort()).toEqual(['log', 'tables']);
    expect(await valueIn(data)).toBe('value');
  });

  it('leaves nothing that opens as an embedded store', async () => {
    await expect(open(await interrupted('killed_store'))).rejects.toMatchObject({ code: 'INCOMPLETE' });
  });
});

describe('an archive', () => {
  it('is read by verify, whatever its name, and from a pipe', async () => {
    expect(await succeeds('verify', `${root}/backup.tar`)).toContain(
      `${root}/backup.tar: every checksum holds`,
    );
    const input = readFileSync(`${root}/backup.tar`);
    writeFileSync(`${root}/backup.bak`, input);
    await succeeds('verify', `${root}/backup.bak`);
    const env = { ...process.env, TMPDIR: made('tmp') };
    const piped = spawnSync(process.execPath, [...PROGRAM, 'verify', '-'], { input, env });
    expect(String(piped.stdout)).toContain('standard input: every checksum holds');
    expect(readdirSync(`${root}/tmp`).filter((name) => name.includes('envelopedb'))).toEqual([]);
  });

  it('is read by inspect, which lists it and shows each file', async () => {
    const list = await succeeds('inspect', `${root}/backup.tar`);
    expect(await succeeds('inspect', `${root}/backup/BACKUP`)).toContain('name=tables/CURRENT');
    const [table] = /tables\/table-\d+/.exec(list) ?? [];
    expect(await succeeds('inspect', `${root}/backup.tar/${table}`)).toContain('default/key');
    expect((await runCli(['inspect', `${root}/backup.tar/none`])).stderr).toContain(
      `no file ${root}/backup.tar/none`,
    );
    expect(await succeeds('inspect', `${root}/node-${server.ports[0]}/founder.json`)).toMatch(/identity=\d+/);
  });

  it('is read by repair, which reports data loss if it is truncated', async () => {
    expect(await succeeds('repair', `${root}/backup.tar`)).toContain('nothing is lost');
    expect(await valueIn(`${root}/backup.tar.repaired`)).toBe('value');
    const bytes = readFileSync(`${root}/backup.tar`);
    writeFileSync(`${root}/short.tar`, bytes.subarray(0, bytes.indexOf('value')));
    const { code, stdout } = await runCli(['repair', `${root}/short.tar`]);
    expect([code, stdout]).toEqual([1, expect.stringContaining('the rest of the archive is lost')]);
    expect((await runCli(['verify', `${root}/short.tar`])).code).toBe(1);
  });

  it('can be the base of the next backup', async () => {
    const told = await succeeds('backup', '--node', from, made('next'), '--base', `${root}/backup.tar`);
    expect(told).toContain('; 0B fetched');
    expect(readdirSync(`${root}/next`).sort()).toEqual(['BACKUP', 'log', 'tables']);
  });

  it('is restored even if its compression ratio is very high', async () => {
    const client = await server.connect(server.ports[0]);
    for (const key of ['a', 'b', 'c']) await client.command('SETRANGE', key, '16000000', 'x');
    client.close();
    await succeeds('backup', '--node', from, `${root}/zeros.tar.gz`);
    await succeeds('restore', `${root}/zeros.tar.gz`, `${root}/zeros`);
    expect(existsSync(`${root}/zeros/tables/CURRENT`)).toBe(true);
  });
});
