/**
 * The configurations in the log: the last committed one and all later ones. The newest is active. When the log is truncated,
 * the configurations in the dropped entries are rolled back.
 */
import { assert } from '../base/assert.ts';
import type { Index } from '../log/entry.ts';
import {
  type Addresses,
  type Configuration,
  isVoter,
  readdressed,
  UNKNOWN_CONFIGURATION,
} from './configuration.ts';
import type { NodeId } from './message.ts';

export class Memberships {
  /** Sorted by log index, and never empty. Only the first is committed; a truncation may remove the others. */
  #configurations: readonly Configuration[];
  /** Log index of each configuration; 0 for the initial one. */
  #indices: readonly Index[];
  readonly #addresses: Addresses;

  /** @param index An index at which `configuration` is active. */
  constructor(configuration: Configuration, index: Index, addresses: Addresses) {
    this.#addresses = addresses;
    this.#configurations = [readdressed(configuration, addresses)];
    this.#indices = [index];
  }

  get current(): Configuration {
    const current = this.#configurations.at(-1);
    assert(current !== undefined, 'there is an active configuration');
    return current;
  }

  /** An index at which the first configuration of `all` is active. */
  get firstIndex(): Index {
    return this.#indices[0] ?? 0;
  }

  get currentIndex(): Index {
    return this.#indices.at(-1) ?? 0;
  }

  /** Oldest first, starting with the committed one. */
  get all(): readonly Configuration[] {
    return this.#configurations;
  }

  /** Whether the node votes in the active configuration, or in one that a truncation could reactivate. */
  mayVote(id: NodeId): boolean {
    for (const configuration of this.#configurations) if (isVoter(configuration, id)) return true;
    return false;
  }

  /** Records a configuration that was just appended to the log. */
  add(index: Index, configuration: Configuration): void {
    assert(index > this.currentIndex, 'configurations follow each other', {
      index,
      current: this.currentIndex,
    });
    this.#configurations = [...this.#configurations, readdressed(configuration, this.#addresses)];
    this.#indices = [...this.#indices, index];
  }

  /** Replaces `UNKNOWN_CONFIGURATION`. Does nothing once a later configuration is committed. */
  learn(configuration: Configuration): void {
    const [first, ...rest] = this.#configurations;
    if (first === UNKNOWN_CONFIGURATION)
      this.#configurations = [readdressed(configuration, this.#addresses), ...rest];
  }

  /** Rolls back the configurations at or after `index`. */
  truncate(index: Index): void {
    let kept = this.#indices.length;
    while (kept > 1 && (this.#indices[kept - 1] ?? 0) >= index) kept--;
    if (kept === this.#indices.length) return;
    this.#configurations = this.#configurations.slice(0, kept);
    this.#indices = this.#indices.slice(0, kept);
  }

  onCommit(index: Index): void {
    let obsolete = 0;
    while (obsolete + 1 < this.#indices.length && (this.#indices[obsolete + 1] ?? 0) <= index) obsolete++;
    if (obsolete === 0) return;
    this.#configurations = this.#configurations.slice(obsolete);
    this.#indices = this.#indices.slice(obsolete);
  }
}
