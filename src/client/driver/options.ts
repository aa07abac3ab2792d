/** The options that calls share, and their checks. An unknown name is refused, since it may be a misspelt `ttlMs`. */
import { checkFields, checkObject, checkSignalAndProgress, describeValue } from '../../base/arguments.ts';
import type { Signal } from '../../base/node_types.ts';
import { ReadLevel } from '../../wire/envelopedb_pb.ts';
import { DriverError } from './driver_error.ts';
import { type ConsistencyInit, UINT32_MAX } from './engine/requests.ts';

export interface CallOptions {
  /** Replaces the client's timeout. It covers all retries, and may be Infinity. */
  readonly timeoutMs?: number | undefined;
  /** Aborts the call, which then throws the signal's reason. An aborted write may still take effect. */
  readonly signal?: Signal | undefined;
}

export interface ReadOptions extends CallOptions {
  /** `linearizable` by default. See docs/consistency.md. */
  readonly consistency?: 'linearizable' | 'lease' | 'stale' | undefined;
  /** A stale read sees every write acknowledged at least this long ago: 10 s by default. */
  readonly maxAgeMs?: number | undefined;
  /** A stale read also sees every write up to this revision. */
  readonly minRevision?: number | undefined;
}

export interface PutOptions extends CallOptions {
  /** The key expires after this time. */
  readonly ttlMs?: number | undefined;
}

export const NO_OPTIONS = Object.freeze({});

export const CALL_FIELDS: ReadonlySet<string> = new Set(['timeoutMs', 'signal']);
export const READ_FIELDS = fieldsOf(CALL_FIELDS, 'consistency', 'maxAgeMs', 'minRevision');
export const PUT_FIELDS = fieldsOf(CALL_FIELDS, 'ttlMs');

export function fieldsOf(base: ReadonlySet<string>, ...more: string[]): ReadonlySet<string> {
  return new Set([...more, ...base]);
}

/** @throws EnvelopeError `INVALID` */
export function checkOptions(call: string, options: CallOptions, known: ReadonlySet<string>): void {
  if (options === NO_OPTIONS) return;
  checkObject('options are', options);
  checkFields(call, options, known);
  checkSignalAndProgress(options);
  const { timeoutMs } = options;
  if (timeoutMs !== undefined && timeoutMs !== Number.POSITIVE_INFINITY) wholeMs('timeoutMs', timeoutMs);
}

/** Rounds a duration up. It refuses 0, which the protocol reads as "never" or as a default. */
export function wholeMs(name: string, ms: number): number {
  if (typeof ms === 'number' && ms > 0 && ms <= Number.MAX_SAFE_INTEGER) return Math.ceil(ms);
  throw invalid(`${name} is a number of milliseconds above 0, not ${describeValue(ms)}`);
}

export function wholeNumber(name: string, value: number, min: number): number {
  if (Number.isSafeInteger(value) && value >= min) return value;
  throw invalid(`${name} is a whole number from ${min} on, not ${describeValue(value)}`);
}

/** 0 for no expiry. */
export function ttlOf({ ttlMs }: PutOptions): bigint {
  return ttlMs === undefined ? 0n : BigInt(wholeMs('ttlMs', ttlMs));
}

export function consistencyOf({ consistency, maxAgeMs, minRevision }: ReadOptions): ConsistencyInit {
  if (consistency === 'stale') {
    return {
      level: ReadLevel.STALE,
      maxAgeMs: maxAgeMs === undefined ? 0 : Math.min(wholeMs('maxAgeMs', maxAgeMs), UINT32_MAX),
      minRevision: BigInt(wholeNumber('minRevision', minRevision ?? 0, 0)),
    };
  }
  if (maxAgeMs !== undefined || minRevision !== undefined) {
    throw invalid("maxAgeMs and minRevision need consistency: 'stale'");
  }
  if (consistency === undefined || consistency === 'linearizable') return undefined;
  if (consistency === 'lease') return { level: ReadLevel.LEASE };
  throw invalid(`consistency is linearizable, lease or stale, not ${describeValue(consistency)}`);
}

export function invalid(message: string): DriverError {
  return new DriverError('INVALID', message);
}
