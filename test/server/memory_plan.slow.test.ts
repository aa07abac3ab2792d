import { expect, it } from 'vitest';
import { tuningOf } from '../../src/cli/settings.ts';
import { HEAP_GROWTH, leastBudget, memoryPlan } from '../../src/server/options/memory_plan.ts';
import { ServerRig } from './rig.ts';

const MIB = 1024 * 1024;

it.each([
  [200, 0],
  [212, 2],
  [512, 16],
  [1024, 32],
  [2048, 64],
  [65_536, 128],
])('divides all of %i MiB, with %i MiB for resident records', (budget, resident) => {
  const plan = memoryPlan({ memoryBytes: budget * MIB });
  expect(plan.resident_set).toBe(HEAP_GROWTH * resident * MIB);
  expect(Object.values(plan).reduce((sum, bytes) => sum + bytes)).toBe(budget * MIB);
});

it('names the least budget that a node keeps', () => {
  const least = leastBudget({ memoryBytes: 200 * MIB }, 'keeps');
  expect([least / MIB, memoryPlan({ memoryBytes: least }).runtime / MIB]).toEqual([396, 160]);
  expect(leastBudget({ memoryBytes: 512 * MIB }, 'keeps')).toBe(512 * MIB);
});

it.each([
  [{}, 2048, 1536],
  [{}, 128, 200],
  [{ 'page-cache-bytes': 1024 * MIB }, 4096, 2048],
  [{ 'memory-bytes': 512 * MIB }, 2048, 512],
])('with %j in a container of %i MiB the budget is %i MiB', (values, limit, budget) => {
  expect(tuningOf(values, limit * MIB).memoryBytes).toBe(budget * MIB);
});

it('gives a node the planned resident set, and reports its use', () => {
  const rig = new ServerRig(1, { memoryBytes: 512 * MIB });
  const client = rig.connect(rig.leader());
  for (const field of 'abc') client.ask(`HSET h ${field} v\n`);
  const status = rig.machine(1).node?.status();
  expect(status).toMatchObject({ resident_bytes_max: 16 * MIB, resident_evictions: 0 });
  expect(status?.resident_bytes).toBeGreaterThan(0);
});
