import { expect, it } from 'vitest';
import { WriteLedger } from '../../sim/database/world/checks/write_ledger.ts';
import { utf8 } from '../../src/codec/bytes.ts';

it.each([
  ['nothing is committed', [], false],
  ['its own term is committed in front of it', [1, 2], false],
  ['it is committed', [1, 2, 2, 3], false],
  ['another entry is committed in its place', [1, 1, 1], true],
  ['a later term is committed in front of it', [1, 3], true],
])(
  'the write ledger decides whether the write of entry 3, term 2 may be proposed again when %s',
  (_what, terms, isAllowed) => {
    const ledger = new WriteLedger();
    const write = { type: 'set', bucket: 'default', key: utf8('k'), value: utf8('v') } as const;
    const termAt = (index: number) => terms[index - 1] ?? null;
    ledger.onEntry(3, 2, write, termAt, 0);
    expect(ledger.onEntry(9, 3, write, termAt, terms.length) === null).toBe(isAllowed);
  },
);

it.each([
  [[1, 3, 3], true],
  [[1], false],
])(
  'a deposed leader may propose a write late only if that can no longer commit: terms %j',
  (terms, isAllowed) => {
    const ledger = new WriteLedger();
    const write = { type: 'set', bucket: 'default', key: utf8('k'), value: utf8('v') } as const;
    const termAt = (index: number) => terms[index - 1] ?? null;
    ledger.onEntry(3, 3, write, termAt, 1);
    expect(ledger.onEntry(2, 2, write, termAt, terms.length) === null).toBe(isAllowed);
  },
);
