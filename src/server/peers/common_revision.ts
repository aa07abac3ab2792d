/**
 * The peer revision that every member is known to understand. It decides which kinds of log entries a node may use.
 *
 * A member that has not been heard counts as the **presumed** revision, which the node stores and its peers report. Otherwise
 * a restart, a dead member or a new one would bring back the behaviour of the oldest commands. Only a leader raises it by
 * itself, since another node may not know all members.
 *
 * This holds up to `UNMARKED_REVISION`, where the value can also fall. `upgrade.ts` decides on later revisions.
 */

export interface CommonRevisionOptions {
  /** This node's own revision. */
  readonly own: number;
  /** The last revision that each other member has announced, or null if it has not been heard. */
  readonly announced: () => Iterable<number | null>;
  readonly isLeader: () => boolean;
  readonly onPresumed: (revision: number) => void;
}

export class CommonRevision {
  readonly #options: CommonRevisionOptions;
  #value: number;
  #presumed: number;

  constructor(options: CommonRevisionOptions, stored: number) {
    this.#options = options;
    this.#presumed = Math.min(stored, options.own);
    this.#value = this.#presumed;
  }

  get value(): number {
    return this.#value;
  }

  /** 0 if it is unknown. */
  get presumed(): number {
    return this.#presumed;
  }

  /**
   * Call it whenever the leader, the members or their revisions have changed.
   * @param reported The revision that a peer presumes.
   */
  review(reported = 0): void {
    const { own, announced, isLeader, onPresumed } = this.#options;
    const highest = Math.max(this.#presumed, reported);
    this.#value = own;
    for (const revision of announced()) this.#value = Math.min(this.#value, revision ?? highest);
    const presumed = isLeader() ? this.#value : Math.min(this.#value, highest);
    if (presumed === this.#presumed) return;
    this.#presumed = presumed;
    onPresumed(presumed);
  }
}
