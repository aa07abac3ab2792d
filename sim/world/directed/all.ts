/** The directed profiles, with the share of seeds that run each and the options of its world. */
import { DEFAULT_TIMING } from '../../../src/raft/core.ts';
import { DEFAULT_TIMEOUTS } from '../../../src/server/options/node_options.ts';
import type { SimRandom } from '../../env/random.ts';
import { PLAIN_TUNING, type WorldOptions } from '../options.ts';
import { type Profile, quietWorld } from '../profiles/profile.ts';
import { testAccess } from './access.ts';
import { testBackups } from './backup.ts';
import { testBulk } from './bulk.ts';
import type { DirectedRun } from './directed_run.ts';
import { testDivergence } from './divergence.ts';
import { testDrift } from './drift.ts';
import { testLimits } from './limits.ts';
import { testLogin } from './login.ts';
import { testLongWork } from './long_work.ts';
import { testLostDisk } from './lost_disk.ts';
import { testOperator } from './operator.ts';
import { testPipelines } from './pipelines.ts';
import { testRetries } from './retries.ts';
import { testScripts } from './scripts.ts';
import { testSlowLink } from './slow_link.ts';

/** Small sizes, because allocating and copying at starts and crashes dominates a short run. */
const TUNING = {
  ...PLAIN_TUNING,
  segmentBytes: 1 << 14,
  cacheBytes: 1 << 14,
  memtableBytes: 1 << 15,
  noLeaderMs: 600,
  answerMs: 1000,
  digestWindowEntries: 1024,
};
const PRODUCTION_TIMES = { timing: DEFAULT_TIMING, tuning: { ...TUNING, ...DEFAULT_TIMEOUTS } };
const REPLICATION_MAYBES = ['short-append', 'needless-snapshot', 'slow-install'];

export const DIRECTED_PROFILES: readonly Profile[] = [
  directed('access', 600, testAccess, (random, { tinySizes }) => ({ nodes: random.pick([1, 2]), tinySizes })),
  directed('scripts', 400, testScripts, (random) => ({ maybes: drawMaybes(['slow-script'], random) })),
  // A new segment or a flush would cost further syncs.
  directed('pipelines', 300, testPipelines, () => ({
    tuning: { ...TUNING, segmentBytes: 1 << 18, memtableBytes: 1 << 18 },
  })),
  directed('lost-disk', 400, testLostDisk),
  directed('divergence', 500, testDivergence, (random) => ({
    nodes: random.pick([3, 3, 5]),
    maybes: drawMaybes(REPLICATION_MAYBES, random),
  })),
  directed('drift', 1000, testDrift),
  directed('long-work', 200, testLongWork),
  directed('retries', 300, testRetries, () => PRODUCTION_TIMES),
  directed('slow-link', 100, testSlowLink, () => PRODUCTION_TIMES),
  directed('bulk', 30, testBulk),
  directed('limits', 120, testLimits),
  // Infrequent heartbeats make this profile's long waits cheap to simulate.
  directed('operator', 300, testOperator, () => ({
    spares: 1,
    timing: { heartbeatMs: 200, electionTimeoutMs: 1000 },
  })),
  directed('login', 400, testLogin),
  directed('backup', 300, testBackups, (random) => ({ spares: random.between(2, 3) })),
];

/** @param changes Overrides the default world: three nodes, no random clients, no forced rare paths or tiny sizes. */
function directed(
  name: string,
  permille: number,
  direct: (run: DirectedRun) => void,
  changes: (random: SimRandom, general: WorldOptions) => Partial<WorldOptions> = () => ({}),
): Profile {
  const options = (general: WorldOptions, random: SimRandom): WorldOptions => ({
    ...quietWorld(general),
    clients: 0,
    timing: { heartbeatMs: 30, electionTimeoutMs: 150 },
    tuning: TUNING,
    maybes: {},
    tinySizes: [],
    ...changes(random, general),
  });
  return { name, permille, stormMs: 0, options, direct };
}

function drawMaybes(names: readonly string[], random: SimRandom): Record<string, number> {
  return Object.fromEntries(names.map((name) => [name, random.chance(300) ? 200 : 0]));
}
