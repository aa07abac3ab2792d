/** RENAME and COPY from one shard to another: read the source and check the target, then write. */

import { assert } from '../../base/assert.ts';
import { PLAIN_BITMAP_BYTES_MAX } from '../../kv/records/chunked_strings.ts';
import { type ValueKind, valueKinds } from '../../kv/records/kind.ts';
import { OK, ONE, ZERO } from '../../kv/requests/answers.ts';
import { bytesOf, countOf, crossSlot, type Division, itemsOf, settled } from '../../kv/requests/division.ts';
import {
  type Expiry,
  type OfKey,
  type PointWrite,
  type RequestOf,
  TIME_MS_MAX,
} from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { LAYOUTS } from '../collection/stored_collection.ts';
import { JSON_TYPE } from '../json/document_type.ts';
import { divideLongBitmap } from '../string/staged_bitmaps.ts';

const NO_SUCH_KEY = errorResult('invalid', 'no such key');
const STAYS = crossSlot('a vector set cannot move to another shard');
/** The answers of the `expiry` read. */
const [MISSING, LASTING] = [-2, -1];

export function divideRename(write: RequestOf<'rename'>): Division {
  const { bucket, key, to, target } = write;
  const removal: PointWrite = { type: 'delete', bucket, keys: [key] };
  return transfer(write, { bucket, key: to }, target, NO_SUCH_KEY, (set, kind) => ({
    parts: [
      named('rename_from', write, removal),
      named('rename_to', { bucket, key: to }, set),
      ...[kind?.afterRename?.(write, to) ?? []].flat(),
    ],
    join: () => (target === 'absent' ? ONE : OK),
  }));
}

export function divideCopy(write: RequestOf<'copy'>): Division {
  const to = { bucket: write.toBucket, key: write.to };
  return transfer(write, to, write.target, ZERO, (set, kind) => ({
    parts: [named('copy_to', to, set), ...[kind?.afterCopy?.(to) ?? []].flat()],
    join: () => ONE,
  }));
}

/** The part with the keyspace event of the whole command. */
function named(event: string, { bucket, key }: OfKey, write: PointWrite): PointWrite {
  return { type: 'named-write', bucket, key, event, write };
}

function transfer(
  { bucket, key }: RequestOf<'rename' | 'copy'>,
  to: OfKey,
  target: 'any' | 'absent',
  ifMissing: Result,
  write: (set: PointWrite, kind?: ValueKind) => Division,
): Division {
  return {
    parts: [
      { type: 'expiry', bucket, key, from: 'epoch', unit: 'ms', listsFixed: true },
      { type: 'get-many', bucket, keys: [key], skipsLong: true },
      { type: 'exists', bucket: to.bucket, keys: [to.key] },
      { type: 'kind', bucket, key },
    ],
    next([expiresAt, values, existing, kind]) {
      const isFixed = expiresAt.type === 'list';
      const [ms, value] = [countOf(isFixed ? expiresAt.items[0] : expiresAt), bytesOf(itemsOf(values)[0])];
      if (ms === MISSING) return settled(ifMissing);
      // A string without a value is a long bitmap.
      const hasDump = kind.type === 'word' && (kind.word === 'string' || kind.word in LAYOUTS);
      if (value === null && !hasDump) return settled(STAYS);
      if (target === 'absent' && countOf(existing) > 0) return settled(ZERO);
      const dumped: Division = {
        parts: [{ type: 'dump', bucket, key }],
        next: ([result]) => {
          const dump = bytesOf(result);
          assert(dump !== null, 'a locked key stays');
          const valueKind = valueKinds().find(({ name }) => kind.type === 'word' && name === kind.word);
          return write({ type: 'restore', ...to, dump }, valueKind);
        },
      };
      const isExact = isFixed || ms > TIME_MS_MAX;
      const expiry: Expiry =
        ms === LASTING ? { type: 'never' } : { type: 'at', ms, ...(isExact && { isExact }) };
      if (value === null && kind.type === 'word' && kind.word === 'string')
        return divideLongBitmap({ bucket, key }, { target: to, expiry, finish: write }, dumped);
      // A dump carries the deadline's stamp.
      if (value === null || isExact || (kind.type === 'word' && kind.word === JSON_TYPE)) return dumped;
      const set = write({
        type: 'set-if',
        ...to,
        value,
        condition: { type: 'always' },
        expiry,
        answer: 'status',
      });
      if (value.length <= PLAIN_BITMAP_BYTES_MAX.value) return set;
      // Only a sparse bitmap takes fewer bytes than it has. It keeps its chunks.
      return {
        parts: [{ type: 'describe', bucket, key, aspect: 'bytes' }],
        next: ([stored]) => (countOf(stored) - key.length < value.length ? dumped : set),
      };
    },
  };
}
