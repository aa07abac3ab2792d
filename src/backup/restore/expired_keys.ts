/** Counts the keys that were alive at a restored moment, and that a server which starts now deletes at once. */

import { hasKey } from '../../codec/slots.ts';
import type { Steps } from '../../io/steps.ts';
import { expiryKey, isUserKey, parseExpiryKey, userKeyOf } from '../../kv/records/key_space.ts';
import { memberTimesOf, TIMED_TAG } from '../../kv/records/member_times.ts';
import { decodeStored } from '../../kv/records/stored_value.ts';
import { fromWallMs } from '../../kv/records/wall_time.ts';
import type { ReplayedGroup } from './replay.ts';

const KEYS_PER_STEP = 1024;
const EMPTY = new Uint8Array(0);

export interface Expired {
  /** By bucket. */
  readonly keys: Map<string, number>;
  /** Hashes that lose fields. */
  hashes: number;
}

export function* expiredKeys(groups: Iterable<ReplayedGroup>, fromMs: number, toMs: number): Steps<Expired> {
  const expired: Expired = { keys: new Map(), hashes: 0 };
  if (toMs <= fromMs) return expired;
  for (const { store, machine } of groups) {
    const keyAfter = (wallMs: number) => expiryKey(Math.max(0, fromWallMs(machine.state, wallMs)) + 1, EMPTY);
    using iterator = store.iterator({ gte: keyAfter(fromMs), lt: keyAfter(toMs) });
    for (let seen = 1; iterator.next(); seen++) {
      if (seen % KEYS_PER_STEP === 0) yield null;
      const { key: name, expiresAtMs } = parseExpiryKey(iterator.key().slice());
      if (!isUserKey(name)) continue;
      const { bucket, key } = userKeyOf(name);
      const isLive = (machine.shard === null || hasKey(machine.shard, key)) && machine.has(bucket, key);
      const record = isLive ? store.peek(name) : null;
      const stored = record === null ? null : decodeStored(record);
      // The index also has the expiries that keys had before.
      if (stored?.expiresAtMs === expiresAtMs) expired.keys.set(bucket, (expired.keys.get(bucket) ?? 0) + 1);
      else if (stored?.tag === TIMED_TAG && memberTimesOf(stored).dueAtMs === expiresAtMs) expired.hashes++;
    }
  }
  return expired;
}
