/** What Redis must have of a record, as a text to compare. */

import type { Stream } from '../../../model/commands/stream_content.ts';
import { type Stored, TimedFields } from '../../../model/database.ts';

const texts = new WeakMap<Stored, string | null>();

/** Without expiries. Null for a type that Redis lacks, and for a HyperLogLog, whose bytes the model leaves open. */
export function contentOf(stored: Stored): string | null {
  return texts.getOrInsertComputed(stored, () => {
    const parts = partsOf(stored);
    const plain = (_name: string, value: unknown) =>
      typeof value === 'bigint' || typeof value === 'number' ? `${value}` : value;
    return parts && `${stored.isDocument ? 'JSON' : stored.type} ${JSON.stringify(parts, plain)}`;
  });
}

/** Those of the key and its fields, as Unix times. */
export function expiriesOf({ expiresAtMs, content }: Stored, toWallMs: (ms: number) => number): string {
  const fields = content instanceof TimedFields ? [...content.expiries] : [];
  return [
    expiresAtMs && toWallMs(expiresAtMs),
    ...fields.map(([field, ms]) => `${field} ${toWallMs(ms)}`).sort(),
  ].join();
}

export function hasTimedFields({ content }: Stored): boolean {
  return content instanceof TimedFields && content.expiries.size > 0;
}

function partsOf(stored: Stored): readonly unknown[] | null {
  switch (stored.type) {
    case 'string':
      return [stored.content];
    case 'list':
      return stored.content;
    case 'set':
    case 'hash':
    case 'zset':
      return [...stored.content].sort();
    case 'stream':
      return partsOfStream(stored.content);
    default:
      return null;
  }
}

/** No command of Redis sets the times of a consumer, or hands on a pending entry that is deleted. */
function partsOfStream({ entries, groups, lastId, entriesAdded, maxDeletedId }: Stream): unknown[] {
  const ofGroups = [...groups].map(([name, group]) => [
    [name, group.lastId, group.entriesRead],
    [...group.consumers.keys()].sort(),
    [...group.pending]
      .flatMap(([id, one]) => (entries.has(id) ? `${id} ${one.consumer} ${one.deliveries}` : []))
      .sort(),
  ]);
  return [[...entries], lastId, entriesAdded, maxDeletedId, ofGroups.sort()];
}
