import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import type { KeyValueStore } from '../../src/kv/records/key_value_store.ts';
import { LiveKeys, type MachineState } from '../../src/kv/records/live_keys.ts';
import '../../src/kinds/index.ts';

it('reports a stored value of an unknown data type as corruption', () => {
  const find = (firstByte: number) => {
    const store = { peek: () => Uint8Array.of(firstByte, 1, 1) } as unknown as KeyValueStore;
    const state = { nowMs: 0, drops: new Map() } as MachineState;
    return new LiveKeys(store, state).find('b', utf8('k'));
  };
  expect([find(1)?.tag, find(5)?.tag]).toEqual([0, 1]);
  expect(() => find(161)).toThrow(/unknown kind 40/);
});
