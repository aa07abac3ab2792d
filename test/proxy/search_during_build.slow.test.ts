import { afterEach, expect, it } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { ProxyRig } from './rig.ts';

afterEach(() => setTinySizes([]));

it.each([1, 2])('a search waits for a first build that outlasts all timeouts, with %i shards', (shards) => {
  setTinySizes(['search-backlog-keys']);
  const rig = new ProxyRig(shards);
  const count = 150 * shards;
  const [direct, proxied, hurried] = [rig.client(), rig.application(), rig.client()];
  direct.pipeline(...Array.from({ length: count }, (_none, at) => `HSET k${at} t word`));
  for (const { disk } of rig.machines) disk.setFaults({ syncUs: { min: 100_000, max: 100_000 } });
  expect(direct.ask('FT.CREATE i SCHEMA t TEXT')).toBe('OK');
  for (const client of [direct, proxied]) client.send('FT.SEARCH i word LIMIT 0 0', 'HGET k1 t');
  hurried.send('FT.SEARCH i word TIMEOUT 500');
  rig.run(11_000);
  expect([direct.poll(), proxied.poll()]).toEqual([undefined, undefined]);
  expect(hurried.poll()).toMatch(/^-TRYAGAIN the search index is still reading/);
  for (const client of [direct, proxied]) expect([client.next(), client.next()]).toEqual([[count], 'word']);
});
