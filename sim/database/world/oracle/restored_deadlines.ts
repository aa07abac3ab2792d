/**
 * Follows the ticks that restore deadlines after a correction of the clocks. Their results say which deadlines they have reached. The model
 * demands that each belongs to a live key or field, and stays ahead. A point in time may also come closer.
 */
import { assert } from '../../../../src/base/assert.ts';
import { userKeyOf } from '../../../../src/kv/records/key_space.ts';
import type { Result } from '../../../../src/kv/requests/result.ts';
import { databaseOfBucket } from '../../../../src/protocol/databases.ts';
import { isLive, nameOf, type Stored, TimedFields, writeOf } from '../../model/database.ts';
import { textOf } from '../../model/reply.ts';
import { shardAt, slotOfKey, type Timeline } from './timeline.ts';

/** @param first The first slot of the tick's shard. */
export function restoreDeadlines(timeline: Timeline, first: number, result: Result): void {
  if (result.type !== 'list' || result.items.length === 0) return;
  const records = new Map(timeline.latest.records);
  for (let at = 0; at < result.items.length; at += 3) {
    const [storeKey, member, by] = result.items.slice(at, at + 3);
    assert(storeKey.type === 'value' && storeKey.value !== null, 'a restored deadline has a key');
    assert(member.type === 'value' && by.type === 'count', 'a restored deadline has a distance');
    const { bucket, key } = userKeyOf(storeKey.value);
    const name = nameOf(databaseOfBucket(bucket) ?? Number.NaN, textOf(key));
    const stored = records.get(name);
    const shard = shardAt(timeline.latest.shards, slotOfKey(textOf(key)));
    // The model lacks the keys of other workloads. After a split, a shard holds the other half's for a while.
    if (stored === undefined || shard.first !== first) continue;
    assert(isLive(stored, shard.nowMs), 'no expired key comes back', { name });
    const change =
      member.value === null
        ? { expiresAtMs: putOff(stored.expiresAtMs, by.count, shard.nowMs) }
        : { content: withField(stored, textOf(member.value), by.count, shard.nowMs) };
    records.set(name, { ...stored, ...change, restoredFrom: writeOf(stored) } as Stored);
  }
  timeline.addRecords(records);
}

function withField({ content }: Stored, field: string, byMs: number, nowMs: number): TimedFields {
  assert(content instanceof TimedFields, 'only fields have deadlines of their own');
  const atMs = putOff(content.expiries.get(field) ?? null, byMs, nowMs);
  return new TimedFields(content, new Map(content.expiries).set(field, atMs));
}

function putOff(atMs: number | null, byMs: number, nowMs: number): number {
  assert(atMs !== null && Math.min(atMs, atMs + byMs) > nowMs, 'a restored deadline has not passed', {
    atMs,
    nowMs,
  });
  return atMs + byMs;
}
