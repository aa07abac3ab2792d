/** RENAME of a value that other keys name, such as the target of a compaction rule. See `ValueKind.afterRename`. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { ResultOrWork } from '../../kv/slices.ts';
import { follow, reaching, taggedKindAt } from '../../kv/transactions/reach.ts';

type Rename = RequestOf<'rename'>;

export function linkedRename(rename: (keys: LiveKeys, write: Rename) => Result) {
  return {
    mayReach: () => true,
    run(keys: LiveKeys, write: Rename): ResultOrWork {
      const { bucket, key, to } = write;
      const after = taggedKindAt(keys, write)?.afterRename?.(write, to);
      if (after === undefined) return rename(keys, write);
      return reaching((drafted) => {
        const result = rename(drafted, write);
        if (result.type !== 'error' && drafted.find(bucket, key) === null) follow(drafted, after);
        return result;
      })(keys, write);
    },
  };
}
