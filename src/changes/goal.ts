/** Tells when a stream that is to end by itself has written enough. */

import type { OpenSource } from './open_source.ts';
import type { ChangeStream } from './stream/change_stream.ts';
import { decidedFinishes } from './stream/decided_finishes.ts';

/** A running backup stores its next moment well within this time, and a cluster finishes a transaction. */
const PATIENCE_MS = 10_000;

export class Goal {
  /** The transactions that only some of their shards had written when the stream caught up, and that are still so. */
  halves: string[] = [];
  readonly #source: OpenSource;
  readonly #waitsForHalves: boolean;
  #caughtUpAtMs: number | null = null;

  /** @param halves `ignore` if the target completes them itself. */
  constructor(source: OpenSource, halves: 'wait' | 'ignore') {
    this.#source = source;
    this.#waitsForHalves = halves === 'wait';
  }

  isReached({ follower, isInSnapshot }: ChangeStream): boolean {
    if (follower.replay === null || isInSnapshot) return false;
    if (this.#caughtUpAtMs === null && !this.#source.isCaughtUp(follower)) return false;
    if (!this.#waitsForHalves) return true;
    const open = new Set(decidedFinishes(follower.replay).map(({ write }) => write.txn));
    // Under load, every moment may have new ones.
    this.halves = this.#caughtUpAtMs === null ? [...open] : this.halves.filter((txn) => open.has(txn));
    this.#caughtUpAtMs ??= performance.now();
    return (
      this.halves.length === 0 || (follower.isDrained && performance.now() > this.#caughtUpAtMs + PATIENCE_MS)
    );
  }
}
