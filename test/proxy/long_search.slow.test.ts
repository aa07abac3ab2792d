import { expect, it } from 'vitest';
import { ProxyRig } from './rig.ts';

it('a long reply of a search comes through a proxy, alone and in a pipeline', () => {
  const rig = new ProxyRig(1);
  const [direct, proxied] = [rig.client(), rig.application()];
  direct.pipeline(
    'FT.CREATE i SCHEMA n NUMERIC',
    ...Array.from({ length: 1500 }, (_none, n) => `HSET k${n} n ${n}`),
  );
  const search = 'FT.SEARCH i * LIMIT 0 9999';
  const reply = direct.ask(search);
  expect(reply).toHaveLength(3001);
  expect([proxied.ask(search), ...proxied.pipeline(search, 'HGET k1 n', search)]).toEqual([
    reply,
    reply,
    '1',
    reply,
  ]);
});
