import { expect, it } from 'vitest';
import { hitGlobals, instrument, type Place } from '../../../sim/explore/search/instrument.ts';
import { describePlaces, describeShares, reachOf } from '../../../sim/explore/search/reach.ts';

/** Calls the source's `f`, and returns its result and the kinds of the places that have run. */
function call(source: string, argument: unknown): [unknown, string] {
  const places: Place[] = [];
  const code = instrument('src/kv/sample.ts', source, places);
  const globals = { $hits: [] };
  const result = new Function('globalThis', 'x', `${hitGlobals(places.length)} ${code}; return f(x);`)(
    globals,
    argument,
  );
  return [result, places.flatMap(({ kind }, at) => (globals.$hits[at] ? kind : [])).join(' ')];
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
  expect(call(source, argument)).toEqual([result, kinds]);
});

it('a share counts no borders, is rounded down, and comes with the unreached lines', () => {
  const places: Place[] = [];
  instrument('src/kv/sample.ts', 'function f(x) {\n  if (x < 1)\n    return 1;\n}\n', places);
  const [kv] = reachOf(places, (at) => ['function', 'else'].includes(places[at].kind));
  expect(describeShares([kv])).toBe('kv 66.6 %');
  expect(describePlaces(kv.unreached)).toBe('src/kv/sample.ts: 1 at lines 3\n');
});
