/**
 * A **condition** is something that is so before a recovery begins, and that must not matter to it. Hunts and the explorer draw
 * some for each run.
 */

import type { SimRandom } from '../../../env/random.ts';
import type { World } from '../../world/world.ts';
import { HARMLESS_MAYBES } from '../run/settings.ts';
import type { Setup, Step } from '../short_scenario.ts';
import type { Traffic } from './traffic.ts';

export interface Condition {
  readonly name: string;
  readonly permille: number;
  readonly setup?: (setup: Setup, random: SimRandom) => Setup;
  readonly steps?: (traffic: Traffic, world: World, random: SimRandom) => Iterable<Step>;
}

const HOUR_MS = 3_600_000;
/** Above the time at which a node calls its disk slow. */
const CRAWL_MS = 200;
/** They make no request fail, and cost little. */
const QUIET_SETTINGS = [
  'small-files',
  'short-log',
  'no-resident-set',
  'scrubbing',
  'fragments',
  'zones',
  'secret',
  'followers',
];

const withSetting =
  (name: string) =>
  (setup: Setup): Setup => ({ ...setup, settings: [...new Set([...(setup.settings ?? []), name])] });

export const CONDITIONS: readonly Condition[] = [
  {
    name: 'wrong-clocks',
    permille: 350,
    // With this setting the cluster's time is settled from the start.
    setup: withSetting('leases'),
    steps: (_traffic, { machines }) =>
      machines.map(({ id: node }) => ({ fault: { kind: 'wall-jump', node, ms: node * HOUR_MS } })),
  },
  {
    name: 'slow-disk',
    permille: 150,
    steps: (_traffic, { options }, random) => [
      { fault: { kind: 'disk-crawls', node: random.between(1, options.nodes), of: 'any', syncMs: CRAWL_MS } },
    ],
  },
  {
    name: 'settings',
    permille: 300,
    setup: (setup, random) =>
      QUIET_SETTINGS.filter(() => random.chance(300)).reduce(
        (drawn, name) => withSetting(name)(drawn),
        setup,
      ),
  },
  { name: 'tiny-sizes', permille: 250, setup: (setup) => ({ ...setup, tiny: [''] }) },
  {
    name: 'rare-paths',
    permille: 250,
    setup: (setup, random) => ({
      ...setup,
      maybes: {
        ...Object.fromEntries(HARMLESS_MAYBES.map((name) => [name, random.pick([0, 0, 100, 500])])),
        ...setup.maybes,
      },
    }),
  },
  {
    name: 'users',
    permille: 350,
    steps: () => [{ client: 'admin@1', say: ['ACL', 'SETUSER', 'ann', 'ON', 'NOPASS'] }],
  },
  { name: 'busy-clients', permille: 250, steps: (traffic) => traffic.activities() },
  { name: 'open-scan', permille: 350, steps: (traffic) => traffic.openScan() },
  { name: 'expiring-keys', permille: 250, steps: (traffic) => traffic.expiringKeys() },
  {
    name: 'subscribers',
    permille: 250,
    steps: (_traffic, _world, random) => [
      { client: `listener@${random.pick([1, 2, 'proxy'])}`, say: ['PSUBSCRIBE', '*'] },
    ],
  },
];
