/** Sends a follower's reports to one node, which tells the others. It has its own connection, so that no cut waits for a report. */

import type { Address } from '../../base/address.ts';
import { type FollowerLag, type FollowerName, plainName } from '../../base/follower_report.ts';
import type { Clock } from '../../io/clock.ts';
import { runSteps, type Steps } from '../../io/steps.ts';
import { NO_MOMENT } from '../../wire/backup/history_transfer.ts';
import type { Enrolled } from '../../wire/backup/table_transfer.ts';
import { NodeLinks } from './node_links.ts';
import { isRetryable, type RemoteOptions, type RemoteTables } from './remote_tables.ts';

const REPLY_MS = 2000;
/** A node counts each refused report as an error, as when the user lacks the right to send one. */
const AFTER_REFUSAL_MS = 5000;
/** A standby repeats its enrolment this often, since it may have a new primary by then. */
const ENROL_MS = 10_000;

export class LagReporter {
  readonly #as: FollowerName;
  readonly #clock: Clock;
  readonly #links: NodeLinks;
  /** Infinite while a report is in flight. */
  #nextAtMs = 0;
  #failures = 0;
  /** A standby's digest and address. */
  enrolment: readonly string[] | null = null;
  #enrolAtMs = 0;

  constructor(options: RemoteOptions & { readonly clock: Clock }, as: FollowerName) {
    this.#as = as;
    this.#clock = options.clock;
    this.#links = new NodeLinks(options, REPLY_MS);
  }

  /** @param nodes After a failure, the next of them gets the next report. */
  report({ lagMs, percent }: FollowerLag, nodes: readonly Address[]): void {
    const clock = this.#clock;
    if (clock.monotonicMs() < this.#nextAtMs || nodes.length === 0) return;
    const { use, name, life } = this.#as;
    const words = [use, plainName(name), life, lagMs ?? NO_MOMENT];
    const link = this.#links.to(nodes[this.#failures % nodes.length]);
    this.#nextAtMs = Number.POSITIVE_INFINITY;
    runSteps(
      this.#send(link, percent === null ? words : [...words, percent]),
      clock,
      () => null,
      (outcome) => {
        this.#nextAtMs =
          outcome.ok || isRetryable(outcome.error) ? 0 : clock.monotonicMs() + AFTER_REFUSAL_MS;
        if (outcome.ok) return;
        this.#failures++;
        link.close();
      },
    );
  }

  /** It connects again at the next report. */
  close(): void {
    this.#links.close();
    this.#enrolAtMs = 0;
  }

  *#send(link: RemoteTables, words: readonly (string | number)[]): Steps<void> {
    const clock = this.#clock;
    if (this.enrolment !== null && clock.monotonicMs() >= this.#enrolAtMs) {
      try {
        const { isStored } = yield* link.ask<Enrolled>(
          'STANDBY',
          plainName(this.#as.name),
          ...this.enrolment,
        );
        if (isStored) this.#enrolAtMs = clock.monotonicMs() + ENROL_MS;
      } catch (error) {
        if (isRetryable(error)) throw error;
        // The report may still be taken.
        this.#enrolAtMs = clock.monotonicMs() + ENROL_MS;
      }
    }
    yield* link.ask('FOLLOWS', ...words);
  }
}
