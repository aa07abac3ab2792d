/**
 * The peer revision that every member is known to understand. It decides which kinds of log entries a node may use.
 *
 * A member that has not been heard counts as the last common revision, which the node stores and its peers report. Otherwise
 * a restart, a dead member or a new one would bring back the behaviour of the oldest commands.
 */

export interface CommonRevisionOptions {
  /** This node's own revision. */
  readonly own: number;
  /** The last revision that each other member has announced, or null if it has not been heard. */
  readonly announced: () => Iterable<number | null>;
  /** A node that is still joining knows only some of the members. */
  readonly knowsAllMembers: () => boolean;
  readonly store: (revision: number) => void;
}

export class CommonRevision {
  readonly #options: CommonRevisionOptions;
  #value: number;

  constructor(options: CommonRevisionOptions, stored: number) {
    this.#options = options;
    this.#value = Math.min(stored, options.own);
  }

  get value(): number {
    return this.#value;
  }

  /**
   * Call it whenever the members or their revisions have changed.
   * @param reported A peer's common revision.
   */
  review(reported = 0): void {
    const { own, announced, knowsAllMembers, store } = this.#options;
    const presumed = Math.max(this.#value, reported);
    let common = knowsAllMembers() ? own : Math.min(own, presumed);
    for (const revision of announced()) common = Math.min(common, revision ?? presumed);
    if (common === this.#value) return;
    this.#value = common;
    store(common);
  }
}
