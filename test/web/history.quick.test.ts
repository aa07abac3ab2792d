import { expect, it } from 'vitest';
import { BOUNDS_MS } from '../../src/base/histogram.ts';
import { History, type Leaders, TICK_MS } from '../../src/server/admin/console/history.ts';
import type { Sample } from '../../src/server/admin/console/node_answers.ts';

const STEADY: Leaders = { leader: 1, term: 1, shards: new Map() };
const HOUR_MS = 3_600_000;

/** A node that answers 100 requests a second, each within 0.1 ms. */
function sample(tick: number, more: Partial<Sample> = {}): Sample {
  return {
    startedAtMs: 0,
    atMs: tick * TICK_MS,
    latencies: [...BOUNDS_MS, 0].map(() => 500 * tick),
    errors: 0,
    syncs: tick,
    syncSumMs: 2 * tick,
    diskWaitMs: 0,
    cpuSeconds: tick,
    memoryBytes: 1000,
    freeBytes: null,
    clients: 1,
    slots: [500 * tick, 0],
    ...more,
  };
}

it('shows rates for each node, and adds up the slots', () => {
  const history = new History();
  for (const tick of [0, 1]) history.add(tick, new Map([1, 2].map((id) => [id, sample(tick)])), STEADY);
  const { nodes, heat } = history.plots(HOUR_MS);
  expect(nodes[1].figures).toMatchObject({
    requests: [null, 100],
    p99Ms: [null, 0.099],
    syncMs: [0, 2],
    cores: [null, 0.2],
    freeBytes: [null, null],
  });
  expect(heat[1]).toEqual([200, 0]);
});

it('keeps the past of a dead node, and shows no rate across a restart', () => {
  const history = new History();
  const samples = [sample(7), sample(8), sample(0, { startedAtMs: 1 }), null];
  for (const [at, one] of samples.entries()) history.add(at, new Map(one === null ? [] : [[1, one]]), STEADY);
  expect(history.plots(HOUR_MS).nodes[0].figures.requests).toEqual([null, 100, null, null]);
});

it('keeps one hour, and a short stall stays visible in it', () => {
  const history = new History();
  for (let tick = 0; tick < 1440; tick++)
    history.add(
      tick * TICK_MS,
      new Map([[1, sample(tick, { diskWaitMs: tick === 1000 ? 900 : 0 })]]),
      STEADY,
    );
  const { timesMs, nodes } = history.plots(Number.POSITIVE_INFINITY);
  expect([timesMs.length, timesMs[0] >= HOUR_MS]).toEqual([120, true]);
  expect(nodes[0].figures.syncMs).toContain(900);
});

it('marks new leaders, but not the first ones', () => {
  const history = new History();
  const seen = [
    [1, 1],
    [null, 2],
    [2, 3],
    [2, 3],
  ] as const;
  for (const [at, [leader, term]] of seen.entries())
    history.add(at, new Map(), { leader, term, shards: new Map([[0, leader]]) });
  expect(history.plots(HOUR_MS).elections).toEqual([
    { atMs: 2, text: 'Node 2 was elected in term 3; 1 shard has a new leader' },
  ]);
});
