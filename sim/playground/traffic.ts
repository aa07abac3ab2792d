/** A client that keeps the cluster busy: it writes and reads three keys, one request at a time. */
import { utf8 } from '../../src/codec/bytes.ts';
import type { World } from '../database/world/world.ts';
import { Caller } from './caller.ts';
import type { Checker } from './checker.ts';

const KEYS = ['x', 'y', 'z'];
const START_MS = 900;
const THINK_MS = { min: 120, max: 320 };
const PATIENCE_MS = 600;
const WRITE_PERMILLE = 700;

/** @param members The nodes that the client may turn to. */
export function startTraffic(
  world: World,
  checker: Checker,
  client: number,
  members: () => readonly number[],
): void {
  const random = world.random.fork(`traffic${client}`);
  const caller = new Caller({ world, checker, client, patienceMs: PATIENCE_MS });
  let node = client;
  // Client 1 writes odd numbers and client 2 even ones, so each value names its write.
  let value = client;
  const think = (): void => {
    world.scheduler.after(1000 * random.between(THINK_MS.min, THINK_MS.max), send);
  };
  const send = (): void => {
    const key = random.pick(KEYS);
    const isWrite = random.chance(WRITE_PERMILLE);
    const words = isWrite ? ['SET', key, String(value)] : ['GET', key];
    if (isWrite) value += 2;
    // Like a driver, the client prefers the leader.
    node = world.leader() ?? node;
    caller.call(node, words.map(utf8), ({ type }) => {
      if (type === 'error' || type === 'lost' || type === 'unreachable') node = random.pick(members());
      think();
    });
  };
  world.scheduler.after(1000 * START_MS, think);
}
