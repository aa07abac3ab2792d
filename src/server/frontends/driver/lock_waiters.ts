/**
 * Serves the waiters for locks in order, for one connection ("Locks and elections" in `docs/protocol.md`). A driver only
 * passes a ticket from a refused `Put` to `AwaitChange` and its next `Put`; the node keeps the queue (`waiter_queue.ts`).
 *
 * A place is removed when its waiter acquires the lock, cancels, disconnects, or does not follow up on an answer. If this
 * node cannot remove it, the place lapses and the waiters after it do so.
 */

import { fromUtf8 } from '../../../codec/bytes.ts';
import { fromWallMs } from '../../../kv/records/wall_time.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import { routeAside } from '../../cluster/pipeline.ts';
import type { Shards } from '../../cluster/shards.ts';
import type { Body } from '../calls/errors.ts';
import type { Meaning } from './meaning.ts';
import { putBody } from './responses.ts';
import type { Reader } from './streams.ts';
import type { Translator } from './translator.ts';
import { BAD_TICKET, type TurnHost, TurnReader } from './turn_reader.ts';
import { isTicket, newTicket, WaiterQueue } from './waiter_queue.ts';

/** A waiter that sends nothing for this long after an answer has given up. */
const FOLLOW_UP_MS = 1000;

export class LockWaiters implements TurnHost {
  readonly translator: Translator;
  readonly #shards: Shards;
  /** For each ticket whose wait was answered, the request that removes its place. */
  readonly #answered = new Map<string, Request>();
  #tickets = 0;

  constructor(shards: Shards, translator: Translator) {
    this.#shards = shards;
    this.translator = translator;
  }

  /** Makes a `Put` with a ticket respect the queue. Any other request keeps its plain meaning. */
  inTurn({ body }: wire.Request, plain: Meaning): Meaning {
    if (body.case !== 'operation' || body.value.kind.case !== 'put') return plain;
    const { condition, ticket } = body.value.kind.value;
    return ticket === undefined ? plain : this.#acquire(condition, ticket, plain);
  }

  #acquire(condition: wire.Put['condition'], ticket: Uint8Array, plain: Meaning): Meaning {
    const { command } = plain;
    if (command.verb !== 'ask') return plain;
    const put = command.request;
    const isFirst = ticket.length === 0;
    const isAcquiring = put.type === 'set-if' && condition.case === 'ifExists' && !condition.value;
    if (!isAcquiring || !(isFirst || isTicket(ticket))) return { ...plain, command: BAD_TICKET };
    const respond = (result: Result): Body => {
      if (result.type !== 'transaction') return putBody(result);
      if (result.branch === 'failure') {
        const value = isFirst
          ? newTicket(result.results, this.clusterMs(), this.#tickets++, this.#shards.options.random)
          : ticket;
        return { case: 'result', value: { value } };
      }
      this.onFollowUp(ticket);
      return putBody(result.results[0] ?? result);
    };
    const queue = new WaiterQueue(put);
    const substitute = isFirst ? queue.acquireIfNobodyWaits(put) : queue.acquireAndLeave(put, ticket);
    return { ...plain, respond, substitute };
  }

  /** Returns null if the request is to be served as an ordinary `AwaitChange`. */
  wait(request: wire.AwaitChange): Reader | null {
    return request.ticket.length > 0 ? new TurnReader(request, this) : null;
  }

  clusterMs(): number {
    const { options, first } = this.#shards;
    return fromWallMs(first.stateMachine.state, options.clock.wallMs() - first.replica.clockAheadMs);
  }

  onFollowUp(ticket: Uint8Array): void {
    this.#answered.delete(fromUtf8(ticket));
  }

  onAnswered(ticket: Uint8Array, leave: Request): void {
    const name = fromUtf8(ticket);
    this.#answered.set(name, leave);
    this.#shards.calls.pause(FOLLOW_UP_MS, () => {
      if (this.#answered.get(name) !== leave) return;
      this.#answered.delete(name);
      this.#send(leave);
    });
  }

  onGivenUp(leave: Request): void {
    // The wait may have ended inside the router or the replica, which this request must not re-enter.
    this.#shards.options.clock.later(() => this.#send(leave));
  }

  /** The connection may be gone, so this bypasses its executor. If the request fails, the place lapses. */
  #send(leave: Request): void {
    const shards = this.#shards;
    if (!shards.calls.isStopped) routeAside(shards, leave, () => {});
  }
}
