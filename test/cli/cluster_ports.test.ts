import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { defaultClusterPort } from '../../src/cli/cluster_ports.ts';
import { freeRange } from '../process/ports.ts';

it('gives `cluster` cluster ports for new data, but not unasked for data from before them', async () => {
  const data = mkdtempSync(join(tmpdir(), 'envelopedb-ports-'));
  onTestFinished(() => rmSync(data, { recursive: true }));
  const free = await freeRange(4);
  const ports = [free - 1000, free - 999];
  const wanted = { data, clear: false, host: '127.0.0.1', ports, reserved: [] };
  mkdirSync(join(data, `node-${ports[0]}`));
  expect(await defaultClusterPort(wanted)).toBe(0);
  expect(await defaultClusterPort({ ...wanted, clear: true })).toBe(free);
  expect(await defaultClusterPort(wanted)).toBe(free);
  expect(await defaultClusterPort({ ...wanted, reserved: [free + 1] })).toBe(free + 2);
});
