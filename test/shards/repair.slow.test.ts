/** `repair` on the directory of a node with shards. */
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { Target } from '../../src/directory/target.ts';
import { readWhole } from '../../src/tools/inspect/read_around.ts';
import { type RepairOptions, repairStore } from '../../src/tools/inspect/repair.ts';
import { keyIn, ShardRig } from './rig.ts';
import { SEARCH_WRITES, SEARCHES } from './search_sample.ts';
import { QUIET, runTool } from './tool_rig.ts';

const KEYS = Array.from({ length: 100 }, (_none, at) => `key${at}`);
const VALUES = KEYS.map((key) => `v-${key}`);
const GETS = KEYS.map((key) => `GET ${key}`);
const ONE_EACH = [0, 1, 2, 3].map((shard) => keyIn(shard, 4));
const [A, , , D] = ONE_EACH;

/** The keys are written before the split, so each shard's tables also hold those of the others. */
function filled(nodes: number, ...commands: string[]): ShardRig {
  const rig = new ShardRig(nodes);
  rig.client().pipeline(...KEYS.map((key) => `SET ${key} v-${key}`));
  rig.operate(...commands);
  return rig;
}

/** Cuts the power of all nodes, repairs one, and starts the result as a standalone server. */
function repair(rig: ShardRig, id = 1, as: RepairOptions['as'] = 'server') {
  for (const machine of rig.machines) rig.crash(machine.id);
  const report = runTool(rig, rig.machine(id), ({ disk, clock }) =>
    repairStore(disk, '/data', new Target(disk, '/repaired'), { ...QUIET, clock, as, log: 'around' }),
  );
  rig.crash(id);
  rig.bootWith(id, { id: 1, members: [{ host: `node${id}`, port: 9000 }], directory: '/repaired' });
  rig.run(1000);
  rig.expectNoFailure();
  rig.settle();
  const lost = report.losses.filter(({ keys }) => keys !== null);
  return { ...report, lost, client: rig.client(id) };
}

function runUntil(rig: ShardRig, isReached: () => boolean): void {
  for (let steps = 0; !isReached(); steps++) {
    if (steps > 100_000) throw new Error('not reached');
    rig.run(0.1);
  }
}

