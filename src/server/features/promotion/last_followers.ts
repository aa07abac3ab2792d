/** Tells whether a stream, a standby or a backup may still need the log of this retired node. */

import type { Shards } from '../../cluster/shards.ts';
import type { BackupStatus } from '../backup/backup_status.ts';
import { type FollowerStatus, storedFollowers } from '../backup/follower_status.ts';
import type { HistorySource } from '../backup/history_source.ts';

/** A follower that runs asks far more often. Drivers and proxies are sent on in this time too. */
const QUIET_MS = 5000;
/** One that is down at the switch gets so long to come back. */
const PATIENCE_MS = 10 * 60_000;

interface Parts {
  readonly shards: Shards;
  readonly history: HistorySource;
  readonly followers: FollowerStatus;
  readonly status: BackupStatus;
}

export class LastFollowers {
  /** This node has seen the tool retire its cluster. A copy of the primary, which has its history too, is only ever fenced. */
  hasSeenPlannedSwitch = false;
  readonly #parts: Parts;
  #sinceMs: number | null = null;
  /** Each says whether its follower is still silent. */
  #missing: (() => boolean)[] = [];

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  onRetirement(): void {
    const { shards, followers, status } = this.#parts;
    if (shards.retirement?.isServing === true) {
      this.#sinceMs ??= shards.options.clock.monotonicMs();
      return;
    }
    if (!shards.retirement?.successor.length) return;
    this.hasSeenPlannedSwitch = true;
    // Only a node that sees a planned switch begin can tell a follower that is down from one that has left.
    const streams = storedFollowers(shards)?.permanent.filter(({ use }) => use === 'changes') ?? [];
    const isBackupSilent = (): boolean => {
      const { state, ageMs } = status.current();
      return state !== null && (ageMs ?? Number.POSITIVE_INFINITY) > QUIET_MS;
    };
    const all = [isBackupSilent, ...streams.map((stream) => () => followers.silentMsOf(stream) > QUIET_MS)];
    this.#missing = all.filter((isSilent) => isSilent());
  }

  /** The time for those that were down has passed. */
  get areGivenUp(): boolean {
    const nowMs = this.#parts.shards.options.clock.monotonicMs();
    return nowMs >= (this.#sinceMs ?? nowMs) + PATIENCE_MS;
  }

  /** It must be asked at least every few seconds, to notice a follower that has come back. */
  get remain(): boolean {
    const { shards, history } = this.#parts;
    const nowMs = shards.options.clock.monotonicMs();
    this.#missing = this.#missing.filter((isSilent) => isSilent());
    const isQuiet = nowMs >= Math.max(this.#sinceMs ?? nowMs, history.askedAtMs) + QUIET_MS;
    return !this.areGivenUp && (!isQuiet || this.#missing.length > 0);
  }
}
