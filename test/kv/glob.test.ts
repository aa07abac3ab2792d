import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { Glob } from '../../src/kv/reads/glob.ts';
import { runs } from '../long.ts';
import { matchesGlob } from './model_glob.ts';

const textOf = (signs: string, maxLength: number) =>
  fc.string({ unit: fc.constantFrom(...signs), maxLength });

describe('a glob pattern', () => {
  it('matches the same keys as the equivalent regular expression', async () => {
    // The padding moves the pattern across the word boundaries of the automaton's bit set.
    const property = fc.property(
      textOf('aab**?[]^-\\', 7),
      textOf('aaabb]^-\\*', 4),
      fc.constantFrom(0, 0, 29, 31, 62),
      (end, rest, padding) => {
        const [pattern, key] = ['?'.repeat(padding) + end, 'x'.repeat(padding) + rest];
        return new Glob(utf8(pattern)).matches(utf8(key)) === matchesGlob(pattern, key);
      },
    );
    await fc.assert(property, { seed: 24, numRuns: runs(10_000) });
  });

  it('reads each byte of a key once, however many stars it has', () => {
    let reads = 0;
    const key = new Proxy(utf8('a'.repeat(5000)), {
      get: (bytes, name) => {
        if (name !== 'length') reads++;
        return Reflect.get(bytes, name);
      },
    });
    expect([new Glob(utf8(`${'*a'.repeat(500)}b`)).matches(key), reads]).toEqual([false, 5000]);
  });
});
