/**
 * Group commit across the nodes. While its last appends are uncommitted, a leader gathers new entries, and then sends and syncs
 * them together. Each round costs every node a write, a sync and several wake-ups, however few entries it has.
 *
 * The followers are syncing meanwhile, so an entry loses at most one network round trip. The leader therefore gathers only if a
 * majority is near. A lone writer never waits, and safety does not depend on any of this.
 */
import { sometimes } from '../base/rare.ts';
import type { Index } from '../log/entry.ts';
import type { Core } from './core.ts';
import type { NodeId } from './message.ts';
import type { Progress } from './progress.ts';
import { isQuorum } from './quorum.ts';

/** With this many uncommitted bytes, overlapping the rounds gains more than saving one. */
const UNCOMMITTED_BYTES_MAX = 128 * 1024;

export class Gathering {
  /** The last `review` has held entries back. */
  isOn = false;
  readonly #core: Core;
  readonly #nearMs: number;
  /** The followers that have answered a heartbeat within `#nearMs` on their present connection. */
  readonly #near = new Set<NodeId>();
  /** The last entry that was released, and when. */
  #releasedIndex: Index = 0;
  #releasedAtMs = 0;

  constructor(core: Core, nearMs: number) {
    this.#core = core;
    this.#nearMs = nearMs;
  }

  onRoundTrip(peer: NodeId, ms: number): void {
    if (ms <= this.#nearMs) this.#near.add(peer);
  }

  onPeerReset(peer: NodeId): void {
    this.#near.delete(peer);
  }

  /**
   * Call once per turn, and replicate unless `isOn` afterwards.
   * @param unawaitedEntries No client waits yet for so many entries at the end of the log. They alone start no round.
   */
  review(followers: ReadonlyMap<NodeId, Progress>, uncommittedBytes: number, unawaitedEntries: number): void {
    const { log, nowMs } = this.#core;
    const hasNew = log.lastIndex > this.#releasedIndex;
    this.isOn =
      hasNew && uncommittedBytes < UNCOMMITTED_BYTES_MAX && this.#mayWait(followers, unawaitedEntries);
    if (this.isOn) sometimes('a leader gathers entries');
    else if (hasNew) {
      this.#releasedIndex = log.lastIndex;
      this.#releasedAtMs = nowMs;
    }
  }

  #mayWait(followers: ReadonlyMap<NodeId, Progress>, unawaitedEntries: number): boolean {
    const { log, commitIndex, nowMs, timing, configuration, id: self } = this.#core;
    // An acknowledgement may be lost, and the next append makes up for that.
    const isRoundOver =
      commitIndex >= this.#releasedIndex || nowMs >= this.#releasedAtMs + timing.heartbeatMs;
    if (isRoundOver && log.lastIndex - unawaitedEntries > this.#releasedIndex) return false;
    for (const { canSend, state, nextIndex } of followers.values()) {
      const isCatchingUp = state !== 'replicate' || nextIndex <= this.#releasedIndex;
      if (canSend && isCatchingUp) return false;
    }
    // A sole voter needs only the log's own group commit.
    return (
      configuration.voters.length > 1 &&
      isQuorum(
        configuration,
        (id) => id === self || (this.#near.has(id) && (followers.get(id)?.matchIndex ?? 0) >= commitIndex),
      )
    );
  }
}
