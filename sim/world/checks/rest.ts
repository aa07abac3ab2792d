/** An idle cluster sends little more than heartbeats and pings. This check finds needless repeated work. */
import type { WorldState } from '../state.ts';

/** Pending work ends within this time. */
const SETTLED_MS = 2000;
const WATCHED_MS = 1000;
/** Expiry sweeps and compactions may fill some windows, so the check tries this many. */
const TIMES = 20;
/** Pings and their replies, per ordered pair of nodes and window. */
const LOOKS = 2;
/** Packets may come in pieces. */
const SLACK = 3;

export function checkRest(world: WorldState): void {
  for (const watcher of world.watchers) watcher.stop();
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
