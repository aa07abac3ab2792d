import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { compact, scanJson } from '../../../src/kinds/json/json_scan.ts';
import { SLICE_COST } from '../../../src/kv/slices.ts';
import { finish, type Work } from '../../../src/kv/work.ts';
import { runs } from '../../long.ts';

const TOKENS = [
  ...'{}[],:"\\ \n\t\r\u0001\u00a0\ufeff-+.0e1Eu/',
  'true',
  'nul',
  'null',
  '"a"',
  '"\\u00e9"',
  '"\\x"',
];
const edited = fc
  .tuple(fc.json({ maxDepth: 3 }), fc.nat(), fc.constantFrom('', ...TOKENS), fc.nat(2))
  .map(
    ([text, at, put, cut]) => text.slice(0, at % text.length) + put + text.slice((at % text.length) + cut),
  );
const jumbled = fc.array(fc.constantFrom(...TOKENS), { maxLength: 7 }).map((tokens) => tokens.join(''));

function parses(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

it('the JSON scanner accepts exactly what JSON.parse accepts', async () => {
  const agrees = (text: string) => (finish(scanJson(text, ['a', 0])) !== null) === parses(text);
  await fc.assert(fc.property(fc.oneof(edited, jumbled), agrees), { seed: 31, numRuns: runs(5000) });
});

it.each([
  ['{"a":{"b":1},"a":{"c":2}}', ['a', 'b'], null],
  ['{"a":{"b":1},"a":2}', ['a', 'b'], null],
  ['{"a":2,"\\u0061":{"b": [1] }}', ['a', 'b'], '[1]'],
  ['{"0":1}', [0], null],
  ['[1]', ['0'], null],
  ['[[0,1],[2,3]]', [1, 0], '2'],
])('scanning %s for path %j finds %j', (text, steps, expected) => {
  const part = finish(scanJson(text, steps))?.part;
  expect(part && text.slice(part.start, part.end)).toBe(expected);
});

it('scans and compacts a long document in short slices, at a cost that does not grow with the path', () => {
  const text = `${'['.repeat(500)}${'{"a": 1}, '.repeat(100_000)}0${']'.repeat(500)}`;
  const costs = (work: Work<unknown>): number[] => [...work].map(Number);
  const deep = costs(scanJson(text, Array(499).fill(0)));
  expect(deep).toEqual(costs(scanJson(text, [])));
  expect(Math.max(...deep, ...costs(compact(text)))).toBeLessThan(SLICE_COST / 10);
  expect(finish(compact(text))).toBe(JSON.stringify(JSON.parse(text)));
});
