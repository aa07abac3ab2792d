import { expect, it } from 'vitest';
import { Instant } from '../../src/tools/exchange/read_instant.ts';
import { formatRedis } from '../../src/tools/exchange/redis_format.ts';
import { ShardRig } from '../shards/rig.ts';
import { linkThrough } from './simulated_link.ts';

it('a file of Redis commands gives a field no later deadline than Redis takes', async () => {
  const rig = new ShardRig(1);
  rig.client().ask('HSETEX h EXAT 253402300799 FIELDS 1 f v');
  const options = { scope: 'BUCKET', prefix: Buffer.alloc(0), warn: expect.fail } as const;
  const { instant } = await Instant.open(linkThrough(rig.connect(1)), options, async () => null);
  const last = (await Array.fromAsync(instant.pages())).flatMap(({ records }) => records).at(-1);
  expect(last).toMatchObject({ fields: { expires_at_ms: 253_402_300_799_000 } });
  expect(`${last && formatRedis(last)}`).toContain(`\r\n${2 ** 46 - 1}\r\n`);
});
