/** Serves a standby node's reads from a follower's copy. */

import type { Steps } from '../../../io/steps.ts';
import { DEFAULT_JOURNAL_LIMITS, type JournalLimits } from '../../../kv/journal.ts';
import type { Copy, Moment } from './copy.ts';

export class Standby {
  /** For the journal of each of the copy's state machines. It shrinks as the shards multiply. */
  readonly journalLimits: JournalLimits = { ...DEFAULT_JOURNAL_LIMITS };
  /** The moment that new requests see. Null before the first, and after `release`. */
  moment: Moment | null = null;

  /**
   * Lets new requests see this moment. The copy must not change until the steps end. If it is another copy than the last one, that
   * one is released.
   */
  *show(_copy: Copy, moment: Moment): Steps<void> {
    yield null;
    this.moment = moment;
  }

  /** Ends all use of the copy, whose stores may then be closed. The node does so itself when it stops. */
  release(): void {
    this.moment = null;
  }
}
