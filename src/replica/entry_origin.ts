/**
 * The origin of an entry in a mixed batch. Replicas compute a write's result themselves, but only the leader knows those of reads
 * and scripts. Once a later write of the batch has committed, they cannot run again. So they must survive the leader: in the log,
 * unless the leader is the client's own node.
 */

import { sometimes } from '../base/rare.ts';
import { size } from '../base/sizes.ts';
import { answerBytes, type Caller } from '../kv/operations/request_batch.ts';
import { type EntryOrigin, encodePredictions } from '../kv/requests/origin.ts';
import type { Result } from '../kv/requests/result.ts';
import type { HeldResult } from './batch_answers.ts';

/** Logging more bytes of reads than this costs more than ending the batch before its next write. */
const READ_BYTES = size('logged-read-bytes', 32 * 1024, 64);
/** With the most that a script may write, this still fits a peer frame. A longer answer is lost with its leader. */
const SCRIPT_ANSWER_BYTES_MAX = 8 * 1024 * 1024;

/** Whether the batch should end, so that the client's node has these results before it sends the next write. */
export function isTooMuchToLog(caller: Caller | null, held: readonly HeldResult[]): boolean {
  if (held.length === 0 || caller?.origin?.predictions !== null) return false;
  return held.reduce((bytes, { result }) => bytes + answerBytes(result), 0) > READ_BYTES.value;
}

/**
 * @param held The predictions since the batch's previous entry.
 * @param ofScript The result of the script whose effects the entry holds.
 */
export function originOfEntry(
  caller: Caller | null,
  held: readonly HeldResult[],
  position: number,
  ofScript: Result | null,
): EntryOrigin | null {
  const origin = caller?.origin ?? null;
  if (origin === null) return null;
  if (origin.predictions !== null) {
    for (const { at, result } of held) origin.predictions[at] = result;
    if (ofScript !== null) origin.predictions[position] = ofScript;
    return { origin, place: { position, predictions: null } };
  }
  const results = held.map(({ result }) => result);
  if (ofScript !== null && answerBytes(ofScript) <= SCRIPT_ANSWER_BYTES_MAX) results.push(ofScript);
  if (results.length === 0) return { origin, place: { position, predictions: null } };
  sometimes('predicted results are logged');
  return { origin, place: { position, predictions: encodePredictions(position - held.length, results) } };
}
