/**
 * Key counts for INFO. Counting reads every key, so it runs on demand, in the background, and at most 1 % of the time. With
 * shards it covers the replicas on this node, one after another.
 */
import type { Clock } from '../../../io/clock.ts';
import { DEFAULT_MAX_AGE_MS, type Read } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Replica } from '../../../replica/replica.ts';

const PAUSE_MS_MIN = 500;
const PAUSE_FACTOR = 100;
const CENSUS: Read = {
  type: 'census',
  terms: { consistency: 'stale', maxAgeMs: DEFAULT_MAX_AGE_MS, minRevision: 0, answer: 'plain' },
};

type Counts = Map<string, { readonly keys: number; readonly expiring: number }>;
type Readable = Pick<Replica, 'read'>;

/** Each replica's rows of `census`. */
type Censuses = WeakMap<Readable, readonly Result[]>;

export class KeyCounts {
  #counted: Censuses = new WeakMap();
  readonly #replicas: () => readonly Readable[];
  readonly #clock: Clock;
  #dueAtMs = Number.NEGATIVE_INFINITY;

  /** @param replicas Returns the replicas that hold keys. */
  constructor(replicas: () => readonly Readable[], clock: Clock) {
    this.#replicas = replicas;
    this.#clock = clock;
  }

  refresh(): void {
    const startedAtMs = this.#clock.monotonicMs();
    if (startedAtMs < this.#dueAtMs) return;
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    this.#count(this.#replicas(), new WeakMap(), (counts) => {
      const nowMs = this.#clock.monotonicMs();
      this.#dueAtMs = nowMs + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (nowMs - startedAtMs));
      this.#counted = counts ?? this.#counted;
    });
  }

  /** The latest counts of these replicas together, by bucket. */
  sumOf(replicas: readonly Readable[]): Counts {
    const counts: Counts = new Map();
    for (const replica of replicas) add(counts, this.#counted.get(replica) ?? []);
    return counts;
  }

  /** @param done Gets null if a replica could not count. */
  #count(
    [replica, ...rest]: readonly Readable[],
    counts: Censuses,
    done: (counts: Censuses | null) => void,
  ): void {
    if (replica === undefined) {
      done(counts);
      return;
    }
    replica.read([CENSUS], ({ results: [result] }) => {
      if (result?.type !== 'list') return done(null);
      counts.set(replica, result.items);
      if (rest.length === 0) done(counts);
      else this.#clock.later(() => this.#count(rest, counts, done));
    });
  }
}

function add(counts: Counts, rows: readonly Result[]): void {
  for (const row of rows) {
    const [name, keys, expiring] = row.type === 'list' ? row.items : [];
    if (name.type !== 'word' || keys.type !== 'count' || expiring.type !== 'count') continue;
    const before = counts.get(name.word) ?? { keys: 0, expiring: 0 };
    counts.set(name.word, { keys: before.keys + keys.count, expiring: before.expiring + expiring.count });
  }
}
