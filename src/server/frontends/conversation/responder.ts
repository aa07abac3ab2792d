/** Turns the results of a batch into the bytes of its replies, and records statistics and slow commands. */

import { errorResult, type PiecesResult, type Result } from '../../../kv/requests/result.ts';
import { ValueList } from '../../../kv/requests/value_list.ts';
import type { ClientCodec, RetryAdvice } from '../../../protocol/client_codec.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { MEMORY_FULL } from '../../connection/client_memory.ts';
import { countError } from '../../connection/command_statistics.ts';
import type { FrontDoor } from '../../front/front_door.ts';
import type { ReplySender } from '../resp/reply_sender.ts';
import type { Conversation } from './conversation.ts';
import type { PendingBatch } from './pending_batch.ts';

const NO_MEMORY = errorResult('overloaded', MEMORY_FULL);

export class Responder {
  readonly #codec: ClientCodec;
  readonly #client: ClientState;
  readonly #conversation: Conversation;
  readonly #door: FrontDoor;
  readonly #sender: Pick<ReplySender, 'add'>;

  constructor(
    codec: ClientCodec,
    client: ClientState,
    conversation: Conversation,
    door: FrontDoor,
    sender: Pick<ReplySender, 'add'>,
  ) {
    this.#codec = codec;
    this.#client = client;
    this.#conversation = conversation;
    this.#door = door;
    this.#sender = sender;
  }

  /**
   * Answers the commands before the first request that has no result, and removes them from the batch. Returns the
   * bytes up to the header of the first long answer. The sender gets the rest.
   * @param ms How long the batch took.
   */
  answer(batch: PendingBatch, results: readonly Result[], retry: RetryAdvice, ms: number): Uint8Array[] {
    const { counts: totals, slowLog, latency, traffic } = this.#door;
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
      if (request !== null && result !== null) traffic.onAnswered(request, result);
      let pieces = result && piecesIn(result);
      const isRefused = pieces !== null && this.#door.memory.isFull;
      if (isRefused) {
        for (const source of pieces?.sources ?? []) this.#door.node.pieces.close(source);
        pieces = null;
      }
      const reply =
        request === null || result === null
          ? (slot.reply ?? this.#conversation.publisher.takeReply(command))
          : this.#conversation.replyTo(dialect, command, request, isRefused ? NO_MEMORY : result);
      counts.durations.add(ms);
      if (reply.type === 'error') {
        countError(counts, reply.code);
        totals.errors++;
      }
      const bytes = this.#codec.write(reply, slot, retry);
      totals.bytesOut += bytes.length;
      longest = Math.max(longest, bytes.length);
      output.push(bytes);
      if (pieces !== null) output = this.#sender.add(pieces, slot.protocol);
    }
    totals.commands += answered;
    if (slowLog.isSlow(ms) || latency.isSpike(ms)) this.#logSlow(batch, answered, ms);
    batch.removeAnswered(answered, next, longest);
    return answers;
  }

  #logSlow({ slots }: PendingBatch, commands: number, ms: number): void {
    const { command, counts, request } = slots.find((slot) => slot.request !== null) ?? slots[commands - 1];
    const { slowLog, latency, node } = this.#door;
    const spansShards = request !== null && node.shards.scripts.seen.has(request);
    if (command.verb === 'ask' && command.waitMs > 0) return;
    latency.add('command', ms);
    if (slowLog.isSlow(ms))
      slowLog.add(this.#client, { name: counts.name, request, commands, ms, spansShards });
  }
}

/** A stale read may put its revision before the list. */
function piecesIn(result: Result): PiecesResult | null {
  if (result instanceof ValueList) return null;
  const last = result.type === 'list' && result.items.length === 2 ? result.items[1] : result;
  return last.type === 'pieces' ? last : null;
}
