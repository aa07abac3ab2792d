/**
 * Checks that no read returns a value after it has expired. This needs clocks that agree. The linearizability check covers
 * the other half: an expiring value may vanish once and never returns.
 */
import type { Operation } from '../../../check/history.ts';
import type { WorldOptions } from '../options.ts';
import type { Scenario } from '../scenario.ts';
import { keepsTime } from './kept_time.ts';

/** Two clocks that each drift by 100 ppm differ by less than this after a few minutes. */
const SKEW_MS = 100;
const DRIFT_PPM_MAX = 100;
/** If faults are injected for longer than this, clocks drift further apart and the allowed skew grows. */
const LONG_STORM_MS = 60_000;
const CLOCK_FAULTS: ReadonlySet<string> = new Set(['drift', 'wall-jump', 'freeze', 'thaw']);

/**
 * How many milliseconds early or late a value may expire, apart from clock slewing. Null if there is no bound.
 * @param stormMs The length of the storm. The later phases last a few minutes at most.
 */
export function expirySkewMsMax(
  options: WorldOptions,
  script: Scenario | null,
  stormMs: number,
): number | null {
  const { surroundings, faults } = options;
  const skewMs = SKEW_MS + Math.ceil((2 * DRIFT_PPM_MAX * Math.max(0, stormMs - LONG_STORM_MS)) / 1e6);
  if (keepsTime(options, script)) return skewMs;
  // If nodes never accept a forward jump of the wall clock, the time used for expiry can lag after restarts, then jump.
  if (options.tuning.clockSettlingMs === 0) return null;
  const { driftEveryMs, wallJumpEveryMs, freezeEveryMs, frozenLeaderEveryMs } = faults;
  if (surroundings.wallClocks === 'apart' || surroundings.clockDriftPpm > DRIFT_PPM_MAX) return null;
  if (driftEveryMs + wallJumpEveryMs + freezeEveryMs + frozenLeaderEveryMs > 0) return null;
  if (script?.strokes.some(({ kind }) => CLOCK_FAULTS.has(kind)) === true) return null;
  return skewMs;
}

/** Finds a read that started after the value it returned had expired. Returns the write and the read, or null. */
export function findOverdue(
  operations: readonly Operation[],
): readonly [write: Operation, read: Operation] | null {
  const writes = new ExpiringWrites();
  for (const operation of operations) writes.add(operation);
  if (writes.isEmpty) return null;
  for (const operation of operations) {
    const write = writes.overdueIn(operation);
    if (write !== null) return [write, operation];
  }
  return null;
}

/** The writes whose latest expiry time is known. */
export class ExpiringWrites {
  /** By key and value. Values are unique. */
  readonly #writes = new Map<string, Operation>();

  get isEmpty(): boolean {
    return this.#writes.size === 0;
  }

  /**
   * Records an acknowledged write whose latest expiry time is known, and ignores other operations. The write took effect by
   * `returnedAt`.
   */
  add(operation: Operation): void {
    const { key, argument, expiry, returnedAt } = operation;
    if (expiry === undefined || expiry.latestAfter === null || returnedAt === null) return;
    this.#writes.set(`${key} ${argument}`, operation);
  }

  /** Forgets a write whose value can no longer be read. */
  remove({ key, argument }: Operation): void {
    this.#writes.delete(`${key} ${argument}`);
  }

  /** Returns the write whose expired value the operation observed, or null. */
  overdueIn(operation: Operation): Operation | null {
    if (this.isEmpty) return null;
    for (const [key, value] of valuesSeenBy(operation)) {
      const write = value === null ? undefined : this.#writes.get(`${key} ${value}`);
      const returnedAt = write?.returnedAt ?? null;
      const latestAfter = write?.expiry?.latestAfter ?? null;
      if (write === undefined || returnedAt === null || latestAfter === null) continue;
      if (operation.invokedAt > returnedAt + latestAfter) return write;
    }
    return null;
  }
}

/** The keys and values that an operation read or successfully compared. */
function valuesSeenBy({
  kind,
  key,
  result,
  expected,
  parts = [],
  results = [],
  entries = [],
}: Operation): [string, string | null][] {
  switch (kind) {
    case 'get':
    case 'getset':
      return [[key, result]];
    case 'cas':
      return result === '1' ? [[key, expected ?? null]] : [];
    case 'mget':
      return parts.map((part, at) => [part.key, results[at] ?? null]);
    case 'scan': {
      const bucket = key.slice(0, key.indexOf('/') + 1);
      return entries.map(([name, value]) => [bucket + name, value]);
    }
    default:
      return [];
  }
}
