/** A batch holds pipelined requests of one client, which are forwarded together and take effect in order. */

import type { Origin } from '../requests/origin.ts';
import {
  bytesOfFields,
  ITEM_BYTES,
  isEvaluated,
  type PointRead,
  type Read,
  type Request,
} from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { ValueList } from '../requests/value_list.ts';
import { isPoint, isWrite } from './operation.ts';

/**
 * Writes, scripts and reads, in any order. All its reads have the same consistency, and beside a write or a script each must be
 * a rider. Any other request forms its own batch. Never empty.
 */
export type RequestBatch = readonly Request[];

/** The outcome of a batch of requests: a prefix of them was executed, and the rest certainly was not. */
export interface BatchOutcome {
  /** The results of the executed prefix, in order. */
  readonly results: readonly Result[];
  /** Why the next request was refused, or null if it may simply be sent again. */
  readonly refusal: Result | null;
}

export type BatchDone = (outcome: BatchOutcome) => void;

/** The client that sent a batch. Once it gives up, writes not yet proposed are dropped, since it may have resent them. */
export interface Caller {
  readonly hasGivenUp: boolean;
  /** What the batch's entries are to name. */
  readonly origin?: Origin | null | undefined;
}

/** Whether the read may share a batch with writes. */
export function isRider(read: Read): read is PointRead {
  return isPoint(read) && read.readLevel?.consistency !== 'stale';
}

/** The longest prefix that has only reads, only writes or only scripts. An EXEC with a script or a scan stands alone. */
export function unmixedPrefix(batch: RequestBatch): RequestBatch {
  const [first] = batch;
  if (batch.length === 1) return batch;
  if (first.type === 'program') return [first];
  const end = isEvaluated(first)
    ? batch.findIndex(({ type }) => type !== 'script')
    : isWrite(first)
      ? batch.findIndex((request) => !isWrite(request) || isEvaluated(request))
      : batch.findIndex(isWrite);
  return end < 0 ? batch : batch.slice(0, end);
}

/** Whether the request was refused without being executed. */
export function isUnavailable(result: Result): boolean {
  return result.type === 'error' && result.code === 'unavailable';
}

/** Whether the read met corrupt data on the answering node. */
export function isDamage(result: Result): boolean {
  return result.type === 'error' && result.code === 'corruption';
}

/** Wraps the result of a single request as the outcome of a batch of one. */
export function singleRequestOutcome(request: Request, result: Result): BatchOutcome {
  const isRefused = isUnavailable(result) || (!isWrite(request) && isDamage(result));
  return isRefused ? { results: [], refusal: result } : { results: [result], refusal: null };
}

/** Bytes of a result as they count towards `ANSWER_BYTES_MAX`. */
export function answerBytes(result: Result): number {
  return result.type === 'value' ? ITEM_BYTES + (result.value?.length ?? 0) : otherAnswerBytes(result);
}

function listBytes(items: readonly Result[]): number {
  let bytes = ITEM_BYTES;
  for (let at = 0; at < items.length; at++) bytes += answerBytes(items[at]);
  return bytes;
}

function otherAnswerBytes(result: Result): number {
  if (result.type === 'transaction') return listBytes(result.results);
  if (result.type === 'list' || result.type === 'map')
    return result instanceof ValueList ? ITEM_BYTES + result.itemBytes : listBytes(result.items);
  if (result.type === 'script-error') return ITEM_BYTES + bytesOfFields(result.message);
  // A reply of TYPE must always count as `ITEM_BYTES`, so that all replicas abort the same transactions.
  if (result.type === 'word') return Math.max(ITEM_BYTES, bytesOfFields(result.word));
  return ITEM_BYTES;
}

/** Bytes of values in a result. */
export function valueBytes(result: Result): number {
  if (result.type === 'value') return result.value?.length ?? 0;
  if (result.type === 'double') return ITEM_BYTES;
  if (result.type !== 'list' && result.type !== 'map' && result.type !== 'transaction') return 0;
  if (result instanceof ValueList) return result.valueBytes;
  let bytes = 0;
  for (const item of result.type === 'transaction' ? result.results : result.items)
    bytes += item.type === 'value' ? (item.value?.length ?? 0) : valueBytes(item);
  return bytes;
}
