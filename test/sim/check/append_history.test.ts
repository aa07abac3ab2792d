import { expect, it } from 'vitest';
import { type AppendTransaction, checkAppends } from '../../../sim/check/append_history.ts';

/** Appends its name to the keys in `appended`, after reading `read`. */
function done(
  name: string,
  startUs: number,
  endUs: number,
  appended: string,
  read: Record<string, string> = {},
): AppendTransaction {
  const appends = [...appended].map((key) => ({ key, word: `${name};` }));
  return {
    name,
    startUs,
    endUs,
    outcome: 'done',
    appends,
    reads: Object.entries(read).map(([key, value]) => ({ key, value })),
  };
}

const first = done('1', 0, 10, 'ab');

it.each<[string, AppendTransaction[], string, string, RegExp | null]>([
  ['a serial history', [first, done('2', 20, 30, 'a', { b: '1;' })], '1;2;', '1;', null],
  ['a concurrent read of the old state', [first, done('2', 5, 30, '', { a: '', b: '' })], '1;', '1;', null],
  ['an unknown write that never happened', [{ ...first, outcome: 'unknown' }], '', '', null],
  ['a read of half a transaction', [first, done('2', 5, 30, '', { a: '1;', b: '' })], '1;', '1;', /no order/],
  ['a stale read', [first, done('2', 20, 30, '', { a: '' })], '1;', '1;', /ended before the start of/],
  ['write skew', [done('1', 0, 9, 'a', { b: '' }), done('2', 0, 9, 'b', { a: '' })], '1;', '2;', /no order/],
  ['opposite orders in two keys', [first, done('2', 0, 10, 'ab')], '1;2;', '2;1;', /no order/],
  ['a pipeline out of order', [first, { ...done('2', 0, 10, 'a'), after: first }], '2;1;', '1;', /pipelined/],
  ['a lost write', [first], '', '', /was acknowledged/],
  ['half a transaction', [{ ...first, outcome: 'unknown' }], '1;', '', /in part/],
  ['a torn read', [first, done('2', 5, 30, '', { a: '1' })], '1;', '1;', /read '1' in a/],
  ['a torn final value', [first], '1;2', '1;', /middle of a word/],
  ['a read of its own later append', [done('1', 0, 9, 'a', { a: '1;' })], '1;', '', /own later append/],
  ['a doubled write', [first], '1;1;', '1;', /twice/],
  ['a refused write that happened', [{ ...first, outcome: 'refused' }], '1;', '1;', /refused/],
  [
    'a read of an aborted write',
    [{ ...first, outcome: 'unknown' }, done('2', 0, 9, '', { a: '1;' })],
    '',
    '',
    /read '1;'/,
  ],
])('judges %s', (_name, history, a, b, verdict) => {
  expect(checkAppends(history, new Map(Object.entries({ a, b })))).toEqual(
    verdict && expect.stringMatching(verdict),
  );
});
