/**
 * Gives disk space back when writes are too few to drive compaction.
 *
 * After each interval with little or no writing, the reclaimer surveys the tables (`dead_bytes.ts`). If enough of them is
 * dead it runs a round: it flushes the memtable, then offers the compactor one job after another until the tables with dead
 * samples are rewritten. Ordinary compactions go first, and a round ends when load returns.
 *
 * It sleeps once a survey of an idle store finds too little. A write, a flush, a released snapshot or an expiry wakes it.
 *
 * While the disk is short of space, it surveys more often and under any load, and frees whatever it finds.
 */

import { rarely } from '../base/rare.ts';
import type { Timer } from '../io/clock.ts';
import type { Index } from '../log/entry.ts';
import type { BackgroundHost } from './background_host.ts';
import { type Compaction, chooseForDeadSpot } from './compaction.ts';
import { type DeadBytes, type DeadSpot, surveyDeadBytes } from './dead_bytes.ts';
import type { Memtables } from './memtables.ts';
import type { StoreSettings } from './store_options.ts';
import type { TableSet } from './table_set.ts';
import { collectionOf } from './value_collector.ts';
import type { Version } from './version.ts';

/**
 * The store counts as idle if one interval's writes are at most `IDLE_SHARE` of `memtableBytes`, and as busy if they exceed
 * `BUSY_SHARE`.
 */
const IDLE_SHARE = 1 / 1024;
const BUSY_SHARE = 1 / 4;
/** Space is reclaimed only if the dead bytes exceed this fraction of `memtableBytes`. */
const DEAD_SHARE_MIN = 1 / 64;
/**
 * Reclaiming starts at this ratio of dead to live bytes. The ratio is higher under light write load, where the compactions
 * must free far more than they rewrite.
 */
const DEAD_PER_LIVE = { idle: 1 / 15, light: 3, short: 0 } as const;
/** Each attempt that frees no space doubles the wait. After this many in a row, the reclaimer sleeps until `wake`. */
const FUTILE_ROUNDS_MAX = 6;
/** While values keep expiring, an idle store is checked for dead bytes once per this many `reclaimAfterMs` intervals. */
const EXPIRY_INTERVALS = 3;
/** The interval is shorter by this factor while the disk is short of space. */
const SHORT_DIVISOR = 10;
const SAMPLES_PER_STEP = 16;
const STEP_MS = 2;
/** After a check finds too few dead bytes, wait this many times as long as it took, up to `PAUSE_INTERVALS_MAX`. */
const PAUSE_FACTOR = 100;
const PAUSE_INTERVALS_MAX = 3;

type Load = keyof typeof DEAD_PER_LIVE;

export interface ReclaimOwner {
  /** The owner's current expiry time. It may be ahead of the time in the tables. */
  timeMs(): number;
  /** Flushes the store, so that its tables record the current expiry time. */
  flush(done: (error: Error | null) => void): void;
}

export interface ReclaimerHost extends BackgroundHost {
  /** True when no flush, compaction, repair or snapshot installation is in progress. A stuck compaction does not count. */
  isIdle(): boolean;
}

/** The store's flushed index and table size just after the reclaimer freed space. */
export interface Reclaimed {
  readonly flushedIndex: Index;
  readonly tableBytes: number;
}

interface Round {
  readonly tableBytes: number;
  /** The dead records whose tables are to be compacted. Null until the memtable has been flushed. */
  spots: DeadSpot[] | null;
}

export class Reclaimer {
  owner: ReclaimOwner;
  /** The result of the last attempt that freed space, or null if none has. */
  reclaimed: Reclaimed | null = null;
  readonly #settings: StoreSettings;
  readonly #tables: TableSet;
  readonly #memtables: Memtables;
  readonly #host: ReclaimerHost;
  /** `working` covers waiting for a quiet interval, sampling for dead bytes, and compacting. */
  #state: 'asleep' | 'working' | 'stopped';
  /** The store has changed since the last survey began. */
  #isStale = false;
  #timer: Timer | null = null;
  #round: Round | null = null;
  #futileRounds = 0;
  /** `Memtables.writtenBytes` when the current measurement of the write load began. */
  #writtenBefore = 0;
  #surveyMs = 0;

  constructor(
    settings: StoreSettings,
    tables: TableSet,
    memtables: Memtables,
    host: ReclaimerHost,
    flush: ReclaimOwner['flush'],
  ) {
    this.#settings = settings;
    this.#tables = tables;
    this.#memtables = memtables;
    this.#host = host;
    this.owner = { timeMs: () => 0, flush };
    this.#state = settings.reclaimAfterMs > 0 ? 'asleep' : 'stopped';
    this.wake();
  }

