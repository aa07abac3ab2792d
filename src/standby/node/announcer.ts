/**
 * Makes a standby of a history known to its primary, if it reaches that one. It has no login there, but its copy has the primary's
 * members and a secret (`wire/backup/succession.ts`). So a promotion can ask that primary, and fence it.
 */

import { isLoopback } from '../../base/address.ts';
import type { FollowerLag } from '../../base/follower_report.ts';
import { RepeatedQuestion } from '../../server/features/promotion/repeated_question.ts';
import type { NodeOptions } from '../../server/options/node_options.ts';
import { NO_MOMENT } from '../../wire/backup/history_transfer.ts';
import type { StandbyState } from '../../wire/backup/promotion.ts';
import { type Invitation, SuccessionAnswer } from '../../wire/backup/succession.ts';
import { addressesIn } from '../promotion/promotion_parts.ts';

/** `other`: another cluster is there, or the secret has been replaced. */
const PAUSE_MS = { usual: 1000, other: 10_000 };
const CONTACT_MS = 2000;

export interface AnnouncerParts {
  readonly options: Pick<NodeOptions, 'clock' | 'network' | 'primaryNetwork'>;
  readonly name: string;
  readonly digest: string;
  /** Null while it must not report. */
  readonly lag: () => Pick<FollowerLag, 'lagMs'> | null;
}

export class Announcer {
  readonly #parts: AnnouncerParts;
  #invitation: Invitation | null = null;
  #questions: RepeatedQuestion[] = [];
  #heardAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: AnnouncerParts) {
    this.#parts = parts;
  }

  get primary(): Pick<StandbyState, 'primary' | 'hearsPrimary'> {
    const silentMs = this.#parts.options.clock.monotonicMs() - this.#heardAtMs;
    // Such an address means another server, unless the primary is on this machine.
    const isLocal = (address: string): boolean => addressesIn([address]).some(({ host }) => isLoopback(host));
    const members = this.#invitation?.members ?? [];
    return {
      primary: members.filter((one) => Number.isFinite(silentMs) || !isLocal(one)),
      hearsPrimary: silentMs < CONTACT_MS,
    };
  }

  /** Takes the invitation of each moment. Null ends the reports. */
  use(invitation: Invitation | null): void {
    if (JSON.stringify(invitation) === JSON.stringify(this.#invitation)) return;
    for (const question of this.#questions) question.stop();
    this.#invitation = invitation;
    this.#questions = invitation?.members.map((address) => this.#report(address, invitation.secret)) ?? [];
  }

  #report(address: string, secret: string): RepeatedQuestion {
    const { options, name, digest, lag } = this.#parts;
    const { clock, network, primaryNetwork = network } = options;
    const words = (): string[] | null => {
      const now = lag();
      return now && ['FOLLOWS', secret, name, digest, `${now.lagMs ?? NO_MOMENT}`];
    };
    const onAnswer = (answer: string | null): number => {
      if (answer === SuccessionAnswer.Following) this.#heardAtMs = clock.monotonicMs();
      return answer === SuccessionAnswer.Unknown ? PAUSE_MS.other : PAUSE_MS.usual;
    };
    return new RepeatedQuestion({ clock, network: primaryNetwork }, { address, words, onAnswer });
  }
}
