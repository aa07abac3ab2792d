/** The changes of a string in chunks: its `length`, and the `bytes` that differ in each chunk. What no change has covered is zeros. */

import { lastUint32, stringLength } from '../../kv/records/chunked_strings.ts';
import { type KindChanges, lastOf, wordOf } from '../../protocol/kind_changes.ts';
import { TreeComparison } from '../collection/tree_changes.ts';
import { CHUNK_BYTES, CHUNK_COST, decodeChunk } from './chunks.ts';

export const CHUNKED_STRING_CHANGES: KindChanges = {
  *compare(comparison) {
    const trees = new TreeComparison(comparison);
    const [before, after] = [comparison.before, comparison.after].map(
      (version) => version && { length: stringLength(version.found) },
    );
    if (before?.length !== after?.length) yield { part: 'length', before, after };
    for (const key of trees.changedKeys(0)) {
      yield typeof key === 'number' ? key : CHUNK_COST;
      if (typeof key === 'number') continue;
      const [old, now] = [trees.before, trees.after].map((side) => decodeChunk(side.at(0).get(key)));
      const from = old.findIndex((byte, at) => byte !== now[at]);
      const to = old.findLastIndex((byte, at) => byte !== now[at]) + 1;
      const offset = lastUint32(key) * CHUNK_BYTES.value + from;
      yield {
        part: 'bytes',
        before: before && { offset, value: old.slice(from, to) },
        after: after && { offset, value: now.slice(from, to) },
      };
    }
  },
  canUpdate: (before, after) => stringLength(before.found) <= stringLength(after.found),
  commands: ({ key, members }) =>
    members.map((change) => {
      const { length, offset, value } = lastOf(change);
      if (change.part === 'bytes') return ['SETRANGE', key, wordOf(offset), wordOf(value)];
      return length === 0 ? ['SET', key, ''] : ['SETBIT', key, String(8 * Number(length) - 1), '0'];
    }),
};
