/** RENAME of a value that other keys name, such as the target of a compaction rule. See `ValueKind.afterRename`. */

import { lentStoreKey } from '../../kv/records/key_space.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { decodeStored, isTagged } from '../../kv/records/stored_value.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { ResultOrWork } from '../../kv/slices.ts';
import { follow, reaching } from '../../kv/transactions/reach.ts';

type Rename = RequestOf<'rename'>;

export function linkedRename(rename: (keys: LiveKeys, write: Rename) => Result) {
  return {
    mayReach: () => true,
    run(keys: LiveKeys, write: Rename): ResultOrWork {
      const { bucket, key, to } = write;
      // Unlike `find`, this counts towards no limit.
      const record = keys.cells.peek(lentStoreKey(bucket, key, 0, key.length));
      const kind = record !== null && isTagged(record) ? kindOfValue(decodeStored(record)) : null;
      const after = kind?.afterRename?.(write, to);
      if (after === undefined) return rename(keys, write);
      return reaching((drafted) => {
        const result = rename(drafted, write);
        if (result.type !== 'error' && drafted.find(bucket, key) === null) follow(drafted, after);
        return result;
      })(keys, write);
    },
  };
}
