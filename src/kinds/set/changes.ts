/** The changes of a set: each `member` that was added or removed. */

import { type KindChanges, lastOf, wordOf } from '../../protocol/kind_changes.ts';
import { memberOf } from '../collection/hashed_members.ts';
import { changesOfKeys, TreeComparison } from '../collection/tree_changes.ts';

export const SET_CHANGES: KindChanges = {
  compare(comparison) {
    const trees = new TreeComparison(comparison);
    return changesOfKeys('member', trees.changedKeys(0), (side, key) =>
      trees[side].at(0).has(key) ? { member: memberOf(key) } : null,
    );
  },
  commands: ({ key, members }) =>
    members.map((change) => [change.after === null ? 'SREM' : 'SADD', key, wordOf(lastOf(change).member)]),
};
