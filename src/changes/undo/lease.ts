/** Has the cluster remember its deletions for as long as the undo runs (`kv/records/deletion_notes.ts`), and asks about them. */

import { Waits } from '../../backup/waits.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { ClientError } from '../../client/client_error.ts';
import type { CommandParts } from '../../client/command_connection.ts';
import type { Clock } from '../../io/clock.ts';
import { runSteps, type Steps } from '../../io/steps.ts';
import { UNDO_HAS_LAPSED, UNDO_LEASE_MS } from '../../kinds/keyspace/undo_commands.ts';
import { integerOf, itemsOf } from '../../protocol/kind_exchange.ts';
import { type BucketLink, requireSuccess } from '../../tools/exchange/bucket_link.ts';

const RENEW_MS = UNDO_LEASE_MS / 4;

export class Lease {
  readonly run: string;
  /** Its own, since it renews while keys are written. Each of its commands may be repeated. */
  readonly #link: BucketLink;
  readonly #clock: Clock;
  readonly #waits: Waits;
  #state: 'new' | 'waiting' | 'renewing' | 'ended' = 'new';

  constructor(run: string, link: BucketLink, clock: Clock) {
    this.run = run;
    this.#link = link;
    this.#clock = clock;
    this.#waits = new Waits(clock);
  }

  /** @throws ClientError */
  *begin(): Steps<void> {
    requireSuccess(yield* this.#link.exchange({ commands: [['UNDO', 'BEGIN', this.run]] }));
    this.#state = 'waiting';
    // After a failure the lease lapses, and the next write says so.
    runSteps(
      this.#renew(),
      this.#clock,
      () => null,
      () => {},
    );
  }

  /** For each key, whether anybody has written or deleted it since `begin`. */
  *touched(link: BucketLink, bucket: string, keys: readonly Uint8Array[]): Steps<boolean[]> {
    const [reply] = yield* link.exchange({ bucket, commands: [['UNDO', 'TOUCHED', this.run, ...keys]] });
    if (reply.type === 'error') throw lapsedOr(reply.text) ?? new ClientError('REPLY', reply.text);
    return itemsOf(reply).map((item) => integerOf(item) === 1);
  }

  /** A command that aborts its transaction if one of the keys is touched. */
  check(keys: readonly Uint8Array[]): CommandParts {
    return ['UNDO', 'CHECK', this.run, ...keys];
  }

  /** It does not wait long for the cluster, since the lease ends by itself. */
  *end(): Steps<void> {
    const isFree = this.#state === 'waiting';
    this.#state = 'ended';
    this.#waits.wake();
    if (isFree) yield* this.#link.notify(['UNDO', 'END', this.run]);
    this.#link.close();
  }

  *#renew(): Steps<void> {
    const hasEnded = (): boolean => this.#state === 'ended';
    for (
      yield* this.#waits.until(hasEnded, RENEW_MS);
      !hasEnded();
      yield* this.#waits.until(hasEnded, RENEW_MS)
    ) {
      this.#state = 'renewing';
      yield* this.#link.exchange({ commands: [['UNDO', 'RENEW', this.run]] });
      if (!hasEnded()) this.#state = 'waiting';
    }
  }
}

function lapsedOr(refusal: string): Error | null {
  if (!refusal.includes(UNDO_HAS_LAPSED)) return null;
  return new EnvelopeError(
    'GAP',
    'the cluster has not heard of this undo for too long, and no longer knows what was deleted meanwhile',
  );
}
