/** A long campaign runs thousands of worlds in one thread, so finished worlds must be collectable. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it, vi } from 'vitest';
import { runWorld } from '../../sim/database/world/run.ts';
import { World } from '../../sim/database/world/world.ts';

const STORM_MS = 500;
const SEEDS = ['1', '2', '3/table-repair', '4/vectors'];

function collector(): () => void {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc') as () => void;
}

function runAndForget(seed: string): WeakRef<World> {
  const world = new World(seed, null, null);
  runWorld(world, STORM_MS);
  return new WeakRef(world);
}

describe('memory', () => {
  it('of a finished world is released, with its disks and history', async () => {
    const collect = collector();
    const worlds = SEEDS.map(runAndForget);
    // A WeakRef keeps its target until the turn of the event loop ends, and a pending job of V8's compiler may keep one too.
    await vi.waitFor(
      () => {
        collect();
        expect(worlds.filter((world) => world.deref() !== undefined)).toHaveLength(0);
      },
      { timeout: 20_000, interval: 100 },
    );
  });
});
