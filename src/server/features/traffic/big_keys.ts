/**
 * Finds the biggest keys of this node's replicas, by a walk over all their keys in the background.
 *
 * Writes pay nothing for it: a walk starts only when somebody asks. It reads a page at a time, so it pins no files for long, and
 * pauses between pages and between walks. Until a walk ends, its findings are shown together with those of the walk before.
 */
import type { Clock, Timer } from '../../../io/clock.ts';
import { userRange } from '../../../kv/records/key_space.ts';
import { DEFAULT_MAX_AGE_MS, type OfKey, type ReadLevel } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Replica } from '../../../replica/replica.ts';
import { fullName } from './hot_keys.ts';

export interface BigKey extends OfKey {
  readonly type: string;
  readonly bytes: number;
}

type Readable = Pick<Replica, 'read'>;

const KEYS_MAX = 256;
const KEY_BYTES_MAX = 1024 * 1024;
/** A pause is this many times as long as the page or the walk before it. */
const PAUSE_FACTOR = 4;
const PAGE_PAUSE_MS_MAX = 1000;
const WALK_PAUSE_MS_MIN = 1000;
/** The request that starts a walk waits up to this long for it, so that a small store's first answer is complete. */
const WAIT_MS = 500;
/** A walk that nobody has asked about for this long rests until somebody does. */
const INTEREST_MS = 10 * 60_000;
const TERMS: ReadLevel = {
  consistency: 'stale',
  maxAgeMs: DEFAULT_MAX_AGE_MS,
  minRevision: 0,
  answer: 'plain',
};

interface Walk {
  readonly startedAtMs: number;
  /** The replicas that the walk has finished or given up. */
  readonly done: WeakSet<Readable>;
  place: { readonly replica: Readable; readonly from: Uint8Array } | null;
  /** Biggest first. */
  found: BigKey[];
  /** A key must be bigger than this to get into `found`. */
  aboveBytes: number;
  hasGaps: boolean;
  isResting: boolean;
}

export class BigKeys {
  /** When the latest walk ended that could read all replicas. */
  completedAtMs: number | null = null;
  readonly #replicas: () => readonly Readable[];
  readonly #clock: Clock;
  #found: readonly BigKey[] = [];
  #walk: Walk | null = null;
  #dueAtMs = Number.NEGATIVE_INFINITY;
  #askedAtMs = 0;
  #pause: Timer | null = null;
  #waiter: { readonly timer: Timer; readonly done: () => void } | null = null;

  /** @param replicas Returns the replicas that hold keys. */
  constructor(replicas: () => readonly Readable[], clock: Clock) {
    this.#replicas = replicas;
    this.#clock = clock;
  }

  get isWalking(): boolean {
    return this.#walk !== null;
  }

  /** Biggest first. */
  get biggest(): readonly BigKey[] {
    return this.#walk === null ? this.#found : biggestOf([...this.#found, ...this.#walk.found]).kept;
  }

  /** Starts a walk if one is due. Calls `done` when `biggest` is worth reading, possibly before returning. */
  refresh(done: () => void): void {
    const nowMs = this.#clock.monotonicMs();
    this.#askedAtMs = nowMs;
    if (this.#walk === null && nowMs >= this.#dueAtMs) {
      this.#walk = {
        startedAtMs: nowMs,
        done: new WeakSet(),
        place: null,
        found: [],
        aboveBytes: 0,
        hasGaps: false,
        isResting: false,
      };
      this.#waiter = { timer: this.#clock.after(WAIT_MS, () => this.#endWait()), done };
      this.#continueAfter(0, this.#walk);
      return;
    }
    if (this.#walk?.isResting === true) this.#continueAfter(0, this.#walk);
    done();
  }

  stop(): void {
    this.#walk = null;
    this.#dueAtMs = Number.POSITIVE_INFINITY;
    this.#pause?.cancel();
    this.#endWait();
  }

  #continueAfter(ms: number, walk: Walk): void {
    walk.isResting = this.#clock.monotonicMs() - this.#askedAtMs > INTEREST_MS;
    if (!walk.isResting) this.#pause = this.#clock.after(ms, () => this.#readPage(walk));
  }

  #readPage(walk: Walk): void {
    // Shards split and move meanwhile, so the list is never kept.
    const replicas = this.#replicas();
    const place = walk.place !== null && replicas.includes(walk.place.replica) ? walk.place : null;
    const replica = place?.replica ?? replicas.find((one) => !walk.done.has(one));
    if (replica === undefined) {
      this.#finish(walk);
      return;
    }
    const startedAtMs = this.#clock.monotonicMs();
    const from = place?.from ?? userRange.gte;
    replica.read(
      [{ type: 'key-sizes', from, aboveBytes: walk.aboveBytes, readLevel: TERMS }],
      ({ results }) => {
        if (this.#walk !== walk) return;
        takePage(walk, replica, results[0]);
        const ms = this.#clock.monotonicMs() - startedAtMs;
        this.#continueAfter(Math.min(PAUSE_FACTOR * ms, PAGE_PAUSE_MS_MAX), walk);
      },
    );
  }

  #finish(walk: Walk): void {
    const nowMs = this.#clock.monotonicMs();
    this.#found = walk.hasGaps ? this.biggest : walk.found;
    if (!walk.hasGaps) this.completedAtMs = nowMs;
    this.#walk = null;
    // A walk that has rested seems much longer than it was.
    const ms = Math.min(nowMs - walk.startedAtMs, INTEREST_MS);
    this.#dueAtMs = nowMs + Math.max(WALK_PAUSE_MS_MIN, PAUSE_FACTOR * ms);
    this.#endWait();
  }

  #endWait(): void {
    const waiter = this.#waiter;
    this.#waiter = null;
    waiter?.timer.cancel();
    waiter?.done();
  }
}

function takePage(walk: Walk, replica: Readable, page: Result | undefined): void {
  const [next, ...rows] = page?.type === 'list' ? page.items : [];
  walk.hasGaps ||= next === undefined;
  walk.place = next?.type === 'value' && next.value !== null ? { replica, from: next.value } : null;
  if (walk.place === null) walk.done.add(replica);
  if (rows.length === 0) return;
  const { kept, isFull } = biggestOf([...walk.found, ...rows.flatMap(keyOfRow)]);
  walk.found = kept;
  if (isFull) walk.aboveBytes = kept[kept.length - 1].bytes;
}

function keyOfRow(row: Result): BigKey[] {
  const [bucket, key, type, bytes] = row.type === 'list' ? row.items : [];
  if (bucket.type !== 'word' || key.type !== 'value' || type.type !== 'word' || bytes.type !== 'count')
    return [];
  return key.value === null
    ? []
    : [{ bucket: bucket.word, key: key.value, type: type.word, bytes: bytes.count }];
}

/** Keeps as many of the biggest keys as the limits allow. If a key is there twice, its later size counts. */
function biggestOf(keys: readonly BigKey[]): { kept: BigKey[]; isFull: boolean } {
  const distinct = new Map(keys.map((key) => [fullName(key), key]));
  const kept: BigKey[] = [];
  let keyBytes = 0;
  for (const one of [...distinct.values()].sort((a, b) => b.bytes - a.bytes)) {
    kept.push(one);
    keyBytes += one.key.length;
    if (kept.length === KEYS_MAX || keyBytes >= KEY_BYTES_MAX) return { kept, isFull: true };
  }
  return { kept, isFull: false };
}
