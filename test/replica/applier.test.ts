/** Limits on the work applied in one turn, during which heartbeats and clients wait. */
import { describe, expect, it } from 'vitest';
import { encodeWrite } from '../../src/kv/operations/write_codec.ts';
import { EntryKind } from '../../src/log/entry.ts';
import { Applier, type ApplierOptions } from '../../src/replica/applier.ts';
import '../../src/kinds/index.ts';

const KIB = 1024;

/** Applies one turn of small committed entries, each of which touches `touchedBytes` of values. */
function applied(entries: number, touchedBytes: number): number[] {
  let appliedIndex = 0;
  let isPlanned = false;
  const options = {
    store: {
      writable: true,
      get appliedIndex() {
        return appliedIndex;
      },
    },
    log: {
      durableIndex: entries,
      entries: (from: number, to: number) =>
        Array.from({ length: to - from }, (_none, at) => ({
          index: from + at,
          term: 1,
          kind: EntryKind.Command,
          payload: encodeWrite({ type: 'tick' }, 0),
        })),
    },
    stateMachine: {
      touchedBytes,
      *begin(index: number) {
        appliedIndex = index;
        yield 1;
        return null;
      },
    },
    raft: { commitIndex: entries },
    tableRepair: { applyLimit: Number.POSITIVE_INFINITY },
    outbox: { isHoldingBack: false },
    snapshots: { isInstalling: false },
    proposals: { holds: () => false, onApplied: () => {} },
    ownEntries: { onApplied: () => {} },
    executed: { find: () => null },
    planTurn: () => {
      isPlanned = true;
    },
  };
  const applier = new Applier(options as unknown as ApplierOptions);
  const turns: number[] = [];
  do {
    isPlanned = false;
    const before = appliedIndex;
    applier.apply();
    turns.push(appliedIndex - before);
  } while (isPlanned);
  return turns;
}

describe('one event-loop turn of the applier', () => {
  it('applies many cheap entries', () => expect(applied(5000, 0)).toEqual([1024, 1024, 1024, 1024, 904]));

  it('ends once its entries have touched 1 MiB of values, however short the entries themselves are', () => {
    expect(applied(10, 400 * KIB)).toEqual([3, 3, 3, 1]);
    expect(applied(3, 16 * KIB * KIB)).toEqual([1, 1, 1]);
  });
});
