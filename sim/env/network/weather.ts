/**
 * The state that all parts of a simulated network share: time, trace, current faults and random streams. Each pair of hosts
 * has its own streams, so the shrinker can remove traffic between two hosts without changing the rest.
 */

import type { NetworkProbe } from '../probes.ts';
import type { SimRandom } from '../random.ts';
import type { Scheduler } from '../scheduler.ts';
import type { Trace } from '../trace.ts';
import { type NetworkFaults, NO_NETWORK_FAULTS } from './faults.ts';

export class Weather {
  readonly scheduler: Scheduler;
  readonly trace: Trace;
  probe: NetworkProbe | null = null;
  faults: NetworkFaults;
  /** The extra latency of each slow route. */
  readonly delaysUs = new Map<string, number>();
  readonly #random: SimRandom;
  readonly #pairs = new Map<string, PairWeather>();
  /** The time at which each route finishes sending its queued bytes. */
  readonly #busyUntilUs = new Map<string, number>();

  constructor(scheduler: Scheduler, random: SimRandom, trace: Trace, faults: Partial<NetworkFaults>) {
    this.scheduler = scheduler;
    this.trace = trace;
    this.faults = { ...NO_NETWORK_FAULTS, ...faults };
    this.#random = random;
  }

  /** The random streams for connections that `fromHost` opens to `toHost`. */
  between(fromHost: string, toHost: string): PairWeather {
    const name = `${fromHost}>${toHost}`;
    let pair = this.#pairs.get(name);
    if (pair === undefined) {
      pair = new PairWeather(this, this.#random.fork(name));
      this.#pairs.set(name, pair);
    }
    return pair;
  }

  /** Queues bytes on a route, and returns the time at which the last of them is sent. */
  transmit(route: string, bytes: number): number {
    const { nowUs } = this.scheduler;
    const { bytesPerMs } = this.faults;
    if (bytesPerMs === 0) return nowUs;
    const endUs = Math.max(nowUs, this.#busyUntilUs.get(route) ?? 0) + Math.ceil((1000 * bytes) / bytesPerMs);
    this.#busyUntilUs.set(route, endUs);
    return endUs;
  }

  /** Adds an event to the trace, at the current virtual time. */
  event(label: string, a: number, b: number, bytes?: Uint8Array): void {
    this.trace.setTime(this.scheduler.nowUs);
    this.trace.event(label, a, b, bytes);
  }
}

export class PairWeather {
  readonly scheduler: Scheduler;
  readonly faultRandom: SimRandom;
  readonly #weather: Weather;
  readonly #latencyRandom: SimRandom;

  constructor(weather: Weather, random: SimRandom) {
    this.scheduler = weather.scheduler;
    this.#weather = weather;
    this.faultRandom = random.fork('fault');
    this.#latencyRandom = random.fork('latency');
  }

  get probe(): NetworkProbe | null {
    return this.#weather.probe;
  }

  get faults(): NetworkFaults {
    return this.#weather.faults;
  }

  /** See `Weather.transmit`. */
  transmit(route: string, bytes: number): number {
    return this.#weather.transmit(route, bytes);
  }

  delayUsOf(route: string): number {
    return this.#weather.delaysUs.get(route) ?? 0;
  }

  drawLatencyUs(): number {
    const { latencyUs, longTailPermille, longTailUs } = this.#weather.faults;
    const range = this.#latencyRandom.chance(longTailPermille) ? longTailUs : latencyUs;
    return this.#latencyRandom.between(range.min, range.max);
  }

  /** Adds an event to the trace, at the current virtual time. */
  event(label: string, a: number, b: number, bytes?: Uint8Array): void {
    this.#weather.event(label, a, b, bytes);
  }
}
