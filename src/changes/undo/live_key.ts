/** Compares keys of the running cluster with lost values. A key that changes while it is read counts as different. */

import { hasCode } from '../../backup/history/history_store.ts';
import type { Steps } from '../../io/steps.ts';
import { KINDS } from '../../kinds/index.ts';
import { BITMAP_EXCHANGE } from '../../kinds/string/exchange.ts';
import { textOf } from '../../kinds/vector_set/export.ts';
import { VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Exporting, ReadReply } from '../../protocol/kind_exchange.ts';
import type { BucketLink } from '../../tools/exchange/bucket_link.ts';
import { ExportRun, runTogether } from '../../tools/exchange/export_run.ts';
import { isWrongTypeError } from '../../tools/exchange/read_kinds.ts';
import { type Digest, isSameDigest, ValueDigest } from './value_digest.ts';

/** Keys share their round trips up to these limits. */
const TOGETHER = { keys: 512, bytes: 8 * 1024 * 1024 };

export type Comparison = 'missing' | 'same' | 'different';

interface Expected {
  readonly key: Uint8Array;
  readonly digest: Digest;
}

export function* compareLiveKeys(
  link: BucketLink,
  bucket: string,
  all: readonly Expected[],
): Steps<Comparison[]> {
  const found: Comparison[] = [];
  while (found.length < all.length) {
    const runs: ExportRun<Comparison>[] = [];
    for (
      let at = found.length, bytes = 0;
      at < all.length && runs.length < TOGETHER.keys && bytes < TOGETHER.bytes;
      at++
    ) {
      runs.push(new ExportRun(compare(all[at]), () => {}));
      bytes += all[at].digest.bytes;
    }
    yield* runTogether(runs, link, bucket);
    for (const { result = 'different' } of runs) found.push(result);
  }
  return found;
}

function* compare({ key, digest: expected }: Expected): Exporting<Comparison> {
  const [type] = yield { ask: [['TYPE', key]] };
  if (textOf(type) === 'none') return 'missing';
  const digest = new ValueDigest();
  let exchange = KINDS.find(({ value }) => value?.name === textOf(type) && value.name !== 'string')?.exchange;
  if (exchange === undefined) {
    const [length] = yield { send: [['STRLEN', key]] };
    if (length.type !== 'integer') return 'different';
    if (length.value > VALUE_BYTES_MAX) exchange = BITMAP_EXCHANGE;
    else if (length.value === expected.bytes) {
      const [value] = yield { send: [['GET', key]] };
      if (value.type !== 'bulk' || value.value === null) return 'different';
      digest.add(value.value);
    } else return 'different';
  }
  if (exchange !== undefined && !(yield* digestOf(exchange.exportKey(key), key, digest, expected)))
    return 'different';
  return isSameDigest(digest, expected) ? 'same' : 'different';
}

/** Returns false as soon as the key turns out to be another. */
function* digestOf(
  exporting: Exporting,
  key: Uint8Array,
  digest: ValueDigest,
  expected: Digest,
): Exporting<boolean> {
  try {
    for (let next = exporting.next([]); next.done !== true;) {
      const step = next.value;
      let replies: readonly ReadReply[] = [];
      if ('records' in step) digest.addRecords(step.records, key);
      else if (!('warning' in step)) replies = yield step;
      if (digest.bytes > expected.bytes) return false;
      next = exporting.next(replies);
    }
    return true;
  } catch (error) {
    if (isWrongTypeError(error) || hasCode(error, 'CONFLICT')) return false;
    throw error;
  }
}
