// Sizes are declared when their modules load.
import { AUDITED_PROFILES } from '../../sim/database/world/audit/profiles.ts';
import '../../src/server/node/node.ts';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { drawOptions } from '../../sim/database/world/draw_options.ts';
import { NO_FAULTS, type WorldOptions } from '../../sim/database/world/options.ts';
import { optionsProblem } from '../../sim/database/world/options_shape.ts';
import { SimRandom } from '../../sim/env/random.ts';

/** The number of seeds in a short campaign. */
const SEEDS = 1500;
const drawn = Array.from({ length: SEEDS }, (_none, seed) =>
  drawOptions(new SimRandom(String(seed)).fork('options')),
);

/** Collects the values of each option, by its path. */
function valuesByPath(): Map<string, Set<unknown>> {
  const values = new Map<string, Set<unknown>>();
  const visit = (value: unknown, path: string): void => {
    if (Array.isArray(value)) {
      visit(value.join(), path);
      return;
    }
    if (typeof value === 'object' && value !== null) {
      for (const [name, part] of Object.entries(value))
        visit(part, `${path}${path === '' ? '' : '.'}${name}`);
      return;
    }
    if (!values.has(path)) values.set(path, new Set());
    values.get(path)?.add(value);
  };
  for (const options of drawn) visit(options, '');
  return values;
}

function share(holds: (options: WorldOptions) => boolean): number {
  return drawn.filter(holds).length / SEEDS;
}

describe('the options drawn from a seed', () => {
  it('vary in every field that the general world uses', () => {
    const constant = [...valuesByPath()].filter(([, values]) => values.size < 2).map(([path]) => path);
    // The profiles of the audited world vary these.
    expect(constant).toEqual(['audit.isSplit', 'audit.requestMs']);
  });

  it('have one to seven nodes, most often three', () => {
    const sizes = new Set(drawn.map(({ nodes }) => nodes));
    expect([...sizes].sort()).toEqual([1, 2, 3, 4, 5, 6, 7]);
    expect(share(({ nodes }) => nodes === 3)).toBeGreaterThan(0.4);
  });

  it('are valid in a scenario', () => {
    expect(drawn.map(optionsProblem).filter((problem) => problem !== null)).toEqual([]);
  });

  it('enable each class of faults in some runs only', () => {
    for (const name of Object.keys(NO_FAULTS) as (keyof typeof NO_FAULTS)[]) {
      const on = share(({ faults }) => (faults[name] ?? 0) > 0);
      expect(on, name).toBeGreaterThan(0.05);
      expect(on, name).toBeLessThan(0.7);
    }
  });

  it('enable each class of requests in some runs only', () => {
    for (const [name, values] of valuesByPath()) {
      if (!/^workload\.\w+Permille$/.test(name) || name === 'workload.setPermille') continue;
      expect([name, values.has(0)]).toEqual([name, true]);
      expect(values.size, name).toBeGreaterThan(2);
    }
  });

  it('enable each rarely taken code path of the sources in some run, and name no unknown one', () => {
    const inSources = new Set<string>();
    for (const path of readdirSync('src', { recursive: true, encoding: 'utf8' })) {
      // Simulated servers make no copies; the copy trial enables that rare path itself.
      if (!path.endsWith('.ts') || /^(backup|directory)/.test(path)) continue;
      for (const [, name] of readFileSync(`src/${path}`, 'utf8').matchAll(/\bmaybe\('([^']+)'\)/g))
        inSources.add(name);
    }
    const sharded = AUDITED_PROFILES[0].options(drawn[0], new SimRandom('1'));
    const widened = new Set([...drawn, sharded].flatMap(({ maybes }) => Object.keys(maybes)));
    expect([...widened].sort()).toEqual([...inSources].sort());
  });

  it('keep clock drift within a declared bound, and exceed it only when none is declared', () => {
    for (const { tuning, surroundings, faults } of drawn) {
      if (tuning.clockDriftPpmMax === null) continue;
      expect(surroundings.clockDriftPpm).toBeLessThanOrEqual(tuning.clockDriftPpmMax);
      expect(faults.driftEveryMs + faults.freezeEveryMs + faults.frozenLeaderEveryMs).toBe(0);
    }
    expect(share(({ tuning }) => tuning.clockDriftPpmMax !== null)).toBeGreaterThan(0.2);
    expect(share(({ faults }) => faults.driftEveryMs > 0)).toBeGreaterThan(0.1);
  });
});
