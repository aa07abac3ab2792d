/**
 * Client sessions: a numbered write is executed once, and every retry gets the first answer (Ongaro's thesis, section 6.3).
 * After a lost connection or an unknown outcome, a client resends the write with the same number, at any node.
 *
 * A session is a stored value whose expiry each use extends by `idleMs`. It expires by the state machine's time, so at the
 * same entry on every replica. The answers to its last `WINDOW` numbers are stored under their own keys. A number in the
 * window without an answer was never executed and may still arrive, so a whole pipeline of up to `WINDOW` writes can be
 * retried.
 */

import { Decoder, Encoder } from '@msgpack/msgpack';
import { concatBytes, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { VarintReader, writeVarint } from '../../codec/varint.ts';
import { answerKey, sessionKey } from '../records/key_space.ts';
import type { Cells } from '../records/key_value_store.ts';
import type { LiveKeys } from '../records/live_keys.ts';
import { isShard } from '../records/shard_state.ts';
import { decodeStored, encodeStored } from '../records/stored_value.ts';
import { type OnceWrite, TIME_MS_MAX, type Write } from '../requests/request.ts';
import { hasReason, type Result, refusalResult } from '../requests/result.ts';
import { decodeResult, encodeResult } from '../requests/result_codec.ts';
import type { Work } from '../work.ts';
import { forgetLanes } from './lanes.ts';

/** The most writes that one session may have in flight. */
export const WINDOW = 64;
const RECORD_BYTES_MAX = 16;

const encoder = new Encoder();
const decoder = new Decoder();

export interface SessionRecord {
  readonly idleMs: number;
  /** The highest number executed, or 0. */
  readonly last: number;
  /** The user who opened it; empty for `default`. */
  readonly owner: string;
}

/** The number of a session is the revision that opened it. */
export function openSession(keys: LiveKeys, idleMs: number, owner = ''): Result {
  storeSession(keys, keys.revision, { idleMs, last: 0, owner });
  return { type: 'count', count: keys.revision };
}

/** Closing a closed session succeeds, since the request may be a retry. */
export function closeSession(keys: LiveKeys, session: number, owner = ''): Result {
  if ((loadSession(keys, session)?.owner ?? owner) === owner) forgetSession(keys.cells, session);
  return { type: 'ok' };
}

/** @param execute Executes the write. It is called at most once, before the session's records change. */
export function* writeOnce(
  keys: LiveKeys,
  { session, number, write, owner = '' }: Extract<Write, { type: 'session-write' }>,
  execute: (write: OnceWrite) => Work<Result>,
): Work<Result> {
  const record = loadSession(keys, session);
  if (record === null || record.owner !== owner) return notOpen(session);
  return yield* writeNumbered(keys, session, record, number, () => execute(write));
}

export function notOpen(session: number): Result {
  return refusalResult('session-not-open', `session ${session} is not open: it was closed, or has expired`);
}

export function isNotOpen(result: Result): boolean {
  return hasReason(result, 'session-not-open');
}

/** Whether the session no longer knows if it has executed the write. */
export function hasLostAnswer(result: Result): boolean {
  return isNotOpen(result) || hasReason(result, 'number-too-old');
}

/** Executes a write of an open session, unless its number has a stored answer. */
export function* writeNumbered(
  keys: LiveKeys,
  session: number,
  record: SessionRecord,
  number: number,
  execute: () => Work<Result>,
): Work<Result> {
  const known = keys.cells.get(answerKey(session, number));
  if (known !== null) {
    // Count the stored reply towards the entry's cost: it may be long even though the retried request is short.
    keys.touchedBytes += known.length;
    storeSession(keys, session, record);
    return decodeResult(decoder.decode(known.slice()) as unknown[]);
  }
  if (number <= record.last - WINDOW) {
    return refusalResult(
      'number-too-old',
      `number ${number} of session ${session} is too old: answers are kept of the last ${WINDOW} (max session window)`,
    );
  }
  const result = yield* execute();
  if (hasReason(result, 'leaves-shard')) return result;
  const last = Math.max(record.last, number);
  forgetAnswers(keys.cells, session, record.last - WINDOW + 1, Math.min(record.last, last - WINDOW));
  keys.cells.put(answerKey(session, number), encoder.encode(encodeResult(result)));
  storeSession(keys, session, { ...record, last });
  return result;
}

/** Deletes a session and its stored answers. */
export function forgetSession(cells: Cells, session: number): void {
  const bytes = cells.get(sessionKey(session));
  if (bytes === null) return;
  const { last } = decodeRecord(decodeStored(bytes).value);
  forgetAnswers(cells, session, last - WINDOW + 1, last);
  forgetLanes(cells, session);
  cells.delete(sessionKey(session));
}

/** Deletes the answers to the numbers `from` to `to`, inclusive. */
function forgetAnswers(cells: Cells, session: number, from: number, to: number): void {
  for (let number = Math.max(1, from); number <= to; number++) {
    const key = answerKey(session, number);
    if (cells.get(key) !== null) cells.delete(key);
  }
}

export function loadSession(keys: LiveKeys, session: number): SessionRecord | null {
  const bytes = keys.cells.get(sessionKey(session));
  if (bytes === null) return null;
  const stored = decodeStored(bytes);
  const hasExpired = stored.expiresAtMs <= keys.state.nowMs && !isShard(keys.state.shard);
  return hasExpired ? null : decodeRecord(stored.value);
}

/** The sweep checks a session at its earliest possible expiry, and reschedules the check if it has been used since. */
export function storeSession(keys: LiveKeys, session: number, record: SessionRecord, graceMs = 0): void {
  const key = sessionKey(session);
  const value = new Uint8Array(RECORD_BYTES_MAX);
  const end = writeVarint(value, writeVarint(value, 0, record.idleMs), record.last);
  const expiresAtMs = Math.min(keys.state.nowMs + record.idleMs + graceMs, TIME_MS_MAX);
  keys.cells.put(
    key,
    encodeStored(concatBytes([value.subarray(0, end), utf8(record.owner)]), keys.revision, expiresAtMs),
  );
  if (record.last === 0 && !isShard(keys.state.shard)) keys.remember(key, expiresAtMs);
}

function decodeRecord(bytes: Uint8Array): SessionRecord {
  const reader = new VarintReader(bytes);
  return { idleMs: reader.read(), last: reader.read(), owner: fromUtf8(bytes.slice(reader.offset)) };
}
