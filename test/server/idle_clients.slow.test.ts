import { expect, it } from 'vitest';
import { ProxyRig } from '../proxy/rig.ts';
import { ShardRig } from '../shards/rig.ts';

it('a connection that has sent nothing is listed and counted, keeps its id, and can be killed', () => {
  const rig = new ShardRig(3);
  const [operator, kept, killed] = [rig.client(1), rig.client(1), rig.connect(1)];
  operator.ask('PING');
  const ids = [...operator.ask('CLIENT LIST').matchAll(/^id=(\d+) .* cmd=NULL /gm)].map(([, id]) =>
    Number(id),
  );
  expect([ids.length, operator.fields('INFO clients').connected_clients]).toEqual([2, '3']);
  const keptId = kept.ask('CLIENT ID');
  expect(ids).toContain(keptId);
  expect(operator.ask(`CLIENT KILL ID ${ids.find((id) => id !== keptId)}`)).toBe(1);
  rig.run(100);
  expect([killed.isClosed, operator.fields('INFO clients').connected_clients]).toEqual([true, '2']);
});

it.each(['node', 'proxy'])(
  'the idle timeout of a %s closes only clients that neither send nor wait',
  (where) => {
    const rig = new ProxyRig(1, { idleTimeoutSeconds: 3 }, 1);
    const target = where === 'node' ? 1 : 'proxy';
    const inputs = [
      '',
      'PING\n',
      'SUBSCRIBE news\n',
      'BLPOP jobs 0\n',
      where === 'node' ? 'MONITOR\n' : 'PSUBSCRIBE *\n',
      '',
    ];
    if (where === 'node')
      expect(rig.client().pipeline('CONFIG SET timeout 3', 'CONFIG GET timeout')).toEqual([
        'OK',
        ['timeout', '3'],
      ]);
    const clients = inputs.map((input) => {
      const client = rig.connect(target);
      client.ask(input, 10);
      return client;
    });
    for (let second = 0; second < 6; second++) clients[5].ask('PING\n', 1000);
    expect(clients.map(({ isClosed }) => isClosed)).toEqual([true, true, false, false, false, false]);
  },
);
