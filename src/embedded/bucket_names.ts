/** Lists buckets. No catalogue is stored: the names are the prefixes of the store keys. */

import { bucketOf, userRange } from '../kv/records/key_space.ts';
import { SYSTEM_BUCKET } from '../kv/requests/request.ts';
import type { Engine } from './engine.ts';
import { live, type Moment } from './moment.ts';

/**
 * The buckets that hold a key, in byte order of their names. Reads each bucket only up to its first unexpired key.
 * @throws CorruptionError, DiskError; EnvelopeError `CLOSED`
 */
export function bucketNames(engine: Engine, moment: Moment): string[] {
  const names: string[] = [];
  using iterator = engine.iterator(userRange, moment);
  while (iterator.next()) {
    if (live(iterator.peek(), moment.timeMs) === null) continue;
    const { bucket, end } = bucketOf(iterator.key());
    // A store converted from a node's directory contains that node's users.
    if (bucket !== SYSTEM_BUCKET) names.push(bucket);
    iterator.seek(end);
  }
  return names;
}
