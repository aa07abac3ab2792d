/**
 * Moves a connection's watches of missing keys forward while they last (`kv/transactions/watch.ts`). The journal is bounded and starts anew at a
 * restart, so it would soon not reach back to an old watch, and EXEC would fail without cause.
 */

import { addTo } from '../../../base/add_to.ts';
import type { Timer } from '../../../io/clock.ts';
import { countOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Guard, RequestOf } from '../../../kv/requests/request.ts';
import { routeAside } from '../../cluster/pipeline.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { TransactionQueue } from './transaction_queue.ts';

const RENEWAL_MS = 250;
/** Keeps a read within one slice. A longer one would run on a pinned state, without the journal. */
const READ_KEYS = 64;

interface Watch {
  /** Its position among the transaction's guards. */
  readonly at: number;
  readonly guard: Extract<Guard, { type: 'missing' }>;
}

export class WatchRenewal {
  readonly #shards: Shards;
  readonly #current: () => TransactionQueue | null;
  #isPlanned = false;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(shards: Shards, current: () => TransactionQueue | null) {
    this.#shards = shards;
    this.#current = current;
  }

  /** Call it after each WATCH. One timer serves all transactions of the connection, since most end before it fires. */
  plan(): void {
    if (this.#isPlanned || this.#isStopped) return;
    this.#isPlanned = true;
    this.#timer = this.#shards.options.clock.after(RENEWAL_MS, () => {
      const queue = this.#current();
      const reads = queue === null ? [] : readsFor(queue.watched);
      if (queue === null || reads.length === 0) this.#isPlanned = false;
      else this.#renew(queue, reads, 0);
    });
  }

  /** Call it when the connection closes. */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #renew(queue: TransactionQueue, reads: readonly (readonly Watch[])[], next: number): void {
    const { clock } = this.#shards.options;
    if (this.#isStopped || next === reads.length || queue !== this.#current()) {
      this.#isPlanned = false;
      this.plan();
      return;
    }
    const watches = reads[next];
    const { bucket, since } = watches[0].guard;
    const read: RequestOf<'watch'> = {
      type: 'watch',
      bucket,
      keys: watches.map(({ guard }) => guard.key),
      since,
    };
    routeAside(this.#shards, read, (result) => {
      for (const [position, item] of itemsOf(result).entries())
        if (item.type === 'list') queue.renew(watches[position].at, countOf(item.items[0]));
      clock.later(() => this.#renew(queue, reads, next + 1));
    });
  }
}

/** Groups the watches that one read can renew. */
function readsFor(guards: readonly Guard[]): Watch[][] {
  const groups = new Map<string, Watch[]>();
  for (const [at, guard] of guards.entries())
    if (guard.type === 'missing') addTo(groups, `${guard.since} ${guard.bucket}`, { at, guard });
  return [...groups.values()].flatMap((watches) =>
    Array.from({ length: Math.ceil(watches.length / READ_KEYS) }, (_read, at) =>
      watches.slice(at * READ_KEYS, (at + 1) * READ_KEYS),
    ),
  );
}
