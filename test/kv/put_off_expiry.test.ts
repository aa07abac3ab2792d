/** The sweep puts off an expired key that a transaction has locked. Pruning must leave it the entry by which it returns to the key. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { SLOTS } from '../../src/codec/slots.ts';
import { LOCKED_PAUSE_MS } from '../../src/kv/expiry/sweep.ts';
import { storeKey } from '../../src/kv/records/key_space.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { loneMachine } from '../kinds/lone_machine.ts';
import { CONTEXT } from '../protocol/readable.ts';

const PRUNE: Write = { type: 'tick', pruneFrom: new Uint8Array(0) };

/** Returns whether the key's record is still stored in the end, and how many keys have been reported as expired. */
function afterPruning(lines: readonly string[], prune: Write): [boolean, number] {
  const { store, machine, requestOf } = loneMachine();
  const apply = (timeMs: number, write: object): unknown =>
    machine.applyWrite(store.appliedIndex + 1, { timeMs, write: write as Write }, 'wanted');
  const key = { bucket: CONTEXT.bucket, key: utf8('k') };
  const terms = { home: 0, epoch: 0, patienceMs: 9999, end: SLOTS, guards: [], points: [] };
  apply(1000, { type: 'shard-adopt', first: 0 });
  for (const line of lines) apply(1000, requestOf(line));
  apply(1000, { type: 'txn-prepare', txn: 't', locks: [key], ...terms });
  apply(1100, { type: 'tick' });
  apply(1100, { type: 'txn-commit', txn: 't', others: null });
  apply(1200, prune);
  apply(1100 + LOCKED_PAUSE_MS, { type: 'tick' });
  return [store.has(storeKey(key.bucket, key.key)), machine.expiredKeys];
}

it.each([
  ['a string', ['SET k v PX 50']],
  ['a hash with a field that expires later', ['HSETEX k PX 9000 FIELDS 1 f v', 'PEXPIRE k 50']],
])('sweeps %s that expired while it was locked', (_what, lines) => {
  expect(afterPruning(lines, { ...PRUNE, keepsExpired: true })).toEqual([false, 1]);
});

it("applies an earlier release's pruning entry as that release did", () => {
  expect(afterPruning(['SET k v PX 50'], PRUNE)).toEqual([true, 0]);
});
