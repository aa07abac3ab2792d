/**
 * Answers as plain values, so that the model, the state machine and the wire can be compared. An error is `!` followed by
 * the phrase that identifies its message.
 */
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import { fromUtf8 } from '../../../src/codec/bytes.ts';
import type { Result } from '../../../src/kv/requests/result.ts';

export type Answer = string | number | bigint | null | readonly Answer[];

/** Phrases that identify errors. If a message contains two, the earlier one in this list counts. */
export const REFUSALS = [
  'not an integer',
  'would overflow',
  'invalid path',
  'invalid JSON',
  'field not found',
  'there is no such key',
  'is behind the end',
  'a whole value is deleted with DEL',
  'is not a number',
  'is not open',
  'is too old',
  'are not kept any more',
  'is in the future',
  'wrong number of arguments',
  'syntax error',
  'invalid expire time',
  'takes one condition',
  'takes one expiry',
  'invalid cursor',
  'no such key',
  'not a valid float',
  'objects are the same',
  'are not compatible',
  'NOPERM',
  'NOAUTH',
  'WRONGPASS',
  'NOSCRIPT',
  'invalid DB index',
  'DB index is out of range',
  'MULTI calls can not be nested',
  'without MULTI',
  'Transaction discarded',
  'is not allowed in a transaction',
  'SESSION DO takes a write',
  'READ takes a read',
  'is not LINEARIZABLE, LEASE or STALE',
  'unknown subcommand',
  'is not a whole number',
] as const;

export type Refusal = (typeof REFUSALS)[number];

/** The error answer that this phrase identifies. */
export function refused(why: Refusal): string {
  return `!${why}`;
}

export function isRefusal(answer: Answer): answer is string {
  return typeof answer === 'string' && answer.startsWith('!');
}

/** Reduces an error message to the phrase that identifies it. */
function refusalIn(message: string): string {
  const undone = /command \d+ of the transaction failed/.exec(message);
  return `!${undone?.[0] ?? REFUSALS.find((phrase) => message.includes(phrase)) ?? message}`;
}

/** A number if the value is a safe integer, otherwise the bigint. */
function integerAnswer(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

export function answerOfResult(result: Result): Answer {
  switch (result.type) {
    case 'ok':
      return 'OK';
    case 'value':
      return result.value === null ? null : fromUtf8(result.value);
    case 'count':
      return result.count;
    case 'integer':
      return integerAnswer(result.value);
    case 'names':
      return result.names;
    case 'word':
      return result.word;
    case 'double':
      return String(result.value);
    case 'flag':
      return Number(result.value);
    case 'map':
    case 'list':
      return result.items.map(answerOfResult);
    case 'pieces':
      throw new TypeError('only a session takes an answer in pieces');
    case 'nothing':
      return null;
    case 'transaction':
      return [result.branch === 'success' ? 1 : 0, result.results.map(answerOfResult)];
    case 'script-error':
    case 'error':
      return refusalIn(result.message);
  }
}

export function answerOfReply(reply: ClientReply): Answer {
  switch (reply.type) {
    case 'simple':
      return reply.text;
    case 'error':
      return refusalIn(reply.text);
    case 'integer':
    case 'big-integer':
      return reply.value;
    case 'bulk':
      return reply.value === null ? null : fromUtf8(reply.value);
    case 'array':
      return reply.items === null ? null : reply.items.map(answerOfReply);
  }
}

export function sameAnswer(a: Answer, b: Answer): boolean {
  if (!Array.isArray(a) || !Array.isArray(b)) return a === b;
  return a.length === b.length && a.every((item, at) => sameAnswer(item, b[at]));
}

export function describeAnswer(answer: Answer): string {
  if (Array.isArray(answer)) return `[${answer.map(describeAnswer).join(', ')}]`;
  return typeof answer === 'string' && !isRefusal(answer) ? `'${answer}'` : String(answer);
}
