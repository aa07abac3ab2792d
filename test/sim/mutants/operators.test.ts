import { describe, expect, it } from 'vitest';
import { changesOf, type Operator } from '../../../sim/database/mutants/generated/operators.ts';
import { parseSource } from '../../../sim/database/mutants/generated/syntax.ts';

/** Returns every text that a single mutation makes of the source. */
function changed(text: string, operator?: Operator): string[] {
  return changesOf(parseSource('src/any.ts', text))
    .filter((change) => operator === undefined || change.operator === operator)
    .map(({ start, end, replacement }) => text.slice(0, start) + replacement + text.slice(end));
}

describe('a generated bug', () => {
  it.each<[Operator, string, string]>([
    ['comparison', 'f(a < b);', 'f(a <= b);'],
    ['comparison', 'f(a === b);', 'f(a !== b);'],
    ['condition', 'if (a.b) f();', 'if (true) f();'],
    ['condition', 'if (a.b) f();', 'if (!(a.b)) f();'],
    ['condition', 'f(a && b);', 'f(b);'],
    ['and-or', 'f(a && b);', 'f(a || b);'],
    ['statement', 'f(); g();', '; g();'],
    ['arguments', 'f(a as A, b);', 'f(b as A, a);'],
    ['constant', 'f(x, 7);', 'f(x, 8);'],
    ['constant', 'f(x, 7);', 'f(x, 0);'],
    ['early-return', '() => { a(); b(); c(); };', '() => { a(); return; b(); c(); };'],
    ['min-max', 'f(Math.min(a, b));', 'f(Math.max(a, b));'],
    ['jump', 'switch (a) { case b: f(); break; case c: g(); }', 'switch (a) { case b: f(); ; case c: g(); }'],
    ['await', 'await f();', 'f();'],
    ['update', 'a[at++] = b;', 'a[at] = b;'],
  ])('may be of the kind %s: %s', (operator, before, after) => {
    expect(changed(before, operator)).toContain(after);
  });

  it.each([
    "assert(a < 3, 'a is small', { a });",
    "sometimes('a rare place');",
    "if (a < 3) rarely('a rarer place');",
    "this.options.logger.log('warn', 'slow', { ms: 7 });",
    "const error = new FormatError('too long', 7);",
    'type A = 7;',
  ])('is never placed in %s', (text) => {
    expect(changed(text)).toEqual([]);
  });

  it.each([
    ['const RETRY_MS = 5;', ['const RETRY_MS = 0;']],
    ['const READ_BYTES = 64 * 2;', ['const READ_BYTES = 0 * 2;', 'const READ_BYTES = 64 * 3;']],
    ['const HEADER_BYTES = 12;', ['const HEADER_BYTES = 13;', 'const HEADER_BYTES = 11;']],
  ])('makes off-by-one changes to exact sizes, but not to durations or large amounts: %s', (text, some) => {
    const all = changed(text);
    for (const one of some) expect(all).toContain(one);
    expect(all).not.toContain('const RETRY_MS = 6;');
    expect(all).not.toContain('const READ_BYTES = 65 * 2;');
  });
});
