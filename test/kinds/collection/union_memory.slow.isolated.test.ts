import { expect, it } from 'vitest';
import { collectGarbage } from '../../../src/cli/heap.ts';
import type { Write } from '../../../src/kv/requests/request.ts';
import { isWork } from '../../../src/kv/slices.ts';
import { loneMachine } from '../lone_machine.ts';

const MEMBER_BYTES = 200_000;
const MEMBERS = 24;

function heldBytes(): number {
  // The second collection waits until the first has freed its buffers.
  collectGarbage();
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

it('a union of sets with long members holds much less than its inputs', () => {
  const { run, requestOf, machine, store } = loneMachine();
  const keys = Array.from({ length: 8 }, (_none, at) => `s${at}`);
  for (const key of keys)
    for (let at = 0; at < MEMBERS; at++) run(`SADD ${key} ${`${at}`.padEnd(MEMBER_BYTES, 'm')}`);
  const write = requestOf(`SUNIONSTORE all ${keys.join(' ')}`) as Write;
  const before = heldBytes();
  let most = before;
  const work = machine.begin(store.appliedIndex + 1, { timeMs: 1, write }, 'wanted');
  if (!isWork(work)) return expect.fail('a long union pauses');
  for (let step = 0; !work.next().done; step++) if (step % 4 === 0) most = Math.max(most, heldBytes());
  expect(run('SCARD all')).toMatchObject({ count: MEMBERS });
  expect(most - before).toBeLessThan(0.5 * keys.length * MEMBERS * MEMBER_BYTES);
});
