/**
 * Publishes the messages of a call: those of PUBLISH, of transactions and of scripts. It does so when the results have arrived, in
 * the order of the commands. So a message leaves after the writes before it have committed, and all messages of a call share one
 * round trip to the peers.
 */

import { isWrite } from '../../../kv/operations/operation.ts';
import { countOf } from '../../../kv/requests/division.ts';
import type { Request, Transaction } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { type Message, takeMessages } from '../../../kv/transactions/messages.ts';
import { failureReply, type Reply } from '../../../protocol/reply.ts';
import { isClusterFailure, isStaleRead } from '../../cluster/routing/router_job.ts';
import type { TransactionQueue } from '../conversation/transaction_queue.ts';
import type { Call } from './call.ts';

const WITHHELD = failureReply(
  'unavailable',
  'not published, because an earlier write of the pipeline failed',
);
const NOT_A_MEMBER = failureReply(
  'unavailable',
  'not published, because this node is not a member of the cluster',
);
const NO_STEPS: Pick<Transaction, 'success'> = { success: [] };

/** Publishes for the commands before the first request that has no result. The call gets the results without their messages. */
export function publishAndAnswer(call: Call, results: readonly Result[]): void {
  if (call.mayPublish || call.withheld !== null || results.some(isClusterFailure))
    new Publication(call).start(results);
  else call.answer(results);
}

class Publication {
  readonly #call: Call;
  readonly #plain: Result[] = [];
  /** The messages that the answer waits for, and one for `start`. */
  #unanswered = 1;

  constructor(call: Call) {
    this.#call = call;
  }

  start(results: readonly Result[]): void {
    const call = this.#call;
    const plain = this.#plain;
    let executed = 0;
    if (call.withheld !== null && hasReachedLeader(call, results)) call.withheld = null;
    for (const slot of call.slots) {
      const { command, request } = slot;
      if (request === null) {
        if (command.verb !== 'publish' || slot.reply !== null) continue;
        slot.reply = call.withheld;
        if (slot.reply === null) this.#sendCounted(command.message, slot);
        continue;
      }
      const result = results[plain.length];
      if (result === undefined) break;
      // A write that the cluster has failed to take has not committed, or not yet. A message must not announce it.
      if (isClusterFailure(result) && isWrite(request)) call.withheld = WITHHELD;
      plain.push(
        command.verb === 'exec'
          ? this.#onExecuted(call.conversation.executing[executed++], request, result)
          : takeMessages(request, result, this.#send),
      );
    }
    this.#onAnswered();
  }

  #onExecuted({ queued }: TransactionQueue, request: Request, result: Result): Result {
    if (result.type !== 'transaction' || result.branch === 'failure') return result;
    const results = [...result.results];
    const { success } =
      request.type === 'session-write' && 'success' in request.write ? request.write : NO_STEPS;
    const stamp = success.at(-1);
    // The answer is the stored one of an earlier attempt, unless it ends with this attempt's stamp.
    if (
      stamp?.type === 'stamp' &&
      (results.length !== success.length || countOf(results.pop()) !== stamp.seed)
    )
      return { ...result, results };
    let next = 0;
    for (const one of queued) {
      const { command } = one;
      if (command.verb === 'publish') this.#sendCounted(command.message, one);
      else if (command.verb === 'ask' && next < results.length) {
        results[next] = takeMessages(command.request, results[next], this.#send);
        next++;
      }
    }
    return { ...result, results };
  }

  /** @param command Gets the count of the receivers as its reply. */
  #sendCounted(message: Message, command: { reply?: Reply | null }): void {
    if (!this.#call.reachesSubscribers) {
      command.reply = NOT_A_MEMBER;
      return;
    }
    this.#unanswered++;
    this.#call.publish(message, (reply) => {
      command.reply = reply;
      this.#onAnswered();
    });
  }

  readonly #send = (message: Message): void => {
    const waits = this.#call.awaitsMessages;
    if (waits) this.#unanswered++;
    this.#call.publish(message, waits ? () => this.#onAnswered() : null);
  };

  #onAnswered(): void {
    try {
      if (--this.#unanswered === 0) this.#call.answer(this.#plain);
    } catch (error) {
      this.#call.onDefect(error);
    }
  }
}

/** A stale read does not wait for the writes before it, so it proves nothing. Nor does a command after a PUBLISH, for that message. */
function hasReachedLeader({ slots }: Call, results: readonly Result[]): boolean {
  let at = 0;
  for (const { command, request } of slots) {
    if (command.verb === 'publish' || at === results.length) return false;
    if (request !== null && !isClusterFailure(results[at++]) && !isStaleRead(request)) return true;
  }
  return false;
}