describe('the only survivor of a cluster', () => {
  it('becomes a server with all keys and users, which goes on writing and splitting', () => {
    const rig = filled(3, 'SHARD SPLIT INTO 4');
    rig.client().pipeline(`MSET ${A} 1 ${D} 2`, 'ACL SETUSER ada on >secret ~* +@all');
    rig.run(100);
    const { lost, client } = repair(rig, 2);
    expect(lost).toEqual([]);
    expect(client.pipeline(...GETS)).toEqual(VALUES);
    expect(client.pipeline(`INCR ${A}`, `MGET ${A} ${D}`, 'DBSIZE')).toEqual([2, ['2', '2'], 102]);
    expect(client.ask('AUTH ada secret')).toBe('OK');
    expect(client.ask('MEMBER LIST')).toMatch(/node2:9000/);
    rig.operate('SHARD SPLIT INTO 8');
    expect(client.shards().map(({ voters }) => voters)).toEqual(Array(8).fill([1]));
    expect(client.ask('DBSIZE')).toBe(102);
  });

  it('says that a transaction over shards may be half applied, since a lagging replica shows no trace of it', () => {
    const { notes } = repair(filled(3, 'SHARD SPLIT INTO 2'));
    expect(notes).toContainEqual(expect.stringContaining('over shards may be half applied'));
  });

  it.each([1, 2, 3])('names the slots of which node %i has no replica, and leaves them empty', (id) => {
    const rig = filled(3, 'SHARD SPLIT INTO 4', 'SHARD SET REPLICAS 1');
    rig.client().pipeline(...ONE_EACH.map((key) => `SET ${key} 1`));
    rig.run(2000);
    const isHere = rig
      .client()
      .shards()
      .map(({ voters }) => voters.includes(id));
    const { lost, client } = repair(rig, id);
    const ranges = lost.map(({ what }) => /slots (\d+) to (\d+)/.exec(what)?.slice(1).map(Number) ?? []);
    const isNamed = (slot: number) => ranges.some(([from, to]) => from <= slot && slot <= to);
    expect([0, 4096, 8192, 12288].map((slot) => !isNamed(slot))).toEqual(isHere);
    expect(client.ask(['MGET', ...ONE_EACH])).toEqual(isHere.map((here) => (here ? '1' : null)));
    const found = client.pipeline(...GETS).filter((value) => value !== null).length;
    expect(client.ask(['MSET', ...ONE_EACH.flatMap((key) => [key, '2'])])).toBe('OK');
    expect(client.ask('DBSIZE')).toBe(found + 4);
  });

  it('gives the empty shards the search indexes of the others', () => {
    const rig = filled(3, 'SHARD SPLIT INTO 4', 'SHARD SET REPLICAS 1');
    rig.client().pipeline(...SEARCH_WRITES);
    rig.run(2000);
    const { client } = repair(rig);
    client.pipeline(...ONE_EACH.map((key) => `HSET book:{${key}} kind new`));
    const counts = client.pipeline('FT.SEARCH library * LIMIT 0 0', 'FT.SEARCH books @kind:{new} LIMIT 0 0');
    expect(counts).toEqual([[client.ask('KEYS book:*').length], [4]]);
  });

  it('aborts and reports a transaction whose home it does not have', () => {
    const rig = filled(3, 'SHARD SPLIT INTO 2', 'SHARD SET REPLICAS 1');
    const [[id], [home]] = rig
      .client()
      .shards()
      .map(({ voters }) => voters);
    expect(home).not.toBe(id);
    rig.run(2000);
    rig.client(id).send(`MSET ${A} 1 ${D} 1`);
    runUntil(rig, () => rig.shardsOf(id).map.ofSlot(0).state?.intents.size === 1);
    const { lost, client } = repair(rig, id);
    expect(lost.map(({ what }) => what)).toEqual([
      'this node has no replica of slots 8192 to 16383',
      expect.stringMatching(/decision on transaction .* is in shard 8192/),
    ]);
    expect(client.pipeline(`GET ${A}`, `SET ${A} 2`)).toEqual([null, 'OK']);
  });

  it('does not take a new session for one that only its shards know', () => {
    const rig = filled(3, 'SHARD SPLIT INTO 4');
    // As if group 1 lagged behind the shard on this node.
    const { router } = rig.shardsOf(1).map.ofSlot(0);
    const write = { type: 'set', bucket: 'default', key: utf8(A), value: utf8('1') } as const;
    router.route(
      [{ type: 'shard-session-write', session: 5000, number: 1, openIndex: 5000, write }],
      () => {},
    );
    rig.run(500);
    expect(repair(rig).client.ask('SESSION OPEN')).toBeGreaterThan(5000);
  });

  it('is refused as an embedded store', () => {
    expect(() => repair(filled(1, 'SHARD SPLIT INTO 4'), 1, 'store')).toThrow('use --as server');
  });

  it.each(['log', 'tables'])('is refused if it has no replica, with the split in its %s', (place) => {
    const rig = filled(3, 'SHARD SPLIT INTO 2');
    const id = rig.addNode();
    rig.operate(`MEMBER DRAIN ${id}`);
    if (place === 'tables') rig.machine(id).node?.store.flush(() => {});
    rig.run(3000);
    expect(() => repair(rig, id)).toThrow('has no replica of any shard');
  });
});

