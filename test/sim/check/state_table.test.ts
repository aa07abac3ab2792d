import { expect, it } from 'vitest';
import { CHECK_DEFAULTS, checkCalls } from '../../../sim/check/check_calls.ts';
import type { Call } from '../../../sim/check/model.ts';
import { StateTable } from '../../../sim/check/state_table.ts';
import { SimRandom } from '../../../sim/env/random.ts';

it.each([1, 2, 16, 17, 256, 257, 700])('a table of %i slots numbers states as arrays compare', (slots) => {
  const random = new SimRandom(`states ${slots}`);
  const table = new StateTable(slots);
  const used = [0, slots - 1, random.below(slots)];
  const empty = Array.from({ length: slots }, (): string | null => null);
  const numbers = new Map<string, number>();
  let [values, state] = [empty, table.of(empty)];
  for (let step = 0; step < 100; step++) {
    const [slot, value] = [random.pick(used), random.pick([null, '', '0:0', 'a'])];
    values = values.with(slot, value);
    state = table.with(state, slot, value);
    expect([table.of(values), table.get(state, slot), table.valuesOf(state)]).toEqual([state, value, values]);
    numbers.set(JSON.stringify(values), state);
    const changes: unknown[] = [];
    table.someChange(state, table.of(empty), (...change) => changes.push(change) < 0);
    expect(changes).toEqual([...values.entries()].filter(([, one]) => one !== null));
  }
  expect(new Set(numbers.values()).size).toBe(numbers.size);
});

it('transactions that join thousands of keys need little memory each', () => {
  const count = 3000;
  const calls = Array.from({ length: count }, (_none, id): Call => {
    const steps = [
      { type: 'write', key: `k${id}`, value: '1' },
      { type: 'read', key: `k${id + 1}` },
    ] as const;
    const result = { type: 'ok', value: [{ type: 'ok' }, { type: 'ok', value: null }] } as const;
    return {
      id,
      process: 0,
      call: 2 * id,
      return: 2 * id + 1,
      op: { type: 'transaction', guards: [], steps },
      result,
    };
  });
  expect(checkCalls(calls, { ...CHECK_DEFAULTS, cellsMax: 200 * count }).type).toBe('linearizable');
});
