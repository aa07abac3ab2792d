/**
 * The link between the primary's region and the standby's. In the storm it is slow, and may fail for seconds. Unlike the faults of one
 * machine, a cut lasts through the nemesis' healing.
 */

import { repeat } from '../../profiles/profile.ts';
import type { WorldState } from '../../state.ts';

const STEP_MS = 100;
const DELAYS_MS = [1, 20, 20, 100];
/** The longest outage lets keys expire by the standby's own clock. */
const OUTAGES_MS = [0, 0, 300, 2000, 6000];

export class RegionLink {
  readonly #world: WorldState;
  /** Those of the second region. */
  readonly #hosts: readonly string[];
  readonly #cutAtUs = new Map<string, number>();
  /** The cut is the storm's outage, which ends by itself. */
  #isOutage = false;
  #stopStorm = (): void => {};

  constructor(world: WorldState, hosts: readonly string[]) {
    this.#world = world;
    this.#hosts = hosts;
  }

  /** @param hasBase The outage comes only afterwards, or few switches would begin in the storm. */
  startStorm(hasBase: () => boolean): void {
    const world = this.#world;
    const random = world.random.fork('regions');
    const [delayMs, lengthMs] = [random.pick(DELAYS_MS), random.pick(OUTAGES_MS)];
    let fromMs: number | null = null;
    this.#stopStorm = repeat(world, STEP_MS, (nowMs) => {
      for (const [from, to] of this.#routes()) world.network.delay(from, to, 1000 * delayMs);
      if (!hasBase()) return;
      fromMs ??= nowMs + random.below(world.stormMs / 4 + 1);
      if (nowMs >= fromMs + lengthMs) this.#endOutage();
      else if (nowMs >= fromMs && this.#cutAtUs.size === 0) {
        this.cut();
        this.#isOutage = true;
      }
    });
  }

  onCalm(): void {
    this.#stopStorm();
    this.#endOutage();
  }

  /** Infinite while the host has the link. */
  cutAtUs(host: string): number {
    return this.#cutAtUs.get(host) ?? Number.POSITIVE_INFINITY;
  }

  /** It lasts until `restore`. */
  cut(hosts = this.#hosts): void {
    const { network, scheduler } = this.#world;
    this.#isOutage = false;
    for (const host of hosts) this.#cutAtUs.set(host, Math.min(this.cutAtUs(host), scheduler.nowUs));
    for (const [from, to] of this.#routes(hosts)) {
      network.block(from, to);
      network.heldRoutes.add(`${from}>${to}`);
    }
  }

  /** @param dialler The region whose new connections pass. */
  restore(dialler: 'first' | 'second' | 'either' = 'either'): void {
    const { network } = this.#world;
    this.#isOutage = false;
    this.#cutAtUs.clear();
    network.heldRoutes.clear();
    network.refusedRoutes.clear();
    for (const [from, to] of this.#routes()) {
      if (dialler === (this.#hosts.includes(from) ? 'first' : 'second'))
        network.refusedRoutes.add(`${from}>${to}`);
      network.unblock(from, to);
    }
  }

  #endOutage(): void {
    if (this.#isOutage) this.restore();
  }

  #routes(hosts = this.#hosts): string[][] {
    return hosts.flatMap((far) =>
      this.#world.machines.flatMap(({ host }) => [
        [far, host],
        [host, far],
      ]),
    );
  }
}
