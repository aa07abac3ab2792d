/** Stopping a replica during a long read. */
import { expect, it } from 'vitest';
import '../../src/kinds/index.ts';
import { SimClock } from '../../sim/env/clock.ts';
import { SimProcess } from '../../sim/env/process.ts';
import { Scheduler } from '../../sim/env/scheduler.ts';
import type { Result } from '../../src/kv/requests/result.ts';
import type { GroupTime } from '../../src/replica/group_time.ts';
import { ReplicaReads } from '../../src/replica/replica_reads.ts';

it('answers and releases a running long read when the replica stops', () => {
  const scheduler = new Scheduler();
  const clock = new SimClock(scheduler, new SimProcess('node', scheduler), { offsetMs: 0, driftPpm: 0 });
  let asked = 0;
  let steps = 0;
  let cancelled = 0;
  const reads = new ReplicaReads({
    raft: { readIndex: (id) => (asked = id), commitIndex: 1, leader: 1 },
    store: { appliedIndex: 1 },
    stateMachine: {
      touchedBytes: 0,
      readInSlices: () => ({ type: 'ok' }),
      readLong: () => ({
        step: () => {
          steps++;
          return null;
        },
        cancel: () => cancelled++,
      }),
    },
    clock,
    time: { nowMs: () => 0 } as unknown as GroupTime,
    answerTimeoutMs: 1000,
    staleWaitMs: 100,
    refusal: () => null,
    planTurn: () => {},
  });
  const answers: (Result | null)[] = [];
  reads.add('round', [{ type: 'list-buckets' }], ({ refusal }) => answers.push(refusal));
  reads.ask(0);
  reads.review([{ id: asked, index: 1 }], 0);
  for (let n = 0; n < 5; n++) scheduler.stepUntil(1000);
  expect(steps).toBe(6);
  expect(answers).toEqual([]);
  expect(reads.isIdle).toBe(false);
  reads.stop();
  expect(answers).toMatchObject([{ type: 'error', message: 'the node is stopping' }]);
  expect(cancelled).toBe(1);
  expect(reads.isIdle).toBe(true);
  scheduler.runUntil(10_000);
  expect([steps, cancelled, answers.length]).toEqual([6, 1, 1]);
});
