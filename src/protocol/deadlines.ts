/** Turns the time that a client gives for a key or a field into the expiry of a request. */

import { mayUse, PeerRevision } from '../base/peer_revision.ts';
import { INTEGER_MAX, INTEGER_MIN, parseInteger } from '../kv/integer.ts';
import type { Deadline } from '../kv/operations/conditions.ts';
import { DEADLINE_MS_MAX } from '../kv/records/wall_time.ts';
import { TIME_MS_MAX } from '../kv/requests/request.ts';
import { badTime, type Invalid, integerIn } from './arguments.ts';

type Cluster = Parameters<typeof mayUse>[0];

/** Redis refuses a duration whose end overflows 64 bits. A parser has no clock, so it counts from the end of 2023. */
const DURATION_MS_MAX = INTEGER_MAX - 1_700_000_000_000n;

export interface TimeSyntax {
  readonly verb: string;
  readonly type: Deadline['type'];
  readonly unitMs: number;
  /** Only EXPIRE and its relatives take times up to 0. */
  readonly sign: 'any' | 'positive';
}

/** Takes every time that Redis takes for a key. */
export function parseDeadline(word: Uint8Array, syntax: TimeSyntax, cluster: Cluster): Deadline | Invalid {
  const { verb, type, unitMs, sign } = syntax;
  const amount = integerIn(word, -TIME_MS_MAX / unitMs, TIME_MS_MAX / unitMs);
  const ms = amount === null ? farMs(word, syntax) : amount * unitMs;
  const isValid = ms !== null && (ms > 0 || sign === 'any');
  return (isValid ? deadlineOf(type, ms, cluster) : null) ?? badTime(verb, word);
}

function farMs(word: Uint8Array, { type, unitMs }: TimeSyntax): number | null {
  const amount = parseInteger(word);
  if (amount === null) return null;
  const ms = amount * BigInt(unitMs);
  return ms < INTEGER_MIN || ms > (type === 'at' ? INTEGER_MAX : DURATION_MS_MAX) ? null : Number(ms);
}

/** Null if the time is too far for some member. */
export function deadlineOf(type: Deadline['type'], givenMs: number, cluster: Cluster): Deadline | null {
  const ms = Math.max(-TIME_MS_MAX, Math.min(givenMs, DEADLINE_MS_MAX));
  // The usual duration needs no flag, since it ends long before `TIME_MS_MAX`.
  if (type === 'after' && ms <= TIME_MS_MAX / 2) return { type, ms };
  const capability = ms > TIME_MS_MAX / 2 ? PeerRevision.FarDeadlines : PeerRevision.FixedDeadlines;
  if (mayUse(cluster, capability)) return { type, ms, isExact: true };
  return ms <= TIME_MS_MAX ? { type, ms } : null;
}
