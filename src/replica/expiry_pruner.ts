/**
 * Makes the leader prune the expiry index (`kv/expiry/expiry_index.ts`), one tick at a time.
 *
 * Pruning starts after a quiet interval and pauses under load, so that it does not compete with clients. The position is not
 * stored: a new leader starts from the beginning.
 */

import type { Write } from '../kv/requests/request.ts';
import type { StateMachine } from '../kv/state_machine.ts';
import type { Index } from '../log/entry.ts';
import type { Done } from './replica_options.ts';

export interface ExpiryPrunerOptions {
  readonly stateMachine: Pick<StateMachine, 'appliedIndex' | 'isWorthPruning'>;
  readonly propose: (write: Write, done: Done) => void;
}

const INTERVAL_MS = 5000;
/** Pruning runs only while at most this many entries are applied per interval, not counting its own. */
const QUIET_ENTRIES_MAX = 500;
const START = new Uint8Array(0);

export class ExpiryPruner {
  readonly #options: ExpiryPrunerOptions;
  #intervalEndMs = Number.NEGATIVE_INFINITY;
  /** The applied index beyond which the current interval counts as too busy for pruning. */
  #quietUntil: Index = -1;
  #wasQuiet = false;
  /** The key at which the current pass continues, or null between passes. */
  #from: Uint8Array | null = null;
  #isProposing = false;

  constructor(options: ExpiryPrunerOptions) {
    this.#options = options;
  }

  /** Call once per turn on the leader. */
  review(nowMs: number): void {
    const { stateMachine, propose } = this.#options;
    const isQuiet = stateMachine.appliedIndex <= this.#quietUntil;
    if (nowMs >= this.#intervalEndMs) {
      this.#intervalEndMs = nowMs + INTERVAL_MS;
      this.#quietUntil = stateMachine.appliedIndex + QUIET_ENTRIES_MAX;
      this.#wasQuiet = isQuiet;
      if (isQuiet && this.#from === null && stateMachine.isWorthPruning()) this.#from = START;
    }
    if (this.#from === null || this.#isProposing || !isQuiet || !this.#wasQuiet) return;
    this.#isProposing = true;
    propose({ type: 'tick', pruneFrom: this.#from, keepsExpired: true }, (result) => {
      this.#isProposing = false;
      this.#quietUntil++;
      // Continue from the key that the entry returned. After the last key or an error, this pass over the index ends.
      this.#from = result.type === 'value' ? result.value : null;
    });
  }
}
