import { readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { MUTANTS } from '../../sim/database/mutants/index.ts';
import { runSeed } from '../../sim/database/world/run.ts';

const STORM_MS = 5000;

describe('the simulated world', () => {
  it('runs a seed the same way twice, with and without tracing, and other seeds differently', () => {
    const hashes = new Set<string>();
    for (const seed of ['2', '3', 'any text is a seed']) {
      let lines = 0;
      const first = runSeed(seed, { stormMs: STORM_MS });
      expect(runSeed(seed, { stormMs: STORM_MS, onLine: () => lines++ })).toEqual(first);
      expect(first.failure).toBeNull();
      expect(Math.min(first.events, lines)).toBeGreaterThan(100);
      hashes.add(first.hash);
    }
    expect(hashes.size).toBe(3);
  });
});

describe('planted bugs', () => {
  it('each match exactly one place in the sources, and compile', () => {
    for (const { name, file, find, replace } of MUTANTS) {
      const source = readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8');
      expect(`${name}: ${source.split(find).length - 1}`).toBe(`${name}: 1`);
      transformSync(
        source.replace(find, () => replace),
        { loader: 'ts', sourcefile: name },
      );
    }
    expect(new Set(MUTANTS.map(({ name }) => name)).size).toBe(MUTANTS.length);
  });
});
