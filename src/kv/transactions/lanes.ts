/**
 * Exactly-once writes of drivers, after NFSv4.1's slot tables (RFC 8881, section 2.10.6). A session has any number of lanes,
 * and a client has one write at a time in each. The lane's record holds the number and the answer of its last write, so a
 * write costs one more lookup and one more put. The session's own record is read only when a lane is first used.
 *
 * The node that sends a write checks the session's owner and renews the session: see `server/cluster/shards/session_proofs.ts`.
 */

import { Decoder, Encoder } from '@msgpack/msgpack';
import { size } from '../../base/sizes.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { VARINT_BYTES_MAX, VarintReader, writeVarint } from '../../codec/varint.ts';
import { laneKey } from '../records/key_space.ts';
import type { Cells } from '../records/key_value_store.ts';
import { hasReason, type Result, refusalResult } from '../requests/result.ts';
import { decodeResult, encodeResult } from '../requests/result_codec.ts';

export const LANES_MAX = 2 ** 20;
/** The record under this lane number holds how many lanes the session may have used. */
const COUNT_LANE = LANES_MAX;
/** More lanes than this are deleted by a range tombstone, which costs later reads a little. */
const SINGLE_DELETES_MAX = size('lane-single-deletes', 64, 1);
const Tag = { Count: 0, Other: 1 } as const;

const encoder = new Encoder();
const decoder = new Decoder();
const head = new Uint8Array(2 * VARINT_BYTES_MAX + 1);

/** The answer that the lane's record gives to a write with this number. Null if the write is new. */
export function answerInLane(record: Uint8Array, number: number): Result | null {
  const reader = new VarintReader(record);
  const last = reader.read();
  if (number > last) return null;
  if (number < last) return givenUp(number, last);
  if (reader.read() === Tag.Count) return { type: 'count', count: reader.read() };
  return decodeResult(decoder.decode(record.slice(reader.offset)));
}

export function givenUp(number: number, last: number): Result {
  return refusalResult(
    'write-given-up',
    `write ${number} was given up: its lane has gone on to write ${last}`,
  );
}

export function isGivenUp(result: Result): boolean {
  return hasReason(result, 'write-given-up');
}

/** The next call may overwrite the returned bytes. */
export function lendLaneRecord(number: number, result: Result): Uint8Array {
  const at = writeVarint(head, 0, number);
  if (result.type === 'count' && result.count >= 0) {
    head[at] = Tag.Count;
    return head.subarray(0, writeVarint(head, at + 1, result.count));
  }
  head[at] = Tag.Other;
  return concatBytes([head.subarray(0, at + 1), encoder.encodeSharedRef(encodeResult(result))]);
}

/** Call it before the lane's first record is written. */
export function addLane(cells: Cells, session: number, lane: number): void {
  if (lane >= laneCount(cells, session))
    cells.put(laneKey(session, COUNT_LANE), head.subarray(0, writeVarint(head, 0, lane + 1)));
}

export function forgetLanes(cells: Cells, session: number): void {
  const count = laneCount(cells, session);
  if (count === 0) return;
  if (count > SINGLE_DELETES_MAX.value) cells.deleteRange(laneKey(session, 0), laneKey(session, count));
  else for (let lane = 0; lane < count; lane++) cells.delete(laneKey(session, lane));
  cells.delete(laneKey(session, COUNT_LANE));
}

function laneCount(cells: Cells, session: number): number {
  const bytes = cells.get(laneKey(session, COUNT_LANE));
  return bytes === null ? 0 : new VarintReader(bytes).read();
}
