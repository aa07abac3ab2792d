/**
 * Each deadline has a stamp, which says how the state machine's time stood when a client gave it. With it,
 * `expiry/restore_deadlines.ts` tells the deadlines that a wrong start has brought closer from those given since.
 *
 * A key's stamp is the value of its entry in the expiry index, and a hash keeps those of its fields. The bytes are both numbers
 * as zigzag varints, or none if both are 0. The stamp of a fixed deadline (`fixed_deadlines.ts`) has a third number.
 */
import { VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import { toWallMs } from './wall_time.ts';

/** The time jumps ahead at a start, by as much as the clocks say that the store was stopped. */
export interface Jumps {
  readonly totalMs: number;
  /** The time after the last jump. */
  readonly lastAtMs: number;
  /** Null unless ticks are restoring deadlines. */
  readonly cursor: RestoreCursor | null;
  /** The walk moves only fixed deadlines. */
  readonly isOnlyFixed?: boolean;
  /** A fixed deadline may have come to lie before the cursor, so another walk follows. */
  readonly isRepeated?: boolean;
}

export interface RestoreCursor {
  /** The next entry of the expiry index. */
  readonly entry: Uint8Array;
  /** Where to continue among the members of that entry's key. Null if they have not been begun. */
  readonly member: Uint8Array | null;
}

export interface DeadlineStamp {
  /** `Jumps.totalMs`, plus what the deadline has been given back. */
  readonly jumpedMs: number;
  /** The offset under which the deadline is the point in time that the client has meant. */
  readonly wallOffsetMs: number;
  /** Only for a fixed deadline: the state machine's time when it was given. */
  readonly givenAtMs?: number | undefined;
}

interface StampedState {
  readonly nowMs: number;
  readonly wallOffsetMs: number;
  readonly catalogue: { readonly jumps?: Jumps };
}

const EMPTY = new Uint8Array(0);
/** Nearly all writes have the same stamp. */
let last: DeadlineStamp & { readonly bytes: Uint8Array } = { jumpedMs: 0, wallOffsetMs: 0, bytes: EMPTY };

/** The stamp of a deadline that is given now. */
export function currentStamp({ nowMs, wallOffsetMs, catalogue: { jumps } }: StampedState): Uint8Array {
  // A transaction across shards commits as of the time of its locks, which may be before the jump.
  const jumpedMs = jumps === undefined || nowMs < jumps.lastAtMs ? 0 : jumps.totalMs;
  if (jumpedMs !== last.jumpedMs || wallOffsetMs !== last.wallOffsetMs)
    last = { jumpedMs, wallOffsetMs, bytes: encodeStamp({ jumpedMs, wallOffsetMs }) };
  return last.bytes;
}

/** The stamp of a fixed deadline that is given now. */
export function fixedStamp({ nowMs, wallOffsetMs }: StampedState): Uint8Array {
  return encodeStamp({ jumpedMs: 0, wallOffsetMs, givenAtMs: nowMs });
}

export function isFixedStamp(bytes: Uint8Array | null): boolean {
  return bytes !== null && bytes.length > 0 && decodeStamp(bytes).givenAtMs !== undefined;
}

export function encodeStamp({ jumpedMs, wallOffsetMs, givenAtMs }: DeadlineStamp): Uint8Array {
  if (jumpedMs === 0 && wallOffsetMs === 0 && givenAtMs === undefined) return EMPTY;
  const times = givenAtMs === undefined ? [jumpedMs, wallOffsetMs] : [jumpedMs, wallOffsetMs, givenAtMs];
  const numbers = times.map((ms) => (ms < 0 ? -2 * ms - 1 : 2 * ms));
  const bytes = new Uint8Array(numbers.reduce((sum, number) => sum + varintSize(number), 0));
  let at = 0;
  for (const number of numbers) at = writeVarint(bytes, at, number);
  return bytes;
}

export function decodeStamp(bytes: Uint8Array | null): DeadlineStamp {
  if (bytes === null || bytes.length === 0) return { jumpedMs: 0, wallOffsetMs: 0 };
  const reader = new VarintReader(bytes);
  const next = (): number => {
    const number = reader.read();
    return number % 2 ? -(number + 1) / 2 : number / 2;
  };
  const stamp = { jumpedMs: next(), wallOffsetMs: next() };
  return reader.offset < bytes.length ? { ...stamp, givenAtMs: next() } : stamp;
}

/** The stamp in a shard whose own numbers are higher by `by`. */
export function movedStamp(bytes: Uint8Array, by: DeadlineStamp): Uint8Array {
  const { jumpedMs, wallOffsetMs, givenAtMs } = decodeStamp(bytes);
  return encodeStamp({
    jumpedMs: jumpedMs + by.jumpedMs,
    wallOffsetMs: wallOffsetMs + by.wallOffsetMs,
    givenAtMs: givenAtMs === undefined ? undefined : givenAtMs + by.wallOffsetMs,
  });
}

/** A correction may exceed the jumps that it undoes by this much, since clocks drift and are read with a delay. */
const TOLERANCE_MS = 2000;

/** A deadline on the wall clocks. A fixed one shows its point also before the walk has reached it. */
export function pointOf(atMs: number, stamp: Uint8Array | null, state: StampedState): number {
  const owed = isFixedStamp(stamp) ? owedTo(atMs, stamp, state) : null;
  return toWallMs(owed === null ? state : decodeStamp(stamp), atMs);
}

export interface Owed {
  readonly byMs: number;
  readonly stamp: Uint8Array;
}

/**
 * How much later a deadline must be to have its point in time again. A duration is owed only as much as the time has jumped since
 * it was given. Null if nothing is owed, as with the stamp that this returns.
 */
export function owedTo(
  atMs: number,
  bytes: Uint8Array | null,
  { wallOffsetMs, catalogue: { jumps } }: StampedState,
): Owed | null {
  const given = decodeStamp(bytes);
  if (given.givenAtMs !== undefined) {
    const byMs = wallOffsetMs - given.wallOffsetMs;
    // If the point had passed already when it was given, its client disagrees with the new clocks. So clocks that go far ahead
    // by mistake delete nothing.
    if (byMs === 0 || atMs + byMs <= given.givenAtMs) return null;
    return { byMs, stamp: encodeStamp({ ...given, wallOffsetMs }) };
  }
  if (jumps?.isOnlyFixed) return null;
  const [earlyMs, jumpedMs] = [wallOffsetMs - given.wallOffsetMs, (jumps?.totalMs ?? 0) - given.jumpedMs];
  if (earlyMs <= 0 || jumpedMs <= 0) return null;
  const byMs = earlyMs <= jumpedMs + TOLERANCE_MS ? earlyMs : jumpedMs;
  const stamp = encodeStamp({
    jumpedMs: given.jumpedMs + Math.min(byMs, jumpedMs),
    wallOffsetMs: given.wallOffsetMs + byMs,
  });
  return { byMs, stamp };
}
