/**
 * A node returns from an outage while writes continue. The others keep little log, so it needs a slow snapshot. It must
 * catch up under that load, because a real cluster may never be idle.
 */
import { utf8 } from '../../../../src/codec/bytes.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import { PLAIN_TUNING } from '../options.ts';
import type { WorldState } from '../state.ts';
import { type Actor, type Profile, planFaults, quietWorld, repeat } from './profile.ts';

const KEYS = 30;
const VALUE_BYTES = 200;
const WRITE_EVERY_MS = 5;
const CRASH_AT_MS = 1000;
const BOOT_AT_MS = 1800;
/** Within this time, the node must be at most `LAG_ENTRIES_MAX` entries behind. */
const CATCH_UP_MS = 8000;
const LAG_ENTRIES_MAX = 10;

export const CATCH_UP: Profile = {
  name: 'catch-up',
  stormMs: BOOT_AT_MS + CATCH_UP_MS + 100,
  options(general, random) {
    const quiet = quietWorld(general);
    const snapshots = {
      logTailEntries: random.pick([0, 4, 20]),
      // A limit of 500 bytes shrinks the log to its minimum, one segment.
      logBytesMax: random.pick([500, 1_000_000]),
      chunkBytes: random.pick([300, 1000]),
      bytesPerSecondMax: 10_000_000,
    };
    return {
      ...quiet,
      maybes: {},
      tinySizes: [],
      tuning: { ...PLAIN_TUNING, segmentBytes: 1 << 14, cacheBytes: 1 << 14, memtableBytes: 2048, snapshots },
      surroundings: { ...quiet.surroundings, networkDelayMsMax: random.pick([2, 10]) },
    };
  },
  start: writeUntilCaughtUp,
};

function writeUntilCaughtUp(world: WorldState): Actor {
  const random = world.random.fork('catch-up');
  const away = random.pick(world.machines);
  planFaults(world, CRASH_AT_MS, () => world.inject({ kind: 'crash', node: away.id }));
  planFaults(world, BOOT_AT_MS, () => world.inject({ kind: 'boot', node: away.id }));
  let writes = 0;
  const stop = repeat(world, WRITE_EVERY_MS, (nowMs) => {
    const committed = world.invariants.commitIndex;
    const applied = away.node?.replica.appliedIndex ?? 0;
    if (nowMs > BOOT_AT_MS && applied > 0 && applied >= committed - LAG_ENTRIES_MAX) stop();
    else if (nowMs > BOOT_AT_MS + CATCH_UP_MS && away.process.alive)
      world.fail(
        'catch-up',
        `node ${away.id} has applied ${applied} of ${committed} entries after ${CATCH_UP_MS} ms`,
      );
    const leader = world.leader();
    if (leader === null || nowMs < CRASH_AT_MS) return;
    const { node, process } = world.machine(leader);
    const key = utf8(`k${random.below(KEYS)}`);
    const value = utf8(`${++writes}`.padEnd(VALUE_BYTES, '.'));
    process.run(() =>
      node?.groups.get(FIRST_GROUP)?.router.route([{ type: 'set', bucket: 'load', key, value }], () => {}),
    );
  });
  return { onCalm: stop };
}
