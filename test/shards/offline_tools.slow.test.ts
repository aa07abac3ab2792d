/** The tools for stopped nodes, on a directory with shards. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { runVerify } from '../../src/cli/verify.ts';
import { Target } from '../../src/directory/target.ts';
import { open } from '../../src/index.ts';
import { inspect } from '../../src/tools/inspect/inspect.ts';
import { copyStore } from '../../src/tools/inspect/store_copy.ts';
import { verify } from '../../src/tools/inspect/verify.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { ShardRig } from './rig.ts';
import { QUIET, runTool } from './tool_rig.ts';

const KEYS = Array.from({ length: 100 }, (_none, at) => `key${at}`);

/** Half of the keys are in tables, and half only in the log. */
function stopped(nodes = 1, ...commands: string[]) {
  const rig = new ShardRig(nodes);
  rig.operate('SHARD SPLIT INTO 4', ...commands);
  const writes = KEYS.map((key) => `SET ${key} v-${key}`);
  const client = rig.client();
  client.pipeline(...writes.slice(0, 50), 'FLUSH');
  // A pipeline would be one transaction in the log.
  for (const write of writes.slice(50)) client.ask(write);
  for (const { id } of rig.machines) rig.crash(id);
  const machine = rig.machine(1);
  const filesIn = (prefix: string) => machine.disk.files().filter((path) => path.startsWith(prefix));
  return { rig, machine, disk: machine.disk.attach(machine.process), filesIn };
}

describe('verify', () => {
  it('checks the tables of all shards, and accepts removed replicas', () => {
    const { rig, disk, filesIn } = stopped(3, 'SHARD SET REPLICAS 2');
    const { tables, leftovers } = verify(disk, '/data');
    expect(tables + leftovers.length).toBe(filesIn('/data').filter((path) => /table-/.test(path)).length);
    for (const { disk, process } of rig.machines)
      expect(verify(disk.attach(process), '/data')).toMatchObject({ damage: [], unknown: [] });
  });

  it.each(['tables/table-', 'tables/CURRENT', 'vote-a'])("finds a flipped byte in a shard's %s", (name) => {
    const { machine, disk, filesIn } = stopped();
    const [path] = filesIn(`/data/shard-4096/${name}`);
    machine.disk.flipByte(path, 5);
    if (name === 'vote-a') machine.disk.flipByte('/data/shard-4096/vote-b', 5);
    expect(verify(disk, '/data').damage.map((damage) => damage.path)).toContain(path);
  });

  it('finds a shard without votes, and one without a directory', () => {
    const { disk, filesIn } = stopped();
    for (const path of [...filesIn('/data/shard-0/vote'), ...filesIn('/data/shard-8192/')]) disk.remove(path);
    for (const path of ['/data/shard-8192/tables', '/data/shard-8192']) disk.removeDirectory(path);
    expect(verify(disk, '/data').damage).toMatchObject([
      { path: '/data/shard-0', what: expect.stringContaining('term and vote') },
      { path: '/data/shard-8192', what: expect.stringContaining('missing') },
    ]);
  });

  it('finds a shard whose records the log lacks', () => {
    const { disk } = stopped();
    disk.renameDirectory('/data/shard-4096', '/data/shard-5');
    expect(verify(disk, '/data').damage.map(({ path }) => path)).toContain('/data/shard-5/tables');
  });
});

describe('an offline copy', () => {
  const copy = (rig: ShardRig, purpose: 'backup' | 'restore', from: string, to: string) =>
    runTool(rig, rig.machine(1), ({ disk }) =>
      copyStore(disk, from, new Target(disk, to), { ...QUIET, purpose }),
    );

  it('holds all shards after a power failure', () => {
    const { rig } = stopped();
    expect(copy(rig, 'backup', '/data', '/backup').unknown).toEqual([]);
    rig.crash(1);
    copy(rig, 'restore', '/backup', '/again');
    rig.crash(1);
    rig.bootWith(1, { directory: '/again' });
    rig.run(2000);
    expect(rig.client().pipeline(...KEYS.map((key) => `GET ${key}`))).toEqual(KEYS.map((key) => `v-${key}`));
  });

  it('refuses a backup that lacks a table of a shard', () => {
    const { rig, disk, filesIn } = stopped();
    copy(rig, 'backup', '/data', '/backup');
    disk.remove(filesIn('/backup/shard-4096/tables/table-')[0]);
    expect(() => copy(rig, 'restore', '/backup', '/again')).toThrow('a file of the backup is missing');
  });

  it.each(['new', 'existing'])('of a damaged shard leaves nothing in a %s directory', (kind) => {
    const { rig, machine, disk, filesIn } = stopped();
    const [path] = filesIn('/data/shard-4096/tables/table-');
    machine.disk.flipByte(path, 5);
    if (kind === 'existing') disk.makeDirectory('/backup');
    expect(() => copy(rig, 'backup', '/data', '/backup')).toThrow(path);
    expect(kind === 'new' ? disk.exists('/backup.partial') : disk.list('/backup').length > 0).toBe(false);
  });
});

it("open refuses a directory with shards, and the tools a shard's directory alone", async () => {
  const directory = scratchFolder();
  await (await open(directory)).close();
  mkdirSync(join(directory, 'shard-0/tables'), { recursive: true });
  await expect(open(directory)).rejects.toMatchObject({ code: 'NODE' });
  await expect(runVerify(join(directory, 'shard-0'))).rejects.toThrow('is one shard, without its log');
});

it("inspect reads every file, and names the shard of the log's records", () => {
  const { disk, filesIn } = stopped();
  const items = filesIn('/data/')
    .filter((path) => !path.endsWith('.tmp'))
    .flatMap((path) => [...inspect(disk, path, { values: 'shown', compressions: [] })]);
  expect(items.filter(({ type }) => type === 'damage')).toEqual([]);
  const writes = items.filter(({ fields }) => fields.write === 'set');
  expect(new Set(writes.map(({ fields }) => fields.shard))).toEqual(new Set([0, 4096, 8192, 12288]));
});
