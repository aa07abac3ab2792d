/**
 * The rule by which compaction drops expired user keys and due entries of the expiry index.
 *
 * Only the embedded store uses it, since it never sweeps. Cluster nodes must not: their sweep is a log entry whose effect
 * depends on the stored keys, so those must be equal on all replicas however far each has compacted. Sessions are always
 * left to the sweep, which needs them to find their stored answers.
 */
import { CorruptionError } from '../../base/errors.ts';
import type { ExpiryRule } from '../../lsm/expiry.ts';
import { isExpiryKey, isUserKey, parseExpiryKey, timeKey } from './key_space.ts';
import { decodeStored, mayExpire, NEVER } from './stored_value.ts';

export const storedExpiry: ExpiryRule = {
  timeIn: (get) => {
    const time = get(timeKey);
    return time === null ? 0 : decodeStored(time).expiresAtMs;
  },
  expiresAtMs: (key, value) => {
    if (isUserKey(key)) return mayExpire(value) ? expiryOf(value) : NEVER;
    return isExpiryKey(key) ? parseExpiryKey(key).expiresAtMs : NEVER;
  },
};

/** A malformed value is kept, so that a read reports it. */
function expiryOf(value: Uint8Array): number {
  try {
    return decodeStored(value).expiresAtMs;
  } catch (error) {
    if (error instanceof CorruptionError) return NEVER;
    throw error;
  }
}
