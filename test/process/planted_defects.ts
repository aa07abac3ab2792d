/**
 * Loaded into a node before its program, for `defects.test.ts`. HLEN throws, HGETALL takes memory without end, and a script
 * that returns `defect` ends its thread.
 */
import { isMainThread } from 'node:worker_threads';
import { findOperation } from '../../src/kv/operations/operation.ts';
import { SLICE_COST } from '../../src/kv/slices.ts';
import { Sandbox } from '../../src/script/sandbox/sandbox.ts';

function* hoard(): Generator<number> {
  for (const held: number[][] = []; ; yield SLICE_COST) held.push(Array<number>(100_000).fill(held.length));
}

function plantedDefect(): never {
  throw new TypeError('it quotes a secret');
}

if (isMainThread) {
  await import('../../src/kinds/index.ts');
  Object.assign(findOperation('hash-size') ?? {}, { run: plantedDefect });
  Object.assign(findOperation('hash-all') ?? {}, { run: hoard, list: hoard });
} else {
  const { takeResult } = Sandbox.prototype;
  Sandbox.prototype.takeResult = function (this: Sandbox) {
    const value = takeResult.call(this);
    return value === 'defect' ? plantedDefect() : value;
  };
}
