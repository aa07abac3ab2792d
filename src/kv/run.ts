/** Runs: requests of one client that travel together and take effect in their order. */
import { bytesOfFields, ITEM_BYTES, isWrite, type Request } from './request.ts';
import type { Result } from './result.ts';

/** Writes, or reads of equal terms; a request of any other kind is alone. Never empty. */
export type Run = readonly Request[];

/** What became of a run: the requests in front were carried out, and those behind them certainly were not. */
export interface RunOutcome {
  /** Of the requests in front, in their order. */
  readonly results: readonly Result[];
  /** Why the next one was not carried out; null: nothing stands in its way. */
  readonly refusal: Result | null;
}

export type RunDone = (outcome: RunOutcome) => void;

/** The client of a run. Once it has given up, a write that is not proposed yet is dropped: the client may have sent it again. */
export interface Caller {
  readonly hasGivenUp: boolean;
}

/** It was certainly not carried out. */
export function isUnavailable(result: Result): boolean {
  return result.type === 'error' && result.code === 'unavailable';
}

/** What was to be read is damaged on the disk of the node that was asked. */
export function isDamage(result: Result): boolean {
  return result.type === 'error' && result.code === 'corruption';
}

/** Of a run of one. */
export function outcomeOfOne(request: Request, result: Result): RunOutcome {
  const isRefused = isUnavailable(result) || (!isWrite(request) && isDamage(result));
  return isRefused ? { results: [], refusal: result } : { results: [result], refusal: null };
}

/** Bytes of a result as they count towards `ANSWER_BYTES_MAX`. */
export function answerBytes(result: Result): number {
  if (result.type === 'transaction') return answerBytes({ type: 'list', items: result.results });
  if (result.type === 'list' || result.type === 'map')
    return result.items.reduce((sum, item) => sum + answerBytes(item), ITEM_BYTES);
  if (result.type === 'script-error') return ITEM_BYTES + bytesOfFields(result.message);
  // Earlier versions count a word of TYPE as one item, and all replicas must abort the same transactions.
  if (result.type === 'word') return Math.max(ITEM_BYTES, bytesOfFields(result.word));
  return ITEM_BYTES + (result.type === 'value' ? (result.value?.length ?? 0) : 0);
}

/** Bytes of values in a result. */
export function valueBytes(result: Result): number {
  if (result.type === 'value') return result.value?.length ?? 0;
  if (result.type === 'double') return ITEM_BYTES;
  if (result.type !== 'list' && result.type !== 'map' && result.type !== 'transaction') return 0;
  let bytes = 0;
  for (const item of result.type === 'transaction' ? result.results : result.items) bytes += valueBytes(item);
  return bytes;
}
