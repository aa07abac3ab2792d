import { expect, it } from 'vitest';
import { ProxyRig } from './rig.ts';

it('StackExchange.Redis takes the proxy for a standalone server, and other callers still get CLUSTER NODES', () => {
  const rig = new ProxyRig();
  rig.client().ask('ACL SETUSER app on >secret ~* +@all -config');
  const nodesAfter = (...commands: string[]) =>
    rig
      .application()
      .pipeline('AUTH app secret', ...commands, 'CLUSTER NODES')
      .at(-1);
  const refusal = '-ERR This instance has cluster support disabled';
  // The handshake of `ServerEndPoint.AutoConfigureAsync`.
  expect(nodesAfter('CONFIG GET databases', 'SENTINEL MASTERS', 'INFO replication', 'INFO server')).toBe(
    refusal,
  );
  expect(nodesAfter('CLIENT SETINFO lib-name SE.Redis')).toBe(refusal);
  expect(nodesAfter('INFO server')).toContain('myself');
  expect(nodesAfter('CONFIG GET databases', 'INFO server', 'GET k')).toContain('myself');
});
