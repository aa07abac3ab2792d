/** What the steps of `envelopedb promote` share. */

import { beginSteps } from '../../backup/waits.ts';
import { type Address, parseAddresses } from '../../base/address.ts';
import { EnvelopeError, type Outcome } from '../../base/errors.ts';
import type { Clock } from '../../io/clock.ts';
import type { Random } from '../../io/random.ts';
import type { Steps } from '../../io/steps.ts';
import type { PrimaryState, StandbyState } from '../../wire/backup/promotion.ts';
import type { LinkSeams, PromotionLink } from './promotion_link.ts';

export interface PromoteOptions extends LinkSeams {
  readonly clock: Clock;
  readonly random: Random;
  /** At least one. They name the others. */
  readonly nodes: readonly Address[];
  /** The nodes that the operator leaves out of the new cluster. */
  readonly without: readonly Address[];
  /** Nodes of the primary. If there are none, the standby's source is one. */
  readonly primary: readonly Address[];
  /** Where the primary's clients reach the new cluster. Default: at its members' addresses. */
  readonly announced?: readonly Address[];
  readonly isPrimaryLost: boolean;
  /** The operator accepts that a standby that is locked out may lack a change of the users. */
  readonly takesOldUsers?: boolean;
  /** How long each step may take. */
  readonly waitMs: number;
  readonly onProgress: (text: string) => void;
}

export interface Surveyed<State = PrimaryState | StandbyState> {
  readonly address: Address;
  readonly link: PromotionLink;
  readonly state: State;
}

export function refused(why: string): EnvelopeError {
  return new EnvelopeError('REFUSED', why);
}

/** Leaves out what is no node's address, such as that of a history. */
export function addressesIn(texts: readonly string[]): Address[] {
  return texts.flatMap((text) => {
    const parsed = text.includes('/') ? null : parseAddresses(text);
    return parsed?.ok ? parsed.value : [];
  });
}

/** Waits for all tasks, also after one has failed. */
export function* inParallel<Item, Value>(
  { clock }: { readonly clock: Clock },
  items: readonly Item[],
  task: (item: Item) => Steps<Value>,
): Steps<Value[]> {
  const running = items.map((item) => beginSteps(clock, task(item)));
  const outcomes: Outcome<Value>[] = [];
  for (const steps of running) outcomes.push(yield* steps);
  return outcomes.map((outcome) => {
    if (!outcome.ok) throw outcome.error;
    return outcome.value;
  });
}
