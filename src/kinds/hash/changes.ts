/** The changes of a hash: each `field` that was added, removed or given another value or expiry. */

import { VARINT_BYTES_MAX } from '../../codec/varint.ts';
import { decodeTime } from '../../kv/records/member_times.ts';
import { toWallMs } from '../../kv/records/wall_time.ts';
import { type Comparison, type KindChanges, lastOf, wordOf } from '../../protocol/kind_changes.ts';
import { EXPIRY_FIELD, type Words } from '../../protocol/kind_exchange.ts';
import { memberOf, SMALL_MEMBERS_MAX } from '../collection/hashed_members.ts';
import { changesOfKeys, TreeComparison } from '../collection/tree_changes.ts';
import { ordinalOf, withoutOrdinal } from './stored_hash.ts';

export const HASH_CHANGES: KindChanges = {
  compare(comparison) {
    const trees = new TreeComparison(comparison);
    const keys = isClockCorrected(comparison) ? timedKeys(trees) : inOrder(trees);
    return changesOfKeys('field', keys, (side, key) => {
      const [stored, version] = [trees[side].at(0).get(key), comparison[side]];
      if (stored === null || version === null) return null;
      const fields = { field: memberOf(key), value: withoutOrdinal(stored) };
      const time = trees[side].at(1).get(key);
      return time === null
        ? fields
        : { ...fields, [EXPIRY_FIELD]: toWallMs(version.keys.state, decodeTime(time)) };
    });
  },
  commands: ({ key, members, deadline }) =>
    members.flatMap((change): Words[] => {
      const { field, value, [EXPIRY_FIELD]: atMs } = lastOf(change);
      if (change.after === null) return [['HDEL', key, wordOf(field)]];
      // HSET also removes the field's expiry.
      const set = ['HSET', key, wordOf(field), wordOf(value)];
      if (atMs === undefined) return [set];
      return [set, ['HPEXPIREAT', key, String(deadline(Number(atMs))), 'FIELDS', '1', wordOf(field)]];
    }),
};

/** Then the two versions are the same records, and only their Unix times differ. */
function isClockCorrected({ before, after }: Comparison): boolean {
  return (
    before !== null && after !== null && before.keys.state.wallOffsetMs !== after.keys.state.wallOffsetMs
  );
}

function* timedKeys({ after }: TreeComparison): Generator<Uint8Array> {
  for (const at = after.at(1).cursor(); at.next();) yield at.key();
}

/** A small hash answers its fields in the order in which they were added, so a copy must get them in that order. */
function* inOrder(trees: TreeComparison): Generator<Uint8Array | number> {
  const [old, now] = [trees.before.at(0), trees.after.at(0)];
  if (Math.max(old.size, now.size) > SMALL_MEMBERS_MAX) return yield* trees.changedKeysOfTwo();
  const keys: Uint8Array[] = [];
  for (const key of trees.changedKeysOfTwo()) {
    if (typeof key === 'number') yield key;
    else keys.push(key);
  }
  if (keys.length <= 1) return yield* keys;
  const ordinals = new Map<Uint8Array, number>();
  for (const key of keys) {
    const stored = now.get(key, VARINT_BYTES_MAX) ?? old.get(key, VARINT_BYTES_MAX);
    ordinals.set(key, stored === null ? 0 : ordinalOf(stored));
    yield now.takeCost() + old.takeCost();
  }
  yield* keys.sort((a, b) => (ordinals.get(a) ?? 0) - (ordinals.get(b) ?? 0));
}
