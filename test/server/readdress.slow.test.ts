/** A group whose members have moved from the addresses in their log; see `readdressed`. */
import { expect, it } from 'vitest';
import { ServerRig } from './rig.ts';

const OLD_PORT = 9000;
const NEW_PORT = 9100;
const OLD_CLUSTER = 5;
const CLUSTER = 6;

/** A group of four whose log holds their addresses, because one has joined. Some or all of them then move. */
function moved(ids: readonly number[]): ServerRig {
  const rig = new ServerRig(3, { snapshots: { logTailEntries: 4, chunkBytes: 512, bytesPerSecondMax: 1e9 } });
  const leader = rig.leader();
  rig.run(500);
  expect(rig.connect(leader).ask(`MEMBER ADD node4:${OLD_PORT} 4\r\n`)).toBe(':4\r\n');
  rig.join(4);
  rig.run(2000);
  expect(rig.connect(leader).ask('SET a 1\r\n')).toBe('+OK\r\n');
  const all = [1, 2, 3, 4];
  for (const id of all) rig.kill(id);
  const addresses = new Map(all.map((id) => [id, `node${id}:${NEW_PORT}`]));
  for (const id of ids) {
    const at = { host: `node${id}`, port: NEW_PORT };
    rig.bootWith(id, { members: [], listen: at, address: at, addresses, cluster: CLUSTER });
  }
  return rig;
}

it('a readdressed cluster elects a leader, and tells a joining node where its members are', () => {
  const rig = moved([1, 2, 3, 4]);
  const leader = rig.leader();
  const others = [1, 2, 3, 4].filter((id) => id !== leader);
  const client = rig.connect(leader, NEW_PORT);
  expect(client.ask('GET a\r\n')).toBe('$1\r\n1\r\n');
  // The new node starts from a snapshot with the old addresses, and learns the new ones only from the leader.
  for (let n = 0; n < 20; n++) client.send(`SET k${n} ${n}\r\n`);
  rig.run(500);
  client.ask('FLUSH\r\n');
  for (let n = 0; n < 20; n++) client.send(`SET l${n} ${n}\r\n`);
  rig.run(500);
  client.take();
  expect(client.ask(`MEMBER ADD node5:${OLD_PORT} 5\r\n`)).toBe(':5\r\n');
  for (const id of others) rig.network.block(`node${id}`, 'node5');
  rig.join(5);
  rig.run(3000);
  expect(rig.machine(5).node?.status().voters).toBe('1 2 3 4 5');
  expect(rig.connect(5).ask('MEMBER LIST\r\n')).toContain(`node1:${NEW_PORT} voter`);
  rig.network.healAll();
  rig.run(2000);
  // The remaining nodes need the fifth for a majority.
  rig.kill(leader);
  rig.kill(others[0] ?? 0);
  rig.run(3000);
  expect(rig.connect(5).ask('SET b 2\r\n', 3000)).toBe('+OK\r\n');
});

it('a readdressed cluster does not connect to a member that was not given the new addresses', () => {
  const rig = moved([1, 2, 3]);
  const leader = rig.leader();
  const at = { host: 'node4', port: NEW_PORT };
  rig.bootWith(4, { members: [], listen: at, cluster: OLD_CLUSTER });
  rig.run(3000);
  expect(rig.leader()).toBe(leader);
  expect(rig.machine(4).node?.status().leader).toBe('none');
  expect(rig.connect(leader, NEW_PORT).ask('SET b 2\r\n')).toBe('+OK\r\n');
  expect(rig.machine(4).node?.groupLog.lastIndex).toBeLessThan(
    rig.machine(leader).node?.groupLog.lastIndex ?? 0,
  );
});