  /** Signals that bytes may have become dead. Called for every log entry. */
  wake(): void {
    this.#isStale = true;
    const { runs, valueRuns } = this.#tables.version;
    if (this.#state === 'asleep' && runs.length + valueRuns.length > 0) this.#beginInterval();
  }

  /** Begins a new interval, which may be shorter than the current one. */
  restart(): void {
    this.#futileRounds = 0;
    if (this.#state !== 'stopped' && this.#round === null) this.#beginInterval();
  }

  stop(): void {
    this.#state = 'stopped';
    this.#round = null;
    this.#timer?.cancel();
  }

  /** Returns the next compaction that frees space, for an idle compactor. Null if none is left or the store is busy. */
  nextJob(): Compaction | null {
    const spots = this.#round?.spots ?? null;
    if (spots === null) return null;
    for (; spots.length > 0 && this.#load() !== 'busy'; spots.shift()) {
      const { version } = this.#tables;
      const [spot] = spots;
      if (spot.table.damage === null && version.valueTables.includes(spot.table)) {
        spots.shift();
        return collectionOf([spot.table]);
      }
      const job = chooseForDeadSpot(version, this.#settings, spot);
      if (job !== null) return job;
    }
    this.endRound();
    return null;
  }

  endRound(): void {
    if (this.#round === null) return;
    const { version, flushedIndex } = this.#tables;
    const tableBytes = version.sizeBytes;
    const hasFreed = tableBytes < this.#round.tableBytes;
    this.#round = null;
    if (hasFreed) this.reclaimed = { flushedIndex, tableBytes };
    this.#futileRounds = hasFreed ? 0 : Math.min(this.#futileRounds + 1, FUTILE_ROUNDS_MAX);
    if (this.#futileRounds < FUTILE_ROUNDS_MAX) this.#beginInterval();
    else this.#state = 'asleep';
  }

  #beginInterval(): void {
    const reclaimAfterMs = this.#settings.reclaimAfterMs / (this.#isShort ? SHORT_DIVISOR : 1);
    const pauseMs = Math.min(PAUSE_FACTOR * this.#surveyMs, PAUSE_INTERVALS_MAX * reclaimAfterMs);
    this.#state = 'working';
    this.#writtenBefore = this.#memtables.writtenBytes;
    this.#surveyMs = 0;
    this.#after(Math.max(reclaimAfterMs * 2 ** this.#futileRounds, pauseMs), () => this.#onIntervalEnd());
  }

  #onIntervalEnd(): void {
    const load = this.#load();
    const { version } = this.#tables;
    if (version.sizeBytes <= this.#deadBytesMin) this.#state = 'asleep';
    else if (load === 'busy' || !this.#host.isIdle()) this.#beginInterval();
    else this.#survey(version, load);
  }

  #survey(version: Version, load: Load): void {
    const { clock, expiry: rule } = this.#settings;
    const timeMs = rule === null ? 0 : this.owner.timeMs();
    const steps = surveyDeadBytes({
      version,
      memtables: () => this.#memtables.list(),
      snapshots: this.#host.snapshots(),
      expiry: rule === null ? null : { rule, timeMs },
    });
    const step = (): void => {
      // Start over if the version has changed, because its tables may be closed.
      if (this.#tables.version !== version) {
        this.#beginInterval();
        return;
      }
      const startMs = clock.monotonicMs();
      let next = steps.next();
      for (let n = 1; !next.done && n < SAMPLES_PER_STEP && clock.monotonicMs() < startMs + STEP_MS; n++)
        next = steps.next();
      this.#surveyMs += clock.monotonicMs() - startMs;
      if (next.done) this.#onSurveyed(next.value, load, timeMs);
      else this.#after(0, step);
    };
    this.#isStale = false;
    step();
  }

  #onSurveyed(dead: DeadBytes, load: Load, timeMs: number): void {
    const tableBytes = this.#tables.version.sizeBytes;
    // While writes continue, reclaiming also forces an early flush. Count those bytes as part of its cost.
    const flushBytes = load === 'idle' ? 0 : this.#memtables.filled * this.#settings.memtableBytes;
    const liveBytes = tableBytes - dead.bytes + flushBytes;
    if (dead.bytes > Math.max(this.#deadBytesMin, DEAD_PER_LIVE[load] * liveBytes)) {
      this.#beginRound({ tableBytes, spots: null }, dead);
      return;
    }
    this.#futileRounds = 0;
    if (load === 'light' || this.#isStale) this.#beginInterval();
    else this.#sleepUntilExpiry(timeMs);
  }

  #beginRound(round: Round, { spots }: DeadBytes): void {
    rarely('dead bytes trigger a compaction');
    this.#round = round;
    this.#surveyMs = 0;
    this.#writtenBefore = this.#memtables.writtenBytes;
    this.owner.flush((error) => {
      if (this.#round !== round) return;
      round.spots = error === null ? [...spots] : [];
      this.#host.work();
    });
  }

  /** @param timeMs The expiry time that the last survey used. */
  #sleepUntilExpiry(timeMs: number): void {
    this.#state = 'asleep';
    if (this.#settings.expiry === null) return;
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { table } of this.#tables.version.placed()) {
      const { firstExpiryMs = 0, lastExpiryMs = 0 } = table.readerOrNull?.properties ?? {};
      if (lastExpiryMs > timeMs) nextMs = Math.min(nextMs, firstExpiryMs);
    }
    if (nextMs === Number.POSITIVE_INFINITY) return;
    const pauseMs = (EXPIRY_INTERVALS - 1) * this.#settings.reclaimAfterMs;
    this.#after(Math.max(nextMs - timeMs, pauseMs), () => this.wake());
  }

  #load(): Load | 'busy' {
    if (this.#isShort) return 'short';
    const written = this.#memtables.writtenBytes - this.#writtenBefore;
    const { memtableBytes } = this.#settings;
    if (written <= IDLE_SHARE * memtableBytes) return 'idle';
    return written <= BUSY_SHARE * memtableBytes ? 'light' : 'busy';
  }

  get #isShort(): boolean {
    return this.#settings.space?.isShort === true;
  }

  get #deadBytesMin(): number {
    return DEAD_SHARE_MIN * this.#settings.memtableBytes;
  }

  #after(delayMs: number, task: () => void): void {
    const { idleClock, clock } = this.#settings;
    this.#timer?.cancel();
    this.#timer = (idleClock ?? clock).after(delayMs, task);
  }
}
