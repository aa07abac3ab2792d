/** An idle cluster sends little more than heartbeats and pings. This check finds needless repeated work. */
import type { WorldState } from '../state.ts';

/** How long to wait for pending work to finish before measuring idle activity. */
const SETTLED_MS = 2000;
const WATCHED_MS = 1000;
/** How many intervals to measure at most. Expiry sweeps and compactions may keep some of them busy. */
const TIMES = 20;
/** The messages expected per ordered pair of nodes in one measured interval: a ping and its reply. */
const LOOKS = 2;
/** Allow this many events per expected message, because a message may arrive in several packets. */
const SLACK = 3;

export function checkIdleActivity(world: WorldState): void {
  world.advance(SETTLED_MS);
  const nodes = world.machines.filter(({ process }) => process.alive).length;
  const beats = 2 * (nodes - 1) * (WATCHED_MS / world.options.timing.heartbeatMs);
  const due = beats + LOOKS * nodes * (nodes - 1);
  let events = 0;
  for (let time = 0; time < TIMES; time++) {
    const before = world.trace.count;
    world.advance(WATCHED_MS);
    events = world.trace.count - before;
    if (events <= SLACK * due) return;
  }
  const what = `${events} things happened within ${WATCHED_MS} ms among ${nodes} nodes, and ${Math.ceil(due)} were due`;
  world.fail('rest', `nobody asked for anything, but ${what}`);
}
