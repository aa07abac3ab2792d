/** The changes of a hash: each `field` that was added, removed or given another value or expiry. */

import { concatBytes, equalBytes } from '../../codec/bytes.ts';
import { VARINT_BYTES_MAX } from '../../codec/varint.ts';
import { pointOf } from '../../kv/records/deadline_stamp.ts';
import { decodeTime } from '../../kv/records/member_times.ts';
import {
  type Comparison,
  type KindChanges,
  lastOf,
  type MemberChanges,
  type MemberFields,
  wordOf,
} from '../../protocol/kind_changes.ts';
import { EXPIRY_FIELD, type Words } from '../../protocol/kind_exchange.ts';
import { memberOf, SMALL_MEMBERS_MAX } from '../collection/hashed_members.ts';
import { TreeComparison } from '../collection/tree_changes.ts';
import { ordinalOf, withoutOrdinal } from './stored_hash.ts';

export const HASH_CHANGES: KindChanges = {
  compare: (comparison) => changesOf(new TreeComparison(comparison), comparison),
  canUpdate: (before, after) => keepsOrder(new TreeComparison({ before, after, touched: null })),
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

function* changesOf(trees: TreeComparison, comparison: Comparison): MemberChanges {
  const fieldsOf = (side: 'before' | 'after', key: Uint8Array): MemberFields | null => {
    const [stored, version] = [trees[side].at(0).get(key), comparison[side]];
    if (stored === null || version === null) return null;
    const fields = { field: memberOf(key), value: withoutOrdinal(stored) };
    const time = trees[side].at(1).get(key);
    if (time === null) return fields;
    const atMs = decodeTime(time);
    const stamp = trees[side].at(2).get(concatBytes([time, key]));
    return { ...fields, [EXPIRY_FIELD]: pointOf(atMs, stamp, version.keys.state) };
  };
  for (const key of isClockCorrected(comparison) ? timedKeys(trees) : inOrder(trees)) {
    if (typeof key === 'number') {
      yield key;
      continue;
    }
    const [before, after] = [fieldsOf('before', key), fieldsOf('after', key)];
    // A tick has moved a fixed deadline, or the clocks have changed under one.
    if (before !== null && after !== null && isSame(before, after) && newOrdinalOf(trees, key) === null)
      continue;
    // A write to a field that has expired makes a new field.
    if (before === null || after === null || newOrdinalOf(trees, key) === null)
      yield { part: 'field', before, after };
    else
      yield* [
        { part: 'field', before, after: null },
        { part: 'field', before: null, after },
      ];
  }
}

function isSame(before: MemberFields, after: MemberFields): boolean {
  return (
    before[EXPIRY_FIELD] !== undefined &&
    before[EXPIRY_FIELD] === after[EXPIRY_FIELD] &&
    equalBytes(before.value as Uint8Array, after.value as Uint8Array)
  );
}

/** Null if the later version lacks the field, or has it in its old place. */
function newOrdinalOf({ before, after }: TreeComparison, key: Uint8Array): number | null {
  const [old, now] = [before.at(0).get(key, VARINT_BYTES_MAX), after.at(0).get(key, VARINT_BYTES_MAX)];
  return now === null || (old !== null && ordinalOf(old) === ordinalOf(now)) ? null : ordinalOf(now);
}

/** Whether the added fields are the last ones. They need not be if the hash has come from another key. */
function keepsOrder(trees: TreeComparison): boolean {
  const now = trees.after.at(0);
  if (now.size > SMALL_MEMBERS_MAX) return true;
  const added: number[] = [];
  for (const key of trees.changedKeys(0)) {
    const ordinal = typeof key === 'number' ? null : newOrdinalOf(trees, key);
    if (ordinal !== null) added.push(ordinal);
  }
  if (added.length === 0) return true;
  const first = Math.min(...added);
  let later = 0;
  for (const at = now.cursor(); at.next();) if (ordinalOf(at.value()) >= first) later++;
  return later === added.length;
}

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
