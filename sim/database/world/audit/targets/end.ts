/** The far end of a change stream: what one of the real targets writes to, with its faults and its checks. */

import type { Follower } from '../../../../../src/backup/follower/follower.ts';
import type { ChangeFilter } from '../../../../../src/changes/stream/event.ts';
import type { Target, TargetContext } from '../../../../../src/changes/target.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import type { Audited } from '../audited.ts';
import type { Following } from '../follower/following.ts';
import type { Life } from '../follower/outside_machine.ts';
import type { GivenEvents } from './given_events.ts';

export interface EndParts {
  readonly audit: Audited;
  readonly following: Following;
  readonly given: GivenEvents;
}

export interface End {
  readonly filter: ChangeFilter;
  /** Those that `--include` names. */
  readonly takesFurtherEvents?: boolean;
  /** Opens the real target, for one run of the stream. */
  open(life: Life, context: TargetContext): Steps<Target>;
  /** The stream has passed all events up to the follower's moment, which lies after the snapshot. */
  onMoment?(follower: Follower): void;
  onWarning?(text: string): void;
  /** Whether the stream may stop with this error. If so, the operator does what it asks for. */
  explains?(error: Error): boolean;
  /** Ends its faults. */
  onCalm(): void;
  /** Checks what it has got so far. */
  check(): void;
  /** The operator empties it, for a new snapshot. */
  clear(): void;
}
