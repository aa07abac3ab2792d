/** When history goes back, no number that a client has kept comes to mean a later write. */
import { describe, expect, it } from 'vitest';
import { SimClock } from '../../sim/env/clock.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { fetchBackup } from '../../src/backup/fetch_backup.ts';
import { renumber } from '../../src/backup/restore/renumber.ts';
import { restoreNode } from '../../src/backup/restore/restore_node.ts';
import { connect } from '../../src/client/index.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { shardsWithDirectory } from '../../src/directory/paths.ts';
import { Target } from '../../src/directory/target.ts';
import { copyStore } from '../../src/tools/inspect/store_copy.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { type ShardClient, ShardRig } from '../shards/rig.ts';
import { QUIET, RESTORED_AT_MS, runTool } from '../shards/tool_rig.ts';
import { StandbyRig } from './standby_rig.ts';

const ADDRESS = { host: 'node1', port: 9000 };

function backUp(rig: ShardRig, path: string): void {
  const machine = rig.machine(1);
  const process = new SimProcess(path, rig.scheduler);
  const options = { ...QUIET, from: ADDRESS, base: null, bytesPerSecond: 1 << 26 };
  const network = rig.network.attach(process, path);
  runTool(rig, { disk: machine.disk, process }, (seams) =>
    fetchBackup(new Target(seams.disk, path), { ...options, ...seams, network }),
  );
}

/** Replaces the rig's only node, at the same address. */
function restore(rig: ShardRig, path: string, afterMs: number): ShardClient {
  const [directory, restoredAtMs] = [`/restored-${afterMs}`, RESTORED_AT_MS + afterMs];
  const member = { peers: [ADDRESS], node: 1, identity: 1 };
  rig.crash(1);
  runTool(rig, rig.machine(1), (seams) =>
    restoreNode(path, new Target(seams.disk, directory), { ...QUIET, ...seams, member, restoredAtMs }),
  );
  const { cluster } = JSON.parse(fromUtf8(rig.machine(1).disk.readRaw(`${directory}/identity.json`)));
  rig.bootWith(1, { directory, members: [], listen: ADDRESS, cluster });
  rig.run(1000);
  return rig.client();
}

async function until<T>(rig: ShardRig, promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const settle = (): boolean => (isSettled = true);
  promise.then(settle, settle);
  for (let ms = 0; !isSettled; ms += 5) {
    expect(ms).toBeLessThan(60_000);
    rig.run(5);
    await new Promise(setImmediate);
  }
  return promise;
}

describe.each([1, 2])('with %i shards', (shards) => {
  it('a restore refuses the revisions, feeds and sessions from before it', () => {
    const rig = new ProxyRig(shards, {}, 1);
    let client = rig.client();
    const early = client.ask('SESSION OPEN');
    client.ask(`SESSION DO ${early} 1 SET k backed-up`);
    backUp(rig, '/backup');
    const [late, revision, [position]] = client.pipeline('SESSION OPEN', 'SET k lost REV', 'FEED $');

    client = restore(rig, '/backup', 0);
    for (let count = 0; count < 10; count++) {
      client.pipeline('SESSION OPEN', 'SET k new');
      expect(client.ask(`SET k stale IFREV ${revision}`)).toBeNull();
    }
    for (const session of [early, late])
      expect(client.ask(`SESSION DO ${session} 1 SET k stale`)).toContain('is not open');
    expect(client.ask(`FEED ${position}`)).toMatch(/^-ERR/);
    const [now] = client.ask('FEED $');
    expect(client.pipeline('SET k newer', `FEED ${now}`)[1][1]).toHaveLength(1);
  });

  it('fences rise through all restores, and a driver and the proxy go on', async () => {
    const rig = new ProxyRig(shards, {}, 1);
    const process = new SimProcess('driver', rig.scheduler);
    const seams = {
      network: rig.network.attach(process, 'driver'),
      clock: new SimClock(rig.scheduler, process, { offsetMs: 0, driftPpm: 0 }),
      random: new SimRandom('driver'),
    };
    const db = await until(rig, connect('envelopedb://node1:9000', { seams }));
    const application = rig.application();
    const fences: number[] = [];
    const work = async (): Promise<number> => {
      for (let count = 0; count < 3; count++) {
        const lock = await until(rig, db.lock('l'));
        fences.push(lock.token);
        await until(rig, lock.release());
      }
      return application.ask('INCR n');
    };
    await work();
    backUp(rig, '/first');
    expect(await work()).toBe(2);
    restore(rig, '/first', 0);
    expect(await work()).toBe(2);
    backUp(rig, '/second');
    for (const [at, [backup, count]] of (
      [
        ['/first', 2],
        ['/second', 3],
        ['/second', 3],
      ] as const
    ).entries()) {
      restore(rig, backup, 1000 * (at + 1));
      expect(await work()).toBe(count);
    }
    expect(fences).toEqual([...new Set(fences)].sort((a, b) => a - b));
  });

  it('a promotion continues above all that the lost primary can have written', () => {
    const rig = new ShardRig(1);
    if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
    const revision = rig.client().ask('SET k v REV');
    const standby = new StandbyRig(rig, 3).startAll().catchUp();
    rig.crash(1);
    // Time enough for more than 2^24 entries.
    rig.run(40_000);
    standby.promote({ isPrimaryLost: true });
    expect(standby.client(1).ask('SET k w REV')).toBeGreaterThan(revision + 40 * 500_000);
  });
});

it('the copy of a stopped server has all writes and new revisions, at each step of a split', () => {
  for (const splitMs of [0, 1, 2, 3, 4, 6, 9, 13, 20, 500]) {
    const rig = new ShardRig(1);
    const client = rig.client();
    const revision = client.pipeline('MSET a 1 b 2 c 3', 'SET k v REV')[1];
    client.send('SHARD SPLIT INTO 2');
    const machine = rig.machine(1);
    const disk = machine.disk.attach(machine.process);
    while (splitMs > 0 && shardsWithDirectory(disk, '/data').length === 0) rig.run(0.1);
    rig.run(Math.max(0, splitMs - 1));
    rig.crash(1);
    runTool(rig, machine, (seams) => {
      const target = new Target(seams.disk, '/copy');
      const finish = () => renumber(target.partial, 'server', { ...QUIET, ...seams });
      return copyStore(seams.disk, '/data', target, { ...QUIET, purpose: 'restore', finish });
    });
    rig.bootWith(1, { directory: '/copy' });
    rig.run(500);
    const [values, next] = rig.client().pipeline('MGET a b c k', 'SET k w REV');
    expect(values).toEqual(['1', '2', '3', 'v']);
    expect(next).toBeGreaterThan(revision + 100_000);
  }
});
