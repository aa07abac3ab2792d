import { expect, it } from 'vitest';
import { playSteps } from '../../../sim/database/explore/run/short_run.ts';
import { drawFault } from '../../../sim/database/explore/search/draw_faults.ts';
import type { Step } from '../../../sim/database/explore/short_scenario.ts';
import { routesBetween } from '../../../sim/database/world/faults/faults.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { send } from './steps.ts';

const THREE_NODES = { noise: 1, setup: { nodes: 3 } };
const slowLink: Step = { fault: { kind: 'slow-link', routes: routesBetween(1, [2]), ms: 50 } };

it('a slow link delays only its own packets, until it heals', () => {
  const tookMs: number[] = [];
  const { result } = playSteps(THREE_NODES, function* ({ state }) {
    function* timedWrite(client: string): Iterable<Step> {
      const startUs = state.nowUs;
      yield send(client, 'INCR n');
      tookMs.push((state.nowUs - startUs) / 1000);
    }
    yield slowLink;
    yield* timedWrite('a@2');
    yield* timedWrite('b@3');
    yield { heal: true };
    yield* timedWrite('a@2');
  });
  expect(result.failure).toBeNull();
  expect(tookMs.map((ms) => ms >= 100)).toEqual([true, false, false]);
});

it('the explorer draws slow links', () => {
  const random = new SimRandom('slow link');
  const { scenario, result } = playSteps(THREE_NODES, function* ({ state }) {
    const drawn = Array.from({ length: 100 }, () => drawFault(state, random)).flat();
    yield* drawn.filter((step) => 'fault' in step && step.fault.kind === 'slow-link');
    yield send('a@2', 'INCR n');
  });
  expect(scenario.steps.length).toBeGreaterThan(1);
  expect(result.failure).toBeNull();
});

it('a leader must not count entries that are still on a slow link', () => {
  const { result } = playSteps(THREE_NODES, function* ({ state }) {
    yield slowLink;
    yield send('a@1', 'INCR n');
    const raft = state.world.machine(1).node?.replica.raft;
    Object.assign(raft?.followers.get(2) ?? {}, { matchIndex: raft?.commitIndex });
    yield { waitMs: 40 };
  });
  expect(result.failure?.check).toBe('match index');
});
