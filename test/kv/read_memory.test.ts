/** The admission of what long reads hold. */
import { expect, it } from 'vitest';
import { Refused } from '../../src/kv/records/live_keys.ts';
import { ReadMemory } from '../../src/kv/records/read_memory.ts';

const MIB = 1024 * 1024;

/** One read may hold 80 MiB, the others 10 together, and small ones up to 20. */
function admission() {
  const planned: (() => void)[] = [];
  const memory = new ReadMemory({
    bytes: () => 160 * MIB,
    pinnedBytes: 30 * MIB,
    later: (task) => planned.push(task),
  });
  const resumed: string[] = [];
  const holding = (name: string, bytes: number) => {
    const read = memory.open();
    read.hold(bytes);
    return Object.assign(read, { waits: () => read.pauses(() => resumed.push(name)) });
  };
  const turn = (): string[] => {
    for (const task of planned.splice(0)) task();
    return resumed.splice(0);
  };
  return { memory, resumed, holding, turn };
}

it('lets one large read finish, then the oldest that waits, and a small one pass them', () => {
  const { memory, holding, turn } = admission();
  const [first, second, third, fourth] = ['first', 'second', 'third', 'fourth'].map((name) =>
    holding(name, 6 * MIB),
  );
  const small = holding('small', 1000);
  expect([first, fourth, second, third, small].map((read) => read.waits())).toEqual([
    false,
    true,
    true,
    true,
    false,
  ]);
  first.hold(70 * MIB);
  expect([first.waits(), turn()]).toEqual([false, []]);
  first.close();
  expect(turn()).toEqual(['second']);
  second.close();
  expect(turn()).toEqual(['third', 'fourth']);
  for (const read of [third, fourth, small]) read.close();
  expect([memory.bytes, memory.waitingReads]).toEqual([0, 0]);
});

it('refuses only a read that could not fit alone', () => {
  const { holding } = admission();
  holding('other', 79 * MIB);
  const read = holding('read', 79 * MIB);
  read.holdBounded(8 * MIB);
  read.hold(MIB);
  expect(() => read.hold(1)).toThrow(Refused);
});

it('starts no read while the others keep too many memtables', () => {
  const { memory, resumed, holding, turn } = admission();
  const [old, current] = [{ usedBytes: 16 * MIB }, { usedBytes: 16 * MIB }];
  const reads = [holding('one', 0), holding('other', 0), holding('late', 0)];
  for (const read of reads.slice(0, 2)) read.keep([old]);
  expect(memory.hasRoom).toBe(true);
  reads[2].keep([current]);
  expect([memory.hasRoom, reads[2].waits()]).toEqual([false, false]);
  memory.awaitRoom(() => resumed.push('new'));
  reads[0].close();
  expect(turn()).toEqual([]);
  reads[1].close();
  expect(turn()).toEqual(['new']);
});
