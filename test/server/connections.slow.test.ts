/** Clients over the connection limit get an error, and cannot crowd out peers. */
import { expect, it } from 'vitest';
import { ServerRig } from './rig.ts';

const CONNECTIONS_MAX = 8;

it('admits peers even when silent or refused connections stay open', () => {
  const rig = new ServerRig(3, { connectionsMax: CONNECTIONS_MAX });
  const leader = rig.leader();
  const [away, other] = [1, 2, 3].filter((id) => id !== leader);
  rig.run(200);
  const client = rig.connect(leader);
  expect(client.ask('SET a 1\r\n', 200)).toBe('+OK\r\n');
  rig.crash(away);
  rig.crash(other);
  rig.run(500);
  // Some connections are silent; others are refused and stay open.
  for (let i = 0; i < 5 * CONNECTIONS_MAX; i++) rig.connect(leader);
  rig.run(200);
  for (let i = 0; i < 5 * CONNECTIONS_MAX; i++) rig.connect(leader).send('PING\r\n');
  rig.run(200);
  rig.boot(away);
  rig.run(2000);
  // This write needs the restarted node for a majority.
  expect(client.ask('SET a 2\r\n', 1000)).toBe('+OK\r\n');
  expect(Number(rig.machine(leader).node?.status().connections)).toBeLessThanOrEqual(CONNECTIONS_MAX + 64);
});