describe('a standalone server with shards', () => {
  /** Flushes a key in each shard, stops the server, and damages the first block of each table of one group. */
  function damaged(directory: string): ShardRig {
    const rig = filled(1, 'SHARD SPLIT INTO 4');
    rig.client().pipeline(...ONE_EACH.map((key) => `SET ${key} 1`), 'FLUSH');
    rig.run(500);
    rig.crash(1);
    const { disk } = rig.machine(1);
    for (const path of disk.files())
      if (path.startsWith(`${directory}/tables/table-`)) disk.flipByte(path, 5);
    return rig;
  }

  it("loses only keys of the damaged shard, even if that shard's own record is lost", () => {
    const { lost, client } = repair(damaged('/data/shard-4096'));
    expect(lost).toContainEqual(expect.objectContaining({ effect: expect.stringContaining('shard 4096: ') }));
    expect(client.shards().map(({ first }) => first)).toEqual([0, 4096, 8192, 12288]);
    expect(client.ask(['MGET', ...ONE_EACH])).toEqual(['1', null, '1', '1']);
    expect(client.ask(['MSET', ...ONE_EACH.flatMap((key) => [key, '2'])])).toBe('OK');
    expect(new Set(client.ask('KEYS *')).size).toBe(client.ask('DBSIZE'));
  });

  it('builds the search indexes of a damaged shard again, and follows the log meanwhile', () => {
    const rig = filled(1, 'SHARD SPLIT INTO 2');
    const writer = rig.client();
    // These fill blocks that hold no document.
    const others = KEYS.map(
      (key, at) => `SET other:{${A}}${key} ${(at === 50 ? 'damaged' : 'healthy').repeat(50)}`,
    );
    writer.pipeline(...SEARCH_WRITES, ...others, 'FLUSH');
    rig.run(500);
    writer.pipeline('HSET book:5 kind k1', 'DEL book:6 book:7');
    const answers = writer.pipeline(...SEARCHES);
    rig.crash(1);
    const { disk, process } = rig.machine(1);
    for (const path of disk.files().filter((name) => /shard-\d+\/tables\/table-/.test(name))) {
      const at = Buffer.from(readWhole(disk.attach(process), path)).indexOf('damaged');
      if (at >= 0) disk.flipByte(path, at);
    }
    const { notes, client } = repair(rig);
    expect(notes).toContainEqual(expect.stringContaining('the search index "default/books" is built again'));
    expect(client.pipeline(...SEARCHES)).toEqual(answers);
  });

  it('loses no key with the tables of group 1', () => {
    const { lost, client } = repair(damaged('/data'));
    expect(lost).not.toEqual([]);
    expect(client.pipeline(...GETS, 'DBSIZE')).toEqual([...VALUES, 104]);
  });

  it('reports a damaged entry of the shared log once, with its shard', () => {
    const rig = filled(1, 'SHARD SPLIT INTO 4');
    rig.client().pipeline(`SET ${A} the-lost-value`, `SET ${D} 1`);
    rig.client().ask(`SET {${A}}later 1`);
    rig.crash(1);
    const { disk, process } = rig.machine(1);
    for (const path of disk.files().filter((name) => name.endsWith('.log'))) {
      const at = Buffer.from(readWhole(disk.attach(process), path)).indexOf('the-lost-value');
      if (at >= 0) disk.flipByte(path, at);
    }
    const { losses, client } = repair(rig);
    expect(losses).toMatchObject([
      { effect: expect.stringMatching(/^shard 0: entry \d+ of the log is lost/) },
    ]);
    expect(client.ask(`MGET ${A} ${D} {${A}}later`)).toEqual([null, '1', '1']);
  });

  it('keeps a transaction whole, whenever it was interrupted', () => {
    const outcomes = new Set<string>();
    // A power failure keeps a random part of the unsynced entries, so the four outcomes come in no fixed order.
    for (let ms = 0; ms < 20 && outcomes.size < 4; ms += 0.1) {
      const rig = new ShardRig(1);
      rig.operate('SHARD SPLIT INTO 2');
      const writer = rig.client();
      writer.ask(`MSET ${A} 1 ${D} 1`);
      rig.run(100);
      writer.send(`MSET ${A} 2 ${D} 2`);
      rig.run(ms);
      const { lost, notes, client } = repair(rig);
      expect(lost).toEqual([]);
      for (const { state } of rig.shardsOf(1).map.all)
        expect([state?.intents.size, state?.decisions.size]).toEqual([0, 0]);
      outcomes.add(`${client.ask(`MGET ${A} ${D}`)} ${notes.join().includes('open') ? 'open' : 'none'}`);
    }
    expect([...outcomes].sort()).toEqual(['1,1 none', '1,1 open', '2,2 none', '2,2 open']);
  });

  it.each([0, 8192])('loses nothing, whenever the split at %i was interrupted', (slot) => {
    for (let ms = 0, isOver = false; !isOver; ms += 3) {
      const rig = filled(1);
      rig.client().ask('SHARD SPLIT INTO 2');
      runUntil(rig, () => rig.shardsOf(1).map.all.some(({ first }) => first === slot));
      rig.run(ms);
      isOver = rig.shardsOf(1).map.ofSlot(slot).isCurrent;
      const { lost, client } = repair(rig);
      expect(lost).toEqual([]);
      expect(client.pipeline(...GETS, 'DBSIZE')).toEqual([...VALUES, 100]);
    }
  });
});
