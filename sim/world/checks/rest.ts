/**
 * A cluster that nobody asks for anything does next to nothing: leaders tell their followers that they are there, and nodes
 * ask each other now and then whether they still are. Whatever is done again and again without need shows here, be it right.
 */
import type { World } from '../world.ts';

/** By then everything that was under way has ended. */
const SETTLED_MS = 2000;
const WATCHED_MS = 1000;
/** What has expired is swept now and then, and tables are compacted: by then that has ended, too. */
const TIMES = 20;
/** Questions and answers, each way between any two nodes, in that time. */
const LOOKS = 2;
/** Packets may come in pieces. */
const SLACK = 3;

export function checkRest(world: World): void {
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
