/**
 * Follows one feed of all shards while clients of this node need it (`kv/reads/change_pages.ts`). It continues from its position at
 * whichever node leads, so it passes on each committed change once, also through a failover or a split.
 */

import { size } from '../../base/sizes.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { changeOf, type FollowedChange, isLastPage } from '../../kv/reads/change_pages.ts';
import { isFeedExpired } from '../../kv/reads/feed.ts';
import { itemsOf } from '../../kv/requests/division.ts';
import { DEFAULT_BUCKET, type RequestOf } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { type FeedPlace, placeAfter, progressOf, rereadMsOf } from './feed_progress.ts';
import { routeAside } from './pipeline.ts';
import type { Shards } from './shards.ts';

export interface FollowerOptions {
  readonly of: NonNullable<RequestOf<'feed'>['of']>;
  readonly shards: Shards;
  readonly clock: Clock;
  /** Once this is false, the follower stops until the next `join`. */
  isNeeded(): boolean;
  /** No change is expected, so the follower reads only now and then, to keep its position. */
  isIdle?(): boolean;
  /** While earlier changes wait, no more are read. The journals bound what can pile up. */
  isBusy(): boolean;
  onChanges(changes: readonly FollowedChange[]): void;
  /** Some changes are lost. */
  onGap(why: string): void;
  /** Takes the place of `onGap` while the leaders are known: any key may have changed until now, and the follower goes on. */
  onUnknownChanges?(): void;
  /** A gap is also reported if no read has succeeded for this long. */
  readonly silenceMs?: number;
}

type Done = (failure: Result | null) => void;

export const FELL_BEHIND = 'this node has fallen behind the changes';
const PAGE_CHANGES = size('followed-page-changes', 1000, 3);
/** Each read asks all shards, so the pause between two grows with their number. */
const PAUSE_MS = { least: 10, perShard: 2, most: 250 };
const IDLE_REREAD_MS = 1000;
const NOW = { since: null } as const;

export class ChangeFollower {
  readonly #options: FollowerOptions;
  /** Null until the first read has answered. `NOW` while it skips changes that the journals have dropped. */
  #place: FeedPlace | typeof NOW | null = null;
  #joining: Done[] = [];
  /** The callers of `catchUp`, oldest first. Empty while there is no place. */
  readonly #catchingUp: Done[] = [];
  /** The ids of the changes that a standby has shown before their shard's journal has them (`standby/early_feed.ts`). */
  readonly #early = new Set<string>();
  #timer: Timer | null = null;
  #isReading = false;
  #isStopped = false;
  /** When the latest successful read began, and this node's progress then. */
  #readAtMs = 0;
  #progress = 0;

  constructor(options: FollowerOptions) {
    this.#options = options;
  }

