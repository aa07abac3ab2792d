/** The changes of a sorted set: each `member` that was added, removed or given another score. */

import { type KindChanges, lastOf, numberField, wordOf } from '../../protocol/kind_changes.ts';
import { memberOf } from '../collection/hashed_members.ts';
import { changesOfKeys, TreeComparison } from '../collection/tree_changes.ts';
import { readScore } from './score.ts';

export const SORTED_SET_CHANGES: KindChanges = {
  compare(comparison) {
    const trees = new TreeComparison(comparison);
    return changesOfKeys('member', trees.changedKeys(0), (side, key) => {
      const score = trees[side].at(0).get(key);
      return score && { member: memberOf(key), score: numberField(readScore(score)) };
    });
  },
  commands: ({ key, members }) =>
    members.map((change) => {
      const { member, score } = lastOf(change);
      return change.after === null
        ? ['ZREM', key, wordOf(member)]
        : ['ZADD', key, wordOf(score), wordOf(member)];
    }),
};
