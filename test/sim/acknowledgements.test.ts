import { describe, expect, it } from 'vitest';
import { History, type Operation } from '../../sim/check/history.ts';
import { AcknowledgedWrites, refusedButCommitted } from '../../sim/database/world/checks/acknowledgements.ts';

function set(value: string): Operation {
  return new History().invoke(1, '0/k', 'set', value, 0);
}

/** Finds a value's index in a fake log. */
function committed(entries: Record<string, number>) {
  return (bucket: string, key: string, value: string): number | null =>
    bucket === 'default' && key === 'k' ? (entries[value] ?? null) : null;
}

describe('acknowledged writes', () => {
  it('must already be committed', () => {
    const writes = new AcknowledgedWrites(committed({ a: 3 }));
    expect(writes.add(set('a'))).toBeNull();
    expect(writes.add(set('b'))).toContain('was acknowledged and is not committed');
  });

  it('must be committed in the order of their connection', () => {
    const writes = new AcknowledgedWrites(committed({ a: 3, b: 2, c: 3 }));
    expect(writes.add(set('a'))).toBeNull();
    expect(writes.add(set('b'))).toContain('is entry 2, and what its client asked before is entry 3');
    expect(writes.add(set('c'))).toBeNull();
  });

  it('are not checked if no unique value identifies them', () => {
    const history = new History();
    const writes = new AcknowledgedWrites(committed({}));
    expect(writes.add(history.invoke(1, '0/k', 'get', null, 0))).toBeNull();
    expect(writes.add(history.invoke(1, '0/n', 'increment', '5', 0))).toBeNull();
  });
});

describe('refused writes', () => {
  it('are never committed', () => {
    expect(refusedButCommitted([set('a')], committed({ b: 1 }))).toBeNull();
    expect(refusedButCommitted([set('b'), set('a')], committed({ a: 1 }))).toBe(
      'set 0/k was refused, and is entry 1',
    );
  });
});
