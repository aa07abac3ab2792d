/** Replicas flush, compact and crash at different times, and only some compute replies. Their stores must still be equal. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import '../../src/kinds/index.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { type Effects, evaluate } from '../../src/kv/evaluation/evaluation.ts';
import { decodeWrite, encodeWrite, withTimeOf } from '../../src/kv/operations/write_codec.ts';
import type { Point } from '../../src/kv/requests/request.ts';
import { isWork } from '../../src/kv/slices.ts';
import { StateDigest } from '../../src/kv/state_digest.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { DEFAULT_SCRIPT_LIMITS } from '../../src/kv/transactions/script_limits.ts';
import { finish } from '../../src/kv/work.ts';
import type { Store } from '../../src/lsm/store.ts';
import { request } from '../kinds/collection/random_log.ts';
import { runs } from '../long.ts';
import { Rig, TINY } from '../lsm/rig.ts';
import { type LogEntry, log, pointRead, pointWrite } from './arbitrary_writes.ts';

function contents(store: Store): string[] {
  const rows: string[] = [];
  const iterator = store.iterator();
  while (iterator.next()) {
    rows.push(
      `${Buffer.from(iterator.key()).toString('latin1')} = ${Buffer.from(iterator.value()).toString('latin1')}`,
    );
  }
  iterator.close();
  return rows;
}

function apply(
  machine: StateMachine,
  index: number,
  entry: LogEntry,
  result: 'wanted' | 'not-wanted',
): string {
  return JSON.stringify(
    machine.apply(index, encodeWrite(entry.write, entry.timeMs), result),
    (_key, value) => (typeof value === 'bigint' ? value.toString() : (value as unknown)),
  );
}

describe('the same log', () => {
  it('gives the same bytes and replies on stores that flush and compact at different times', async () => {
    await fc.assert(
      fc.property(log, fc.nat({ max: 5 }), (entries, pace) => {
        const small = new Rig('small');
        const large = new Rig('large');
        const smallStore = small.open(TINY);
        const largeStore = large.open({ ...TINY, memtableBytes: 1024 * 1024 });
        const a = new StateMachine(smallStore);
        const b = new StateMachine(largeStore);
        for (const [at, entry] of entries.entries()) {
          const wanted = apply(a, at + 1, entry, 'wanted');
          const other = at % 3 === 0 ? 'not-wanted' : 'wanted';
          const answer = apply(b, at + 1, entry, other);
          if (other === 'wanted') expect(answer).toBe(wanted);
          small.steps(pace);
        }
        expect(contents(smallStore)).toEqual(contents(largeStore));
        expect(a.nowMs).toBe(b.nowMs);
      }),
      { numRuns: runs(60) },
    );
  });

  it('gives the same bytes and replies when a replica crashes and replays the entries that it had not flushed', async () => {
    await fc.assert(
      fc.property(log, fc.array(fc.nat({ max: 44 }), { minLength: 1, maxLength: 4 }), (entries, crashes) => {
        const calm = new Rig('calm');
        const crashing = new Rig('crashing');
        const calmStore = calm.open({ ...TINY, memtableBytes: 1024 * 1024 });
        let store = crashing.open(TINY);
        const a = new StateMachine(calmStore);
        let b = new StateMachine(store);
        const answers: string[] = [];
        for (const [at, entry] of entries.entries()) {
          answers.push(apply(a, at + 1, entry, 'wanted'));
          if (crashes.includes(at)) {
            crashing.crash();
            store = crashing.open(TINY);
            b = new StateMachine(store);
          }
          for (let index = store.appliedIndex + 1; index <= at + 1; index++) {
            const again = entries[index - 1];
            if (again !== undefined) expect(apply(b, index, again, 'wanted')).toBe(answers[index - 1]);
            // Usually the pending flush finishes. Sometimes the crash interrupts it.
            if (index % 7 === 0) crashing.settle();
            else crashing.steps(2);
          }
        }
        expect(contents(store)).toEqual(contents(calmStore));
        expect(b.nowMs).toBe(a.nowMs);
      }),
      { numRuns: runs(60) },
    );
  });

  it('is unchanged by encoding and decoding its entries', async () => {
    await fc.assert(
      fc.property(log, (entries) => {
        for (const { write, timeMs } of entries) {
          expect(decodeWrite(encodeWrite(write, timeMs))).toEqual({ write, timeMs });
        }
      }),
    );
  });
});

const OPTIONS = {
  interpret: () => expect.unreachable(),
  clock: { monotonicMs: () => 0 },
  limits: DEFAULT_SCRIPT_LIMITS,
};

it('a leader that adopts an evaluation gets the records and the digest of a follower that executes its entry', async () => {
  const program = fc.array(fc.oneof(pointWrite, pointRead), { minLength: 1, maxLength: 4 });
  const replicaOf = (entries: readonly LogEntry[]) => {
    const store = new Rig('adopting').open({ ...TINY, memtableBytes: 1024 * 1024 });
    const digest = new StateDigest(1);
    const machine = new StateMachine(store, undefined, 'throw', digest);
    for (const [at, entry] of entries.entries()) apply(machine, at + 1, entry, 'not-wanted');
    const state = () => {
      digest.settle();
      return [machine.nowMs, machine.isTickDue(machine.nowMs + 20), digest.windows.at(-1), contents(store)];
    };
    return { machine, state };
  };
  let adoptions = 0;
  await fc.assert(
    fc.property(log, fc.array(program, { minLength: 5 }), (entries, programs) => {
      const [leader, follower] = [replicaOf(entries), replicaOf(entries)];
      for (const steps of programs) {
        const index = leader.machine.appliedIndex + 1;
        const timeMs = entries[0].timeMs + 7 * index;
        const block = { type: 'program', guards: [], steps } as const;
        const { write, attempt } = effectsOf(leader.machine, block, { ...OPTIONS, index, timeMs });
        if (attempt === undefined || write === null) continue;
        const payload = encodeWrite(write, timeMs);
        leader.machine.applyWrite(index, { ...withTimeOf(payload, write), executed: attempt }, 'not-wanted');
        follower.machine.apply(index, payload, 'not-wanted');
        expect(leader.state()).toEqual(follower.state());
        adoptions++;
      }
    }),
    { numRuns: runs(30) },
  );
  expect(adoptions).toBeGreaterThan(10);
});

it('the entry of an evaluation passes the limit of bytes that a transaction looks up', () => {
  const machine = new StateMachine(new Rig('limit').open({ ...TINY, memtableBytes: 256 * 1024 * 1024 }));
  const big = {
    type: 'set',
    bucket: 'b',
    key: utf8('big'),
    value: new Uint8Array(15 * 1024 * 1024),
  } as const;
  machine.apply(1, encodeWrite(big, 0), 'not-wanted');
  const copies = [request('COPY', 'big', 'c'), request('COPY', 'big', 'd')];
  const steps = [...Array<Point>(10).fill(request('SETNX', 'big', 'x')), ...copies];
  const options = { ...OPTIONS, index: 2, timeMs: 0 };
  const { write } = effectsOf(machine, { type: 'program', guards: [], steps }, options);
  expect(write && machine.apply(2, encodeWrite(write, 0), 'wanted')).toMatchObject({ branch: 'success' });
});

function effectsOf(...args: Parameters<typeof evaluate>): Effects {
  const started = evaluate(...args);
  return isWork(started) ? finish(started) : started;
}
