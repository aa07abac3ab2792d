/** Four clients write and read values of the largest size. `steady_term.ts` sets up the cluster. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { IS_LONG } from '../long.ts';
import type { ProcessCluster } from './cluster.ts';
import { inOneTerm, startWatched } from './steady_term.ts';

const CLIENTS = [0, 1, 2, 3];
const ROUNDS = IS_LONG ? 2 : 1;

let cluster: ProcessCluster;

beforeAll(async () => {
  cluster = await startWatched();
});

afterAll(() => cluster.stop());

it.each([...(IS_LONG ? ['the leader'] : []), 'followers'])(
  'values of 16 MiB through %s cause no election and no lost connection',
  async (way) => {
    await inOneTerm(cluster, async (leader) => {
      const ports = cluster.ports.filter((port) => (port === leader) === (way === 'the leader'));
      const clients = await Promise.all(CLIENTS.map((at) => cluster.connect(ports[at % ports.length])));
      await Promise.all(
        clients.map(async (client, at) => {
          const value = Buffer.alloc(DEFAULT_LIMITS.valueBytes, `${way} ${at}`);
          for (let round = 0; round < ROUNDS; round++) await client.set(`k${at}`, value);
          expect(value.equals((await client.get(`k${at}`)) ?? Buffer.alloc(0))).toBe(true);
          client.close();
        }),
      );
      expect(cluster.log).not.toContain('unreachable');
    });
  },
);
