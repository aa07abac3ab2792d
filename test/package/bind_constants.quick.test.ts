import { expect, it } from 'vitest';
import { bindConstants } from '../../scripts/bind_constants.mjs';

const SOURCE = `import { one,
  two as second } from './numbers.js';
import { witness } from './witness.js';
export const sum = one + second;
export function twice() { return 2 * sum; }
export class Box {}
export { one };`;

it('a module keeps its exports, their names and its lines', async () => {
  const bound = bindConstants(SOURCE);
  const imported = 'data:text/javascript,export const one = 1, two = 2, witness = null';
  const code = bound.replaceAll(/\.\/\w+\.js/g, imported);
  const module = await import(`data:text/javascript;base64,${btoa(code)}`);
  expect(Object.keys(module)).toEqual(['Box', 'one', 'sum', 'twice']);
  expect([module.twice(), module.Box.name]).toEqual([6, 'Box']);
  expect(bound.split('\n')[2]).toBe(SOURCE.split('\n')[2]);
  expect(bound).toContain('second = second$');
});

it('binding a second time changes nothing', () => {
  expect(bindConstants(bindConstants(SOURCE))).toBe(bindConstants(SOURCE));
});

it('an exported variable fails the build', () => {
  expect(() => bindConstants('export let count = 0;')).toThrow('count');
});
