/** Turns the results of a call into the bytes of its replies, in text or RESP. */

import { byteTextOf } from '../../../codec/byte_text.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import type { Request } from '../../../kv/requests/request.ts';
import { errorResult, type PiecesResult, type Result } from '../../../kv/requests/result.ts';
import { ValueList } from '../../../kv/requests/value_list.ts';
import { replyAfterDefect } from '../../../protocol/defects.ts';
import type { Reply } from '../../../protocol/reply.ts';
import { isShort } from '../../../protocol/reply_parts.ts';
import { type RetryAdvice, styledReply } from '../../../protocol/styled_reply.ts';
import { type ClientMemory, MEMORY_FULL } from '../../connection/client_memory.ts';
import type { Call } from '../calls/call.ts';
import type { Executor } from '../calls/executor.ts';
import { type LongAnswerRest, LongList } from './long_list.ts';
import { LongReply } from './long_reply.ts';

const ERROR_START_BYTES = 64;
const NO_MEMORY = errorResult('overloaded', MEMORY_FULL);
const PIECES_LOST = errorResult('unknown', 'the write took effect, but its long answer was lost');

export interface LongAnswerSender {
  /** Takes the rest of an answer whose header is written. Returns the place for the replies after it. */
  addLongAnswer(rest: LongAnswerRest): Uint8Array[];
}

export interface Response {
  /** One item for each command, up to the header of the first long answer. The sender has the rest. */
  readonly replies: Uint8Array[];
  /** How many commands are answered, and the length of the longest reply. */
  readonly commands: number;
  readonly longestBytes: number;
}

/** Answers the commands before the first request that has no result. */
export function respond(
  executor: Executor,
  call: Call,
  results: readonly Result[],
  sender: LongAnswerSender,
  retry: RetryAdvice,
  nowMs: number,
): Response {
  const { clients, features, pieces: exchange } = executor.parts;
  const ms = nowMs - call.startedAtMs;
  const replies: Uint8Array[] = [];
  let output = replies;
  let next = 0;
  let commands = 0;
  let longestBytes = 0;
  for (const slot of call.slots) {
    const { command, dialect, request } = slot;
    if (request !== null && next === results.length) break;
    commands++;
    const result = request === null ? null : results[next++];
    let pieces = result && piecesIn(result);
    const failure = pieces && request && failureOf(request, pieces, clients.memory);
    if (failure !== null) {
      for (const source of pieces?.sources ?? []) exchange.close(source);
      pieces = null;
    }
    let reply: Reply;
    let long: LongReply | null = null;
    let bytes: Uint8Array;
    try {
      // Tasks and messages have their replies by now.
      reply =
        request === null || result === null
          ? (slot.reply as Reply)
          : call.conversation.replyTo(dialect, command, request, failure ?? result);
      if (!isShort(reply)) long = new LongReply(reply, slot, result);
      bytes = long?.head() ?? styledReply(reply, slot, retry);
    } catch (error) {
      reply = replyAfterDefect(error, slot);
      bytes = styledReply(reply, slot, 'unsafe');
      for (const source of pieces?.sources ?? []) exchange.close(source);
      pieces = null;
      long = null;
    }
    executor.count(slot, result, reply.type === 'error' ? (reply.code ?? 'rejected') : null, ms);
    if (reply.type === 'error')
      features.events.errorReply(
        slot.used[0]?.name ?? 'unknown',
        byteTextOf(bytes.subarray(1, ERROR_START_BYTES)),
      );
    clients.counts.bytesOut += bytes.length;
    longestBytes = Math.max(longestBytes, long?.knownBytes ?? 0, bytes.length);
    output.push(bytes);
    if (pieces !== null) output = sender.addLongAnswer(new LongList(pieces, slot.protocol, exchange));
    else if (long?.isDone === false) output = sender.addLongAnswer(long);
  }
  executor.report(call, commands, ms);
  return { replies, commands, longestBytes };
}

/** Why the pieces are not sent, or null. A write has taken effect, so its answer cannot be refused. */
function failureOf(request: Request, { sources }: PiecesResult, memory: ClientMemory): Result | null {
  if (isWrite(request)) return sources.length === 0 ? PIECES_LOST : null;
  return memory.isFull ? NO_MEMORY : null;
}

/** A stale read may put its revision before the list. */
function piecesIn(result: Result): PiecesResult | null {
  if (result instanceof ValueList) return null;
  const last = result.type === 'list' && result.items.length === 2 ? result.items[1] : result;
  return last.type === 'pieces' ? last : null;
}
