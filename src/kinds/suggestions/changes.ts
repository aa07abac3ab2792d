/** The changes of a dictionary: each `suggestion` that was added, removed or given another weight or payload. */

import { bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { type KindChanges, lastOf, numberField, wordOf } from '../../protocol/kind_changes.ts';
import type { Words } from '../../protocol/kind_exchange.ts';
import { changesOfKeys, TreeComparison } from '../collection/tree_changes.ts';
import { textOf, weightIn } from './entry.ts';

export const SUGGESTIONS_CHANGES: KindChanges = {
  compare(comparison) {
    const trees = new TreeComparison(comparison);
    return changesOfKeys('suggestion', trees.changedKeysOfTwo(), (side, key) => {
      const [peak, payload] = [trees[side].at(0).get(key), trees[side].at(1).get(key)];
      const text = bytesOfText(textOf(byteTextOf(key)));
      return peak && { text, weight: numberField(weightIn(peak)), ...(payload && { payload }) };
    });
  },
  commands: ({ key, members }) =>
    members.flatMap((change): Words[] => {
      const { text, weight, payload } = lastOf(change);
      const remove = ['FT.SUGDEL', key, wordOf(text)];
      if (change.after === null) return [remove];
      const add = ['FT.SUGADD', key, wordOf(text), wordOf(weight)];
      if (payload !== undefined) return [[...add, 'PAYLOAD', wordOf(payload)]];
      // FT.SUGADD would keep the payload.
      return change.before?.payload === undefined ? [add] : [remove, add];
    }),
};
