/** Turns the results of a batch into the bytes of its replies, and records statistics and slow commands. */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { errorResult, type PiecesResult, type Result } from '../../../kv/requests/result.ts';
import { ValueList } from '../../../kv/requests/value_list.ts';
import { isLongReply } from '../../../protocol/reply_writer.ts';
import { type RetryAdvice, styledReply } from '../../../protocol/styled_reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { Clients } from '../../clients/clients.ts';
import type { PieceExchange } from '../../cluster/piece_exchange.ts';
import { MEMORY_FULL } from '../../connection/client_memory.ts';
import { countError } from '../../connection/command_statistics.ts';
import type { Dispatch } from '../../features/running_features.ts';
import type { Conversation } from './conversation.ts';
import { type LongAnswerRest, LongList } from './long_list.ts';
import { LongReply } from './long_reply.ts';
import type { PendingBatch } from './pending_batch.ts';

const ERROR_START_BYTES = 64;
const NO_MEMORY = errorResult('overloaded', MEMORY_FULL);

export interface ResponderParts {
  readonly clients: Clients;
  readonly features: Dispatch;
  readonly pieces: PieceExchange;
}

export interface LongAnswerSender {
  /** False if it takes no further long answer. That of a search is then written at once. */
  readonly takesLongReply: boolean;
  /** Takes the rest of an answer whose header is written. Returns the place for the replies after it. */
  add(rest: LongAnswerRest): Uint8Array[];
}

export class Responder {
  readonly #client: ClientState;
  readonly #conversation: Conversation;
  readonly #parts: ResponderParts;
  readonly #sender: LongAnswerSender;

  constructor(
    client: ClientState,
    conversation: Conversation,
    parts: ResponderParts,
    sender: LongAnswerSender,
  ) {
    this.#client = client;
    this.#conversation = conversation;
    this.#parts = parts;
    this.#sender = sender;
  }

  /**
   * Answers the commands before the first request that has no result, and removes them from the batch. Returns the
   * bytes up to the header of the first long answer. The sender gets the rest.
   * @param ms How long the batch took.
   */
  answer(batch: PendingBatch, results: readonly Result[], retry: RetryAdvice, ms: number): Uint8Array[] {
    const totals = this.#parts.clients.counts;
    const { events } = this.#parts.features;
    const answers: Uint8Array[] = [];
    let output = answers;
    let next = 0;
    let answered = 0;
    let longest = 0;
    for (const slot of batch.slots) {
      const { command, dialect, counts, request } = slot;
      if (request !== null && next === results.length) break;
      answered++;
      const result = request === null ? null : results[next++];
      if (request !== null && result !== null) events.result(request, result);
      let pieces = result && piecesIn(result);
      const isRefused = pieces !== null && this.#parts.clients.memory.isFull;
      if (isRefused) {
        for (const source of pieces?.sources ?? []) this.#parts.pieces.close(source);
        pieces = null;
      }
      const reply =
        request === null || result === null
          ? (slot.reply ?? this.#conversation.publisher.takeReply(command))
          : this.#conversation.replyTo(dialect, command, request, isRefused ? NO_MEMORY : result);
      counts.durations.add(ms);
      const long =
        request?.type === 'search' && result !== null && isLongReply(reply) && this.#sender.takesLongReply
          ? new LongReply(reply, slot.protocol, answerBytes(result))
          : null;
      const bytes = long?.head() ?? styledReply(reply, slot, retry);
      if (reply.type === 'error') {
        countError(counts, reply.code);
        totals.errors++;
        events.errorReply(counts.name, byteTextOf(bytes.subarray(1, ERROR_START_BYTES)));
      }
      totals.bytesOut += bytes.length;
      longest = Math.max(longest, long?.knownBytes ?? bytes.length);
      output.push(bytes);
      if (pieces !== null) output = this.#sender.add(new LongList(pieces, slot.protocol, this.#parts.pieces));
      else if (long?.isDone === false) output = this.#sender.add(long);
    }
    totals.commands += answered;
    this.#report(batch, answered, ms);
    batch.removeAnswered(answered, next, longest);
    return answers;
  }

  #report({ slots }: PendingBatch, commands: number, ms: number): void {
    const { command, counts, request } = slots.find((slot) => slot.request !== null) ?? slots[commands - 1];
    if (command.verb === 'ask' && command.waitMs > 0) return;
    this.#parts.features.events.batch(this.#client, { name: counts.name, request, commands, ms });
  }
}

/** A stale read may put its revision before the list. */
function piecesIn(result: Result): PiecesResult | null {
  if (result instanceof ValueList) return null;
  const last = result.type === 'list' && result.items.length === 2 ? result.items[1] : result;
  return last.type === 'pieces' ? last : null;
}
