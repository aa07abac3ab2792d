/** Everything that the driver takes from its surroundings. The simulator supplies its own. */
import type { Clock } from '../../../io/clock.ts';
import type { Address, Network } from '../../../io/network.ts';
import type { Random } from '../../../io/random.ts';

export interface DriverSeams {
  readonly network: Pick<Network, 'connect'> & {
    /** How many addresses the name has, if each dial begins with another of them. */
    addressCount?(address: Address): number;
  };
  readonly clock: Pick<Clock, 'after' | 'later' | 'monotonicMs'>;
  readonly random: Random;
}

/** The period of a client's one standing timer, which watches all connections and deadlines. */
export const TICK_MS = 250;

export interface Backoff {
  readonly firstMs: number;
  readonly lastMs: number;
}

/** A random pause between half of a bound and the bound, which doubles with each earlier failure. */
export function pauseMsOf({ firstMs, lastMs }: Backoff, failures: number, random: Random): number {
  const boundMs = Math.min(lastMs, firstMs * 2 ** failures);
  return boundMs - random.below(Math.floor(boundMs / 2) + 1);
}
