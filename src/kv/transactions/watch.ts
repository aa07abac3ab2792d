/**
 * WATCH of a missing key. Such a key has no revision, and a deleted key leaves no record. So WATCH notes the index at which the key
 * was missing, and EXEC carries it in a `missing` guard. The journal then tells whether a later entry has created the key.
 *
 * Journals differ between replicas, so only the leader evaluates such a guard, and logs a plain one (`replica/watch_guards.ts`).
 */

import { PeerRevision } from '../../base/peer_revision.ts';
import type { Index } from '../../log/entry.ts';
import { JournaledCells } from '../journaled_cells.ts';
import { type Operation, operation } from '../operations/operation.ts';
import { storeKey } from '../records/key_space.ts';
import { divideAndList } from '../requests/division.ts';
import * as field from '../requests/field_codecs.ts';
import type { Guard } from '../requests/request.ts';
import type { Result } from '../requests/result.ts';
import { eachKey } from '../slices.ts';
import type { Work } from '../work.ts';

declare module '../requests/request.ts' {
  interface PointReads {
    /**
     * Answers for each key its revision, or for a missing key a list of one index up to which it is known to be missing. With
     * `since`, that index stays `since` if one of the keys may have been created afterwards.
     */
    watch: OfKeys & { readonly since: number | null };
  }
}

export const WATCH: Operation = operation('watch', {
  is: 'point-read',
  fields: { ...field.ofKeys, since: field.numberOrNull },
  peerRevision: PeerRevision.WatchOfMissingKeys,
  divide: divideAndList,
  *run(keys, { bucket, keys: names, since }): Work<Result> {
    const { cells } = keys;
    // A long read runs on a pinned state, which has no journal.
    let index: Index = since ?? keys.revision;
    if (cells instanceof JournaledCells) {
      const isRenewed =
        since === null ||
        !cells.journal.mayHavePut(names.map((key) => ({ key: storeKey(bucket, key), since })));
      if (isRenewed) index = cells.appliedIndex;
    }
    const missing: Result = { type: 'list', items: [{ type: 'count', count: index }] };
    const items: Result[] = [];
    const failure = yield* eachKey(keys, names, (key) => {
      const found = keys.find(bucket, key);
      items.push(found === null ? missing : { type: 'count', count: found.revision });
      return null;
    });
    return failure ?? { type: 'list', items };
  },
});

/** The peer revision that understands the guards. */
export function peerRevisionOfGuards(guards: readonly Guard[]): number {
  return guards.some(({ type }) => type === 'missing') ? PeerRevision.WatchOfMissingKeys : 0;
}
