import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { defaultClusterPort } from '../../src/cli/cluster_ports.ts';
import { freeRange } from '../process/ports.ts';
import { scratchFolder } from '../scratch_folder.ts';

it('gives `cluster` cluster ports for new data, but not unasked for data from before them', async () => {
  const data = scratchFolder();
  const free = await freeRange(4);
  const ports = [free - 1000, free - 999];
  const wanted = { data, clear: false, host: '127.0.0.1', ports, reserved: [] };
  mkdirSync(join(data, `node-${ports[0]}`));
  expect(await defaultClusterPort(wanted)).toBe(0);
  expect(await defaultClusterPort({ ...wanted, clear: true })).toBe(free);
  expect(await defaultClusterPort(wanted)).toBe(free);
  expect(await defaultClusterPort({ ...wanted, reserved: [free + 1] })).toBe(free + 2);
});
