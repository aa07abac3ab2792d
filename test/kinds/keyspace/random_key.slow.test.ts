/** Clients sample keys with RANDOMKEY, for instance to estimate what a bucket holds. */
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { bytesOf } from '../../../src/kv/requests/division.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import '../../../src/kinds/index.ts';
import { Rig } from '../../lsm/rig.ts';

const DRAWS_PER_KEY = 20;

/** Nine in ten share a long prefix. Halving the range of names would draw the others half of the time. */
function namesOf(count: number): string[] {
  return Array.from({ length: count }, (_none, at) => (at % 10 === 0 ? `user:${at}` : `cache:page:${at}`));
}

function write(machine: StateMachine, bucket: string, names: readonly string[]): void {
  for (const name of names) {
    const set = { type: 'set', bucket, key: utf8(name), value: utf8('value') } as const;
    machine.applyWrite(machine.appliedIndex + 1, { timeMs: 0, write: set }, 'not-wanted');
  }
}

/** How often each key of bucket `b` is drawn, and the most records that a draw has read. */
function draw(machine: StateMachine, draws: number): { counts: Map<string, number>; recordsMax: number } {
  const counts = new Map<string, number>();
  let recordsMax = 0;
  const random = new SimRandom('draws');
  for (let left = draws; left > 0; left--) {
    const read = machine.walk({ type: 'random-key', bucket: 'b', seed: random.below(2 ** 32) });
    let result: Result | null = null;
    let records = 0;
    for (; result === null; records++) result = read.step(1);
    const name = fromUtf8(bytesOf(result) ?? utf8('none'));
    counts.set(name, (counts.get(name) ?? 0) + 1);
    recordsMax = Math.max(recordsMax, records);
  }
  return { counts, recordsMax };
}

describe.each([3, 40, 300])('with %i keys between two other buckets', (count) => {
  it.each(['a memtable', 'tables', 'tables and a memtable', 'a draft'])('draws evenly from %s', (place) => {
    const rig = new Rig('random key');
    const store = rig.open({});
    const stored = new StateMachine(store);
    const names = namesOf(count);
    for (const bucket of ['a', 'c']) write(stored, bucket, namesOf(200));
    const machine = place === 'a draft' ? stored.fork() : stored;
    for (const half of [0, 1]) {
      write(
        machine,
        'b',
        names.filter((_name, at) => at % 2 === half),
      );
      if (place === 'tables' || (place === 'tables and a memtable' && half === 0)) store.flush(() => {});
      rig.settle();
    }
    const { counts, recordsMax } = draw(machine, DRAWS_PER_KEY * count);
    expect([...counts.keys()].sort()).toEqual(names.toSorted());
    const users = [...counts].reduce((sum, [name, drawn]) => sum + (name.startsWith('user') ? drawn : 0), 0);
    if (count === 300) expect(users / (DRAWS_PER_KEY * count)).toBeCloseTo(0.1, 1);
    expect(recordsMax).toBeLessThan(40);
  });
});
