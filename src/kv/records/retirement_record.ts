/** The record of a retired group: the list `[successor, ids, isServing]` in MessagePack. A split copies it, and a restore deletes it. */

import { decode, encode } from '@msgpack/msgpack';
import type { Retirement } from '../../base/retirement.ts';
import { Owner, systemKey } from './key_space.ts';
import type { Cells } from './key_value_store.ts';

export const retirementKey = systemKey(Owner.Retirement, 0);

export function saveRetirement(cells: Pick<Cells, 'put'>, { successor, ids, isServing }: Retirement): void {
  cells.put(retirementKey, encode([successor, ids, isServing]));
}

/** @throws CorruptionError, DiskError */
export function loadRetirement(cells: Pick<Cells, 'get'>): Retirement | undefined {
  const record = cells.get(retirementKey);
  if (record === null) return undefined;
  const [successor, ids, isServing] = decode(new Uint8Array(record)) as [string[], string[], boolean];
  return { successor, ids, isServing };
}
