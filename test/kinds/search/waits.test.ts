import { afterEach, expect, it } from 'vitest';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { searcher } from './searcher.ts';
import { times } from './stepped.ts';

afterEach(() => setTinySizes([]));

it('a search gets its whole TIMEOUT for a build, although its connection has waited for an earlier one', () => {
  const { rig, client, search } = searcher();
  client.pipeline(...times(30, (n) => `HSET k${n} n ${n}`));
  setTinySizes(['search-backlog-keys']);
  rig.machine(1).disk.setFaults({ syncUs: { min: 10_000, max: 10_000 } });
  for (const _build of [1, 2]) {
    client.pipeline('FT.DROPINDEX i', 'FT.CREATE i SCHEMA n NUMERIC');
    expect(search('*', 'LIMIT 0 0 TIMEOUT 3000')).toEqual([30]);
    rig.run(3500);
  }
});

it('a short search passes a long one that waits for memory', () => {
  const { rig, client, keys } = searcher();
  client.pipeline('FT.CREATE i SCHEMA n NUMERIC', ...times(600, (n) => `HSET k${n} n ${n}`));
  const others = rig.shardsOf(1).first.stateMachine.readMemory?.open();
  const long = rig.client();
  others?.holdBounded(rig.shardsOf(1).first.stateMachine.readMemory?.readBytesMax ?? 0);
  long.send('FT.AGGREGATE i * GROUPBY 1 @n');
  rig.run(100);
  expect([keys('@n:[7 7]'), long.poll()]).toEqual(['k7', undefined]);
  others?.close();
  expect(long.next()).toHaveLength(601);
});
