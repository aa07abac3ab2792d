import { expect, it } from 'vitest';
import { parseAddresses } from '../../src/base/address.ts';
import { clusterChecksum } from '../../src/server/peers/founders.ts';

/** Nodes with different cluster numbers refuse each other, so these numbers must never change. */
it.each([
  ['127.0.0.1:9001,127.0.0.1:9002,127.0.0.1:9003', 1_667_740_519],
  [' 127.0.0.1:9001, 127.0.0.1:9002,\r\n127.0.0.1:9003,', 1_667_740_519],
  ['::1:9001,::1:9002', 369_911_962],
  ['[::1]:9001,[::1]:9002', 369_911_962],
  ['DB-1:9001,db-2:9001', 460_976_263],
])('the founding members %j give the cluster id %i', (list, checksum) => {
  const parsed = parseAddresses(list);
  expect(parsed.ok ? clusterChecksum(parsed.value) : parsed.why).toBe(checksum);
});
