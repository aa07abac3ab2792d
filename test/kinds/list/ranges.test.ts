import { expect, it } from 'vitest';
import { ShardRig } from '../../shards/rig.ts';

it('answers a range over leaves and long elements alike, whichever way it is asked', () => {
  const rig = new ShardRig(3);
  const lengths = [1, 2, 3, 4, 9, 10, 63, 64, 99, 100, 128, 129, 512, 513, 2000];
  const elements = Array.from({ length: 400 }, (_none, at) =>
    `${at}.`.repeat(1000).slice(0, at < 200 ? 3 : lengths[at % lengths.length]),
  );
  rig.client().ask(`RPUSH list ${elements.join(' ')}`);
  for (const client of [1, 2, 3].map((node) => rig.client(node))) {
    for (const [start, stop] of [
      [0, 399],
      [5, 4],
      [7, 8],
      [127, 128],
      [190, 208],
      [208, 208],
      [209, 500],
    ]) {
      const [range, expected] = [`LRANGE list ${start} ${stop}`, elements.slice(start, stop + 1)];
      expect(client.ask(range)).toEqual(expected);
      expect(client.pipeline('SET a 1', range, 'SET a 2')[1]).toEqual(expected);
      expect(client.pipeline('MULTI', range, 'EXEC')[2]).toEqual([expected]);
    }
  }
});
