import { expect, it } from 'vitest';
import { hitGlobals, instrument, type Place } from '../../../sim/database/explore/search/instrument.ts';
import { describePlaces, describeShares, reachOf } from '../../../sim/database/explore/search/reach.ts';

/** Calls the source's `f`, and returns its result, the kinds of the branches and borders that have run, and its cases. */
function call(source: string, argument: unknown): [unknown, string, number[]] {
  const places: Place[] = [];
  const code = instrument('src/kv/sample.ts', source, places, 'cases');
  const globals = { $hits: [] };
  const result = new Function('globalThis', 'x', `${hitGlobals(places.length)} ${code}; return f(x);`)(
    globals,
    argument,
  );
  return [
    result,
    places.flatMap(({ kind }, at) => (globals.$hits[at] & 1 && kind !== 'value' ? kind : [])).join(' '),
    [...globals.$hits],
  ];
}

it.each([
  ['function f(x: number) { if (x) return 1; return 2; }', 1, 1, 'function then'],
  ['function f(x: number) { if (x) return 1; return 2; }', 0, 2, 'function else'],
  ['const f = (x) => (x ? { a: 1 } : null)', 1, { a: 1 }, 'function then'],
  ['const f = (x) => ({ x })', 1, { x: 1 }, 'function'],
  ['const f = (x) => x ?? 5', 0, 0, 'function'],
  ['const f = (x) => x || (x ?? 5)', null, 5, 'function operand operand'],
  ['function f(x) { switch (x) { case 1: case 2: return 3; default: return 4; } }', 1, 3, 'function case'],
  ['function f(x) { try { return x.y; } catch {} }', null, undefined, 'function catch'],
  ['const f = (x) => x < 3', 2, true, 'function'],
  ['const f = (x) => x < 3', 3, false, 'function border'],
  ['const f = (x) => [x++ < x++, x]', 1, [true, 3], 'function'],
  ['const f = (x) => x > (9 < 1 ? 9 : 1)', 5, true, 'function else'],
  ["const f = (x) => 'é😀' && x", 7, 7, 'function operand'],
])('%s keeps its result for %j, and notes its places', (source, argument, result, kinds) => {
  expect(call(source, argument).slice(0, 2)).toEqual([result, kinds]);
});

it.each([
  [
    'two branches in one call',
    'function f(x) { if (x.a) x.a++; if (x.b) x.b++; }',
    [{ a: 1 }, { b: 1 }],
    { a: 1, b: 1 },
  ],
  ['a zero', 'const f = (x) => x.n ?? 5', [{}, { n: 7 }], { n: 0 }],
  ['a number beside a border', 'const f = (x) => x > 50', [10, 50, 90], 51],
  [
    'a single item',
    'function f(x) { for (const one of x.all); }',
    [{ all: [] }, { all: [1, 2, 3] }],
    { all: [1] },
  ],
  [
    'another error',
    'function f(x) {}',
    [{ type: 'error', code: 'invalid' }],
    { type: 'error', code: 'aborted' },
  ],
])('%s is a new case, though it takes no new branch', (_what, source, earlier, argument) => {
  const runs = earlier.map((one) => call(source, one)[2]);
  const isNew = (bits: number, place: number) => runs.reduce((rest, hits) => rest & ~hits[place], bits) !== 0;
  expect(call(source, argument)[2].some(isNew)).toBe(true);
});

it('sizes that are alike are one case', () => {
  expect(call('function f(x) {}', 20)).toEqual(call('function f(x) {}', 90));
});

it('a share counts no borders, is rounded down, and comes with the unreached lines', () => {
  const places: Place[] = [];
  instrument('src/kv/sample.ts', 'function f(x) {\n  if (x < 1)\n    return 1;\n}\n', places, 'cases');
  const [kv] = reachOf(places, (at) => ['function', 'else'].includes(places[at].kind));
  expect(describeShares([kv])).toBe('kv 66.6 %');
  expect(describePlaces(kv.unreached)).toBe('src/kv/sample.ts: 1 at lines 3\n');
});