  /** After `done(null)`, which may come at once, every change that is committed later is passed on. */
  join(done: Done): void {
    if (this.#place !== null) done(null);
    else {
      this.#joining.push(done);
      if (!this.#isReading) this.#read();
    }
  }

  /** Joins, and calls `done(null)` once no change from before this call is still to come. */
  catchUp(done: Done): void {
    this.join((failure) => {
      if (failure !== null) return done(failure);
      this.#catchingUp.push(done);
      this.#readIfFree();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #readIfFree(): void {
    if (!this.#isReading && !this.#isStopped && !this.#options.isBusy()) this.#read();
  }

  #read(): void {
    const { of, shards, clock } = this.#options;
    const [asked, atMs, progress] = [this.#place, clock.monotonicMs(), progressOf(shards)];
    const read = {
      type: 'feed',
      bucket: DEFAULT_BUCKET,
      prefix: new Uint8Array(0),
      limit: PAGE_CHANGES.value,
      withTypes: false,
      of,
    } as const;
    const earlierCallers = this.#catchingUp.length;
    this.#isReading = true;
    this.#plan();
    routeAside(shards, { ...read, ...(asked ?? NOW) }, (result) =>
      // Continue later, so that clients do not re-enter the router or the replica.
      clock.later(() => {
        this.#isReading = false;
        if (asked !== this.#place) {
          if (this.#joining.length > 0) this.#read();
          return;
        }
        if (result.type !== 'error')
          [this.#readAtMs, this.#progress] = [Math.max(this.#readAtMs, atMs), progress];
        this.#onPage(result, earlierCallers);
      }),
    );
  }

  /** @param earlierCallers How many were catching up when the read began. */
  #onPage(result: Result, earlierCallers: number): void {
    if (isFeedExpired(result)) {
      if (this.#options.onUnknownChanges === undefined) this.#fail(FELL_BEHIND);
      else [this.#place, this.#progress] = [NOW, -1];
      return;
    }
    // Only now, or a key could be cached again and then change before the new position.
    if (this.#place === NOW && result.type !== 'error') this.#options.onUnknownChanges?.();
    const isFirst = this.#place === null;
    if (isFirst) this.#readAtMs = this.#options.clock.monotonicMs();
    this.#place = placeAfter(result) ?? this.#place;
    const failure = result.type === 'error' ? result : null;
    for (const done of this.#joining.splice(0)) done(failure);
    const [changes = [], early = []] = (failure === null ? itemsOf(result).slice(1) : []).map((list) =>
      itemsOf(list).map(changeOf),
    );
    if (isFirst) this.#early.clear();
    const news = this.#withoutRepeats(changes, early);
    if (news.length > 0 && !isFirst) this.#options.onChanges(news);
    // A page may have ended early.
    if (changes.length > 0 || result.type === 'error') this.#progress = -1;
    const isLast = isLastPage(changes, PAGE_CHANGES.value);
    if (isLast) for (const done of this.#catchingUp.splice(0, earlierCallers)) done(failure);
    if (!isLast || this.#catchingUp.length > 0) this.#readIfFree();
  }

  #withoutRepeats(
    changes: readonly FollowedChange[],
    early: readonly FollowedChange[],
  ): readonly FollowedChange[] {
    const passed = this.#early;
    if (passed.size + early.length === 0) return changes;
    const news = changes
      .filter(({ id }) => !passed.delete(id))
      .concat(early.filter(({ id }) => !passed.has(id)));
    for (const { id } of early) passed.add(id);
    return news;
  }

  #plan(): void {
    const { clock, shards } = this.#options;
    const { least, perShard, most } = PAUSE_MS;
    if (!this.#isStopped)
      this.#timer ??= clock.after(
        Math.min(most, Math.max(least, perShard * shards.map.all.length)),
        this.#look,
      );
  }

  readonly #look = (): void => {
    const { clock, shards, isNeeded, silenceMs = Number.POSITIVE_INFINITY } = this.#options;
    const ageMs = clock.monotonicMs() - this.#readAtMs;
    this.#timer = null;
    if (this.#place === null) {
      if (this.#isReading) this.#plan();
    } else if (!isNeeded() && this.#catchingUp.length === 0) this.#place = null;
    else if (ageMs > silenceMs) this.#onSilence();
    else if (this.#isReading || this.#options.isBusy()) this.#plan();
    else if (this.#catchingUp.length > 0) this.#read();
    else if (ageMs < IDLE_REREAD_MS && this.#options.isIdle?.()) this.#plan();
    else if (ageMs >= rereadMsOf(shards.map) || progressOf(shards) !== this.#progress) this.#read();
    else this.#plan();
  };

  /** Reads also wait in a healthy cluster, for a long script or entry. */
  #onSilence(): void {
    const { clock, shards, onUnknownChanges } = this.#options;
    const knowsLeaders = [shards.first.replica, ...shards.map.all].every(({ leader }) => leader !== null);
    if (!knowsLeaders || onUnknownChanges === undefined) {
      this.#fail('this node has not reached the leaders');
      return;
    }
    [this.#readAtMs, this.#progress] = [clock.monotonicMs(), -1];
    onUnknownChanges();
    this.#plan();
  }

  #fail(why: string): void {
    this.#place = null;
    this.#options.onGap(why);
    for (const done of this.#catchingUp.splice(0)) done(errorResult('unavailable', why));
  }
}
