/** Key counts for INFO. Counting reads every key, so it runs on demand, in the background, and at most 1 % of the time. */
import type { Clock } from '../../io/clock.ts';
import { DEFAULT_MAX_AGE_MS, type Read } from '../../kv/request.ts';
import type { Replica } from '../../replica/replica.ts';

const PAUSE_MS_MIN = 500;
const PAUSE_FACTOR = 100;
const CENSUS: Read = {
  type: 'census',
  terms: { consistency: 'stale', maxAgeMs: DEFAULT_MAX_AGE_MS, minRevision: 0, answer: 'plain' },
};

export class KeyCounts {
  /** The latest counts, by bucket. */
  readonly counted = new Map<string, { readonly keys: number; readonly expiring: number }>();
  readonly #replica: Pick<Replica, 'read'>;
  readonly #clock: Clock;
  #dueAtMs = Number.NEGATIVE_INFINITY;

  constructor(replica: Pick<Replica, 'read'>, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
  }

  refresh(): void {
    const startedAtMs = this.#clock.monotonicMs();
    if (startedAtMs < this.#dueAtMs) return;
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    this.#replica.read([CENSUS], ({ results: [result] }) => {
      const nowMs = this.#clock.monotonicMs();
      this.#dueAtMs = nowMs + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (nowMs - startedAtMs));
      if (result?.type !== 'list') return;
      this.counted.clear();
      for (const row of result.items) {
        const [name, keys, expiring] = row.type === 'list' ? row.items : [];
        if (name.type === 'word' && keys.type === 'count' && expiring.type === 'count')
          this.counted.set(name.word, { keys: keys.count, expiring: expiring.count });
      }
    });
  }
}
