/** Guards of the console that need no real node. */
import { connect } from 'node:net';
import { expect, it, vi } from 'vitest';
import { answer } from '../../src/server/admin/console/node_answers.ts';
import { HttpPort } from '../../src/server/admin/http_port.ts';
import type { Node } from '../../src/server/node/node.ts';
import { freePorts } from '../process/ports.ts';
import { ShardRig } from '../shards/rig.ts';

it('a node checks the credentials that another node has accepted', async () => {
  const rig = new ShardRig(1);
  rig.client().ask('ACL SETUSER default resetpass >new');
  const outdated = { name: 'default', hash: '0'.repeat(64) };
  for (const login of [null, outdated]) {
    let outcome = '';
    answer(rig.machine(1).node as Node, 'clients', { login, certified: null }).then(
      () => (outcome = 'answered'),
      (error) => (outcome = error.message),
    );
    await vi.waitFor(
      () => {
        rig.run(1);
        expect(outcome).not.toBe('');
      },
      { timeout: 30_000, interval: 1 },
    );
    expect(outcome).toMatch(/^NOAUTH/);
  }
});

it('the admin port executes only the first request of a connection', async () => {
  let calls = 0;
  const [port] = await freePorts(1);
  await new HttpPort({ '/status': { answer: () => [200, `${++calls}`] } }).listen({
    host: '127.0.0.1',
    port,
  });
  const socket = connect(port, '127.0.0.1');
  socket.write('GET /status HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(50));
  expect(Buffer.concat(await socket.toArray()).toString()).toMatch(/^HTTP.1.1 200/);
  expect(calls).toBe(1);
});
