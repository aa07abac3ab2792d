/** Without a password, a node serves no other machine. `test/deploy/protected_mode` has real addresses and the admin port. */
import { expect, it } from 'vitest';
import { isForeign } from '../../src/base/address.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { PREAMBLE } from '../../src/wire/frame_reader.ts';
import { ServerRig } from './rig.ts';

const PORTS = { first: 9000, cluster: 9001, sentinel: 9002 };

it.each(Object.entries(PORTS))('the %s port refuses another machine until there is a password', (_, port) => {
  const rig = new ServerRig(1, { clusterPort: PORTS.cluster, sentinelPort: PORTS.sentinel });
  rig.leader();
  const local = rig.connect(1);
  expect(local.ask('PING\r\n')).toBe('+PONG\r\n');
  rig.network.foreignHosts.add('client');
  const stranger = rig.connect(1, port);
  expect(stranger.ask('SET a 1\r\n')).toMatch(/^-DENIED .*protected mode.*--trusted-network\r\n$/);
  expect(stranger.isClosed).toBe(true);
  expect(local.ask('GET a\r\n')).toBe('$-1\r\n');
  expect(local.ask('ACL SETUSER default >secret\r\n')).toBe('+OK\r\n');
  expect(rig.connect(1, port).ask('AUTH secret\r\nPING\r\n')).toMatch(/\+PONG\r\n$/);
});

it('refuses a driver, and closes a connection that sends nothing', () => {
  const rig = new ServerRig(1);
  rig.leader();
  rig.network.foreignHosts.add('client');
  let answer = '';
  rig.dial(1, { onData: (bytes) => (answer += fromUtf8(bytes)), onClose: () => {} }).write(PREAMBLE);
  const silent = rig.connect(1);
  rig.run(12_000);
  expect(answer).toContain('protected mode');
  expect(silent.isClosed).toBe(true);
});

it('closes a waiting stranger when the password is removed', () => {
  const rig = new ServerRig(1);
  rig.leader();
  const local = rig.connect(1);
  expect(local.ask('ACL SETUSER default >secret\r\nAUTH secret\r\n')).toBe('+OK\r\n+OK\r\n');
  rig.network.foreignHosts.add('client');
  const stranger = rig.connect(1);
  expect(stranger.ask('GET a\r\n')).toMatch(/^-NOAUTH/);
  local.ask('ACL SETUSER default nopass\r\n');
  expect(stranger.ask('GET a\r\n')).toBe('');
  expect(stranger.isClosed).toBe(true);
});

it.each([
  ['nothing', {}, false],
  ['a secret', { clusterSecret: { secret: 'shared', stage: 'require' } }, true],
  ['a trusted network', { trustsNetwork: true }, true],
] as const)('nodes on several machines that have %s elect a leader: %o, %s', (_, security, elects) => {
  const rig = new ServerRig(3, { security });
  for (const id of [1, 2, 3]) rig.network.foreignHosts.add(`node${id}`);
  rig.run(6000);
  expect(rig.machines.some(({ node }) => node?.replica.isLeader)).toBe(elects);
  if (!elects) expect(rig.machine(1).node?.status().problem_1).toContain('protected mode');
});

it('members on several machines keep knowing each other when the password is removed', () => {
  const rig = new ServerRig(3, { security: { trustsNetwork: true } });
  for (const id of [1, 2, 3]) rig.network.foreignHosts.add(`node${id}`);
  expect(rig.connect(rig.leader()).ask('ACL SETUSER default >secret\r\n', 2000)).toBe('+OK\r\n');
  const restartAll = (): void => {
    for (const id of [1, 2, 3]) rig.kill(id);
    for (const id of [1, 2, 3]) rig.bootWith(id, { security: {} });
  };
  restartAll();
  const unlock = 'AUTH secret\r\nACL SETUSER default nopass\r\n';
  expect(rig.connect(rig.leader()).ask(unlock, 2000)).toBe('+OK\r\n+OK\r\n');
  restartAll();
  expect(rig.connect(rig.leader()).ask('SET a 1\r\n', 2000)).toBe('+OK\r\n');
});

it.each([
  ['127.0.0.1', '127.0.0.7', false],
  ['::ffff:127.0.0.1', '::ffff:127.0.0.7', false],
  ['::1', '::1', false],
  ['10.0.0.1', '10.0.0.1', false],
  ['10.0.0.2', '10.0.0.1', true],
  ['::ffff:10.0.0.2', '::ffff:10.0.0.1', true],
  [undefined, undefined, true],
])('a socket from %s to %s is foreign: %s', (remoteAddress, localAddress, expected) => {
  expect(isForeign({ remoteAddress, localAddress })).toBe(expected);
});
