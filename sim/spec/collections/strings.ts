/** The model of bit commands and of HyperLogLog. No key gets commands of both, since the model lacks a HyperLogLog's bytes. */
import type { Commands } from './arguments.ts';
import { type Keys, read, type Step, sizeOf, write } from './model.ts';
import { addNames } from './sets.ts';

/** Offsets stay below this, so that one integer shows a whole string. */
const BITS_MAX = 48;
const OPERATIONS = {
  AND: (a: number, b: number) => a & b,
  OR: (a: number, b: number) => a | b,
  XOR: (a: number, b: number) => a ^ b,
};

export const BITS: Commands = {
  adding: [
    ({ key, numbers: [number], count, pick }) => {
      const [offset, bit] = [2 * number + (count % 2), pick([0, 1, 1, 1])];
      return write(
        ['SETBIT', key, offset, bit],
        (keys) => grown(keys, key, offset).splice(offset, 1, bit)[0],
      );
    },
  ],
  others: [
    ({ key, numbers: [offset], count }) =>
      write(['BITFIELD', key, 'INCRBY', 'u5', offset, count], (keys) => {
        const bits = grown(keys, key, offset + 4);
        const sum = (numberAt(bits, offset, 5) + count) % 32;
        bits.splice(offset, 5, ...[...sum.toString(2).padStart(5, '0')].map(Number));
        return [sum];
      }),
    ({ key, other, third, pick }) => {
      const name = pick(['AND', 'OR', 'XOR'] as const);
      return write(['BITOP', name, other, key, third], (keys) => {
        const [a, b] = [keys.read(key, 'bits'), keys.read(third, 'bits')];
        const bits = (a.length > b.length ? a : b).map((_bit, at) =>
          OPERATIONS[name](a[at] ?? 0, b[at] ?? 0),
        );
        return keys.replace(other, 'bits', bits) / 8;
      });
    },
    ({ key }) => read(['BITCOUNT', key], (keys) => keys.read(key, 'bits').filter(Boolean).length),
    ({ key }) => read(['BITPOS', key, 1], (keys) => keys.read(key, 'bits').indexOf(1)),
    ({ key }) => allBits(key),
  ],
  whole: (key) => [allBits(key), read(['STRLEN', key], (keys) => keys.read(key, 'bits').length / 8)],
};

export const SKETCHES: Commands = {
  adding: [
    ({ key, names }) =>
      write(['PFADD', key, ...names], (keys) => Math.sign(addNames(keys.open(key, 'sketch'), names))),
  ],
  others: [
    ({ key, other }) =>
      write(['PFMERGE', other, key], (keys) => {
        Object.assign(keys.open(other, 'sketch'), keys.read(key, 'sketch'));
        return 'OK';
      }),
    ({ key, other }) => count([key, other]),
    ({ key }) => count([key]),
  ],
  whole: (key) => [count([key])],
};

function allBits(key: string): Step {
  return read(['BITFIELD_RO', key, 'GET', `u${BITS_MAX}`, 0], (keys) => [
    numberAt(keys.read(key, 'bits'), 0, BITS_MAX),
  ]);
}

/** The key's bits, with enough zero bytes added to hold `offset`. */
function grown(keys: Keys, key: string, offset: number): number[] {
  const bits = keys.open(key, 'bits');
  while (bits.length <= offset || bits.length % 8 !== 0) bits.push(0);
  return bits;
}

function numberAt(bits: readonly number[], offset: number, width: number): number {
  let number = 0;
  for (let at = offset; at < offset + width; at++) number = 2 * number + (bits[at] ?? 0);
  return number;
}

function count(names: readonly string[]): Step {
  return read(['PFCOUNT', ...names], (keys) =>
    sizeOf(Object.assign({}, ...names.map((key) => keys.read(key, 'sketch')))),
  );
}
