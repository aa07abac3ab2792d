import { readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import { describe, expect, it } from 'vitest';
import { MUTANTS } from '../../sim/database/mutants/index.ts';
import { runSeed } from '../../sim/database/world/run.ts';
import { IS_LONG } from '../long.ts';

const STORM_MS = 5000;

describe('the simulated world', () => {
  it('runs a seed the same way twice, event by event', () => {
    for (const [seed, trials] of [
      ['2', IS_LONG ? 'all' : 'none'],
      ['3', 'none'],
      ['any text is a seed', 'none'],
    ] as const) {
      const first = runSeed(seed, { stormMs: STORM_MS, trials });
      const second = runSeed(seed, { stormMs: STORM_MS, trials });
      expect(second).toEqual(first);
      expect(first.failure).toBeNull();
      expect(first.events).toBeGreaterThan(100);
    }
  });

  it('runs different seeds differently', () => {
    const hashes = new Set(
      ['1', '2', '3'].map((seed) => runSeed(seed, { stormMs: 1000, trials: 'none' }).hash),
    );
    expect(hashes.size).toBe(3);
  });

  it('gives the same hash with and without tracing', () => {
    const lines: string[] = [];
    const watched = runSeed('7', { stormMs: 1000, trials: 'none', onLine: (line) => lines.push(line) });
    expect(runSeed('7', { stormMs: 1000, trials: 'none' }).hash).toBe(watched.hash);
    expect(lines.length).toBeGreaterThan(100);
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
