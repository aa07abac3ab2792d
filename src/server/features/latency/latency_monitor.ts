/** The latency spikes of one node, in the form of Redis' LATENCY. It measures nothing until a threshold is set. */
import type { Clock, Timer } from '../../../io/clock.ts';

export type LatencyEvent = 'command' | 'fsync' | 'event-loop';

export interface Spike {
  /** Seconds since the epoch. */
  readonly second: number;
  readonly ms: number;
}

export interface Spikes {
  /** Oldest first, with the highest spike of each second. Never empty. */
  readonly latest: Spike[];
  highestMs: number;
}

/** Reports how long each sync of a file took, while it has a listener. */
export interface SyncSource {
  listenToSyncs(listener: ((ms: number) => void) | null): void;
}

const SPIKES_MAX = 160;
/** A stall of the event loop shows as the lateness of a timer with this period. */
const PULSE_MS = 10;

export class LatencyMonitor {
  readonly events = new Map<LatencyEvent, Spikes>();
  readonly #clock: Clock;
  readonly #syncs: SyncSource;
  #thresholdMs = 0;
  #pulse: Timer | null = null;

  constructor(clock: Clock, syncs: SyncSource) {
    this.#clock = clock;
    this.#syncs = syncs;
  }

  /** 0 turns the monitor off. */
  get thresholdMs(): number {
    return this.#thresholdMs;
  }

  set thresholdMs(ms: number) {
    this.#thresholdMs = ms;
    this.#syncs.listenToSyncs(ms === 0 ? null : (syncMs) => this.add('fsync', syncMs));
    this.stop();
    if (ms > 0) this.#awaitPulse();
  }

  /** Ignores a duration below the threshold. */
  add(event: LatencyEvent, durationMs: number): void {
    if (this.#thresholdMs === 0 || durationMs < this.#thresholdMs) return;
    const second = Math.floor(this.#clock.wallMs() / 1000);
    const spikes = this.events.get(event) ?? { latest: [], highestMs: 0 };
    const { latest } = spikes;
    const earlierMs = latest.at(-1)?.second === second ? (latest.pop()?.ms ?? 0) : 0;
    const ms = Math.max(earlierMs, Math.floor(durationMs));
    if (latest.push({ second, ms }) > SPIKES_MAX) latest.shift();
    spikes.highestMs = Math.max(spikes.highestMs, ms);
    this.events.set(event, spikes);
  }

  stop(): void {
    this.#pulse?.cancel();
  }

  #awaitPulse(): void {
    const dueAtMs = this.#clock.monotonicMs() + PULSE_MS;
    this.#pulse = this.#clock.after(PULSE_MS, () => {
      this.add('event-loop', this.#clock.monotonicMs() - dueAtMs);
      this.#awaitPulse();
    });
  }
}
