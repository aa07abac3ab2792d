/** KEYS for a client that takes its answer in pieces. */

import { size } from '../../base/sizes.ts';
import { Glob } from '../../kv/reads/glob.ts';
import { Walk } from '../../kv/reads/long_reads.ts';
import { Visibility } from '../../kv/reads/visibility.ts';
import { prefixRange, storeKey } from '../../kv/records/key_space.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { SLICE_COST } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { AnswerList } from '../collection/answer_list.ts';

const STEP_RECORDS = size('listed-keys-step-records', 512, 4);
/** A step may match long keys against a long pattern, so it costs a quarter of a slice. */
const STEP_COST = SLICE_COST / 4;

/** `keys` must be pinned, since the work pauses with an open iterator. */
export function* listKeys(
  keys: LiveKeys,
  { bucket, prefix, match, visible }: RequestOf<'keys'>,
): Work<Result> {
  const answer = AnswerList.whole(keys, null);
  const visibility = new Visibility(visible);
  const glob = match === undefined ? null : new Glob(match);
  const nameAt = storeKey(bucket, new Uint8Array(0)).length;
  const walk = new Walk(
    { store: keys.cells, state: keys.state },
    prefixRange(bucket, visibility.narrow(prefix)),
    visibility,
    {
      bucketAt: () => bucket,
      take(key) {
        if (glob?.matches(key, nameAt) !== false) answer.add(key.slice(nameAt));
        return 'more';
      },
      result: () => OK,
    },
  );
  try {
    while (walk.step(STEP_RECORDS.value) === null) yield STEP_COST;
  } finally {
    walk.cancel();
  }
  return answer.result();
}
