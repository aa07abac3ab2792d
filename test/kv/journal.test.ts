import { expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { ChangeKind, Journal } from '../../src/kv/changes/journal.ts';

function keysOf(journal: Journal): string[] {
  const keys: string[] = [];
  journal.since(journal.start, ({ key }) => {
    keys.push(fromUtf8(key));
    return 'more';
  });
  return keys;
}

it.each([0, 1, 3, 5, 7])(
  'a journal and its fork after %i changes do not see the later ones of the other',
  (count) => {
    const limits = { changes: 5, keyBytes: 1000 };
    const journal = new Journal(0, limits);
    const common = Array.from({ length: count }, (_none, at) => `common${at}`);
    for (const [at, key] of common.entries()) journal.add(at + 1, ChangeKind.Key, utf8(key));
    const fork = journal.fork(limits);
    journal.add(10, ChangeKind.Key, utf8('parent'));
    fork.add(10, ChangeKind.Key, utf8('child'));
    journal.add(11, ChangeKind.Key, utf8('again'));
    expect(keysOf(journal)).toEqual([...common, 'parent', 'again']);
    expect(keysOf(fork)).toEqual([...common, 'child']);
  },
);
