/** Nodes whose disk has no space for their log. */
import { expect, it } from 'vitest';
import { ServerRig, type TestClient } from './rig.ts';

/** Writes fail after a batch or two, because the log first fills its preallocated space. */
function lackSpace(rig: ServerRig, id: number): void {
  rig.machine(id).disk.lack('space-at-sync');
}

function info(rig: ServerRig, id: number, name: string): string | undefined {
  const text = rig.connect(id).ask('INFO\r\n');
  return new RegExp(`^${name}:(.*)\r$`, 'm').exec(text)?.[1];
}

it('a standalone node refuses writes with the reason, answers reads, and takes writes again when there is space', () => {
  const rig = new ServerRig(1);
  rig.leader();
  const client = rig.connect(1);
  expect(client.ask('SET a 1\r\n')).toBe('+OK\r\n');
  lackSpace(rig, 1);
  const waiting = rig.connect(1);
  expect(waiting.ask('SET b 2\r\n')).toBe('');
  expect(client.ask('SET c 3\r\n', 4000)).toMatch(/^-TRYAGAIN .*no space/);
  expect(client.ask('GET a\r\n')).toBe('$1\r\n1\r\n');
  expect(info(rig, 1, 'out_of_space')).toMatch(/EDQUOT/);
  rig.machine(1).disk.restoreSpace();
  rig.run(2000);
  expect(waiting.take()).toBe('+OK\r\n');
  expect(client.ask('SET c 3\r\n')).toBe('+OK\r\n');
  expect([info(rig, 1, 'out_of_space'), rig.machine(1).failure]).toEqual(['no', null]);
});

it('a leader with a full disk transfers leadership, keeps serving its clients, and catches up later', () => {
  const rig = new ServerRig(3);
  const full = rig.leader();
  rig.run(2000);
  lackSpace(rig, full);
  const client = rig.connect(full);
  client.ask('SET a 1\r\n', 3000);
  expect(rig.machine(full).node?.replica.isLeader).toBe(false);
  const other = rig.connect(full);
  expect(other.ask('SET b 2\r\n')).toBe('+OK\r\n');
  expect(other.ask('GET b\r\n')).toBe('$1\r\n2\r\n');
  expect(rig.machine(full).failure).toBeNull();
  rig.machine(full).disk.restoreSpace();
  rig.run(3000);
  const node = rig.machine(full).node;
  expect(node?.replica.appliedIndex).toBe(node?.replica.raft.commitIndex);
  expect(rig.connect(full).ask('READ STALE GET b\r\n')).toBe('$1\r\n2\r\n');
});

it('a cluster in which no node has space takes writes again when a majority has some', () => {
  const rig = new ServerRig(3);
  const leader = rig.leader();
  rig.run(2000);
  for (const id of [1, 2, 3]) lackSpace(rig, id);
  rig.connect(leader).ask('SET a 1\r\n', 15_000);
  for (const { failure } of rig.machines) expect(failure).toBeNull();
  for (const id of [1, 2]) rig.machine(id).disk.restoreSpace();
  rig.run(10_000);
  expect(rig.connect(1).ask('SET b 2\r\n', 3000)).toBe('+OK\r\n');
  expect(rig.connect(2).ask('GET b\r\n', 3000)).toBe('$1\r\n2\r\n');
});

/**
 * Writes until the memtables are full and committed entries cannot be applied. Creating tables fails, but the log file is
 * open.
 */
function fillMemory(rig: ServerRig, id: number, through: number): TestClient {
  rig.machine(id).disk.lack('descriptors');
  const writes = Array.from({ length: 32 }, (_, at) => `SET key${at} ${'x'.repeat(1000)}\r\n`);
  const client = rig.connect(through);
  client.send(writes.join(''));
  rig.run(500);
  const node = rig.machine(id).node;
  expect(node?.replica.appliedIndex).toBeLessThan(node?.replica.raft.commitIndex ?? 0);
  return client;
}

const SMALL = { store: { memtableBytes: 4096, blockBytes: 256 } };

it('a standalone node that cannot apply for lack of space reports that to readers', () => {
  const rig = new ServerRig(1, SMALL);
  rig.leader();
  const writer = fillMemory(rig, 1, 1);
  const client = rig.connect(1);
  expect(client.ask('GET key0\r\n', 4000)).toMatch(/^-TRYAGAIN .*no space/);
  rig.machine(1).disk.restoreSpace();
  rig.run(2000);
  expect(writer.take()).toMatch(/^(\+OK\r\n|-(ERR|TRYAGAIN) .*no space.*\r\n)+$/);
  expect(client.ask('GET key0\r\n')).toMatch(/^\$1000\r\n/);
});

it('a follower that cannot apply for lack of space forwards its reads to the leader', () => {
  const rig = new ServerRig(3, SMALL);
  const leader = rig.leader();
  rig.run(2000);
  const full = leader === 1 ? 2 : 1;
  fillMemory(rig, full, leader);
  expect(rig.connect(full).ask('GET key0\r\n', 1000)).toMatch(/^\$1000\r\n/);
});

it('a leader that cannot apply for lack of space transfers leadership', () => {
  const rig = new ServerRig(3, SMALL);
  const full = rig.leader();
  rig.run(2000);
  fillMemory(rig, full, full);
  rig.run(3000);
  expect(rig.machine(full).node?.replica.isLeader).toBe(false);
  expect(rig.connect(full).ask('SET a 1\r\n', 1000)).toBe('+OK\r\n');
  expect(rig.connect(full).ask('GET a\r\n', 1000)).toBe('$1\r\n1\r\n');
});

it('a node that lacks file descriptors at first contact keeps running, and records its peers later', () => {
  const rig = new ServerRig(3);
  for (const id of [2, 3]) rig.network.block(`node${id}`, 'node1');
  rig.run(1000);
  const { disk } = rig.machine(1);
  disk.lack('descriptors');
  rig.network.healAll();
  rig.run(3000);
  expect(rig.machine(1).failure).toBeNull();
  expect(disk.files()).not.toContain('/data/identity-2');
  disk.restoreSpace();
  rig.run(3000);
  expect(disk.files()).toEqual(expect.arrayContaining(['/data/identity-2', '/data/identity-3']));
  expect(rig.connect(1).ask('SET a 1\r\n')).toBe('+OK\r\n');
});

it.each(['identity-9.new', 'odd.new'])(
  'a node removes %s, whose write a crash has interrupted (seed 109)',
  (name) => {
    const rig = new ServerRig(1);
    rig.run(1000);
    const { disk, process } = rig.machine(1);
    const files = disk.attach(process);
    files.create(`/data/${name}`).close();
    files.syncDirectory('/data', () => {});
    rig.run(100);
    rig.kill(1);
    expect(disk.files()).toContain(`/data/${name}`);
    rig.boot(1);
    rig.run(1000);
    expect(disk.files()).not.toContain(`/data/${name}`);
  },
);
