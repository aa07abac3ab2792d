/**
 * WATCH compares revisions, which miss two changes. A field of a hash expires without a write, so WATCH notes when the next one
 * will, and EXEC carries that time in a `timed` guard.
 *
 * A missing key has no revision, and a deleted key leaves no record. So WATCH notes the index at which the key
 * was missing, and EXEC carries it in a `missing` guard. The journal then tells whether a later entry has created the key.
 *
 * Journals differ between replicas, so only the leader evaluates such a guard, and logs a plain one (`replica/watch_guards.ts`).
 */

import type { Index } from '../../log/entry.ts';
import { journaledOf } from '../changes/recorder.ts';
import { type Operation, operation } from '../operations/operation.ts';
import { storeKey } from '../records/key_space.ts';
import { kindOfValue } from '../records/kind.ts';
import { NEVER } from '../records/stored_value.ts';
import { countOf, divideAndList } from '../requests/division.ts';
import * as field from '../requests/field_codecs.ts';
import type { Guard, OfKey } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { eachKey } from '../slices.ts';
import type { Work } from '../work.ts';

declare module '../requests/request.ts' {
  interface PointReads {
    /**
     * Answers for each key its revision, or for a missing key a list of one index up to which it is known to be missing. With
     * `since`, that index stays `since` if one of the keys may have been created afterwards. With `withTimes`, a key of
     * which a member will expire gets a list of its revision and that time.
     */
    watch: OfKeys & { readonly since: number | null; readonly withTimes?: boolean };
  }
}

export const WATCH: Operation = operation('watch', {
  is: 'point-read',
  fields: { ...field.ofKeys, since: field.numberOrNull, withTimes: field.optional(field.flag) },
  divide: divideAndList,
  *run(keys, { bucket, keys: names, since, withTimes }): Work<Result> {
    // A long read runs on a pinned state, which has no journal.
    let index: Index = since ?? keys.revision;
    const live = journaledOf(keys);
    if (live !== null) {
      const isRenewed =
        since === null ||
        !live.journal.mayHavePut(names.map((key) => ({ key: storeKey(bucket, key), since })));
      if (isRenewed) index = live.appliedIndex;
    }
    const missing: Result = { type: 'list', items: [{ type: 'count', count: index }] };
    const items: Result[] = [];
    const failure = yield* eachKey(keys, names, (key) => {
      const found = keys.find(bucket, key);
      if (found === null) items.push(missing);
      else {
        const revision: Result = { type: 'count', count: found.revision };
        const untilMs = (withTimes && kindOfValue(found).nextExpiry?.(keys, { bucket, key }, found)) || NEVER;
        items.push(
          untilMs === NEVER
            ? revision
            : { type: 'list', items: [revision, { type: 'count', count: untilMs }] },
        );
      }
      return null;
    });
    return failure ?? { type: 'list', items };
  },
});

/** The guard that holds while the key stays as WATCH has found it. @param found The key's item in the answer. */
export function guardOfWatch({ bucket, key }: OfKey, found: Result): Guard {
  if (found.type !== 'list') return { type: 'revision', bucket, key, is: '=', revision: countOf(found) };
  const [index, untilMs] = found.items.map(countOf);
  return untilMs === undefined
    ? { type: 'missing', bucket, key, since: index }
    : { type: 'timed', bucket, key, revision: index, untilMs };
}
