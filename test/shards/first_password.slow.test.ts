/** A password binds all nodes: on shards, behind the proxy, and after a restore. */
import { expect, it } from 'vitest';
import { fetchBackup } from '../../src/backup/fetch_backup.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { Target } from '../../src/directory/target.ts';
import { ProxyRig } from '../proxy/rig.ts';
import { ShardRig } from './rig.ts';
import { bootRestored, QUIET, runTool, toolMachine } from './tool_rig.ts';

const LOCK = 'ACL SETUSER default >pw';

it('the first user is refused while a shard serves out of reach', () => {
  const rig = new ShardRig(5);
  rig.operate('SHARD SET REPLICAS 3', 'SHARD SPLIT INTO 2');
  const away = rig.client().shards()[0].voters.slice(0, 2);
  const near = rig.machines.map(({ id }) => id).filter((id) => !away.includes(id));
  const routes = away.flatMap((a) =>
    near.flatMap((b) => [
      [a, b],
      [b, a],
    ]),
  );
  for (const [a, b] of routes) rig.network.block(`node${a}`, `node${b}`);
  rig.run(5000);
  expect(rig.client(near[0]).ask(LOCK)).toMatch(/reaches no majority of shard/);
  for (const [a, b] of routes) rig.network.unblock(`node${a}`, `node${b}`);
  rig.run(5000);
  expect(rig.client(near[0]).ask(LOCK)).toBe('OK');
  rig.run(500);
  for (const id of away) expect(rig.client(id).ask('GET k')).toMatch(/^-NOAUTH/);
});

it('the proxy gets nothing from a node that does not know the users', () => {
  const rig = new ProxyRig(2, { nodes: [{ host: 'node4', port: 9000 }] });
  expect(rig.client().ask(LOCK)).toBe('OK');
  rig.join(44);
  rig.run(1000);
  for (const command of ['CONFIG SET loglevel silent', 'SUBSCRIBE c', 'READ STALE GET k'])
    expect(rig.application().ask(command)).toMatch(/^-/);
});

it('the founders of a restored cluster know each other, also one that starts late, and no stranger', () => {
  const source = new ShardRig(1);
  source.operate('SHARD SPLIT INTO 2');
  source.client().pipeline('SET k v', 'ACL SETUSER keeper on >pw ~* +@all');
  const tool = toolMachine(source);
  const network = source.network.attach(tool.process, 'tool');
  const from = { host: 'node1', port: 9000 };
  expect(source.client().ask(LOCK)).toBe('OK');
  runTool(source, tool, (seams) =>
    fetchBackup(new Target(seams.disk, '/backup'), {
      ...QUIET,
      ...seams,
      network,
      from,
      login: ['keeper', 'pw'],
      base: null,
      bytesPerSecond: 1 << 26,
    }),
  );
  const rig = bootRestored(tool.disk, '/backup', 3);
  rig.crash(3);
  const { cluster } = JSON.parse(fromUtf8(rig.machine(3).disk.readRaw('/restored/identity.json')));
  // It has the id, the identity and the number of the cluster, but not the backup.
  rig.bootWith(3, { directory: '/empty', cluster });
  rig.run(4000);
  expect(rig.machine(3).node?.status().last_index).toBe(0);
  expect(rig.client(1).pipeline('AUTH keeper pw', 'ACL SETUSER keeper >new')).toEqual(['OK', 'OK']);
  rig.kill(3);
  rig.bootWith(3, { directory: '/restored', members: [], listen: { host: 'node3', port: 9000 }, cluster });
  rig.run(4000);
  for (const id of [1, 2, 3])
    expect(rig.client(id).pipeline('AUTH keeper new', 'GET k')).toEqual(['OK', 'v']);
});
