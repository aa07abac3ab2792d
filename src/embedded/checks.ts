/** Validates the caller's arguments where a mistake would otherwise go unnoticed or surface elsewhere. */
import { checkFields, checkObject, describeValue } from '../base/arguments.ts';
import { EnvelopeError } from '../base/errors.ts';
import { utf8 } from '../codec/bytes.ts';
import type { Bounds, Range } from '../codec/range.ts';
import { BUCKET_BYTES_MAX, TIME_MS_MAX } from '../kv/requests/request.ts';
import type { Durability } from './engine_options.ts';

/** @throws EnvelopeError `INVALID`, so that a misspelt `sync` is not treated as `buffered`. */
export function checkedDurability(durability: Durability): Durability {
  if (durability === 'sync' || durability === 'buffered') return durability;
  throw new EnvelopeError('INVALID', `durability is sync or buffered, not ${describeValue(durability)}`);
}

const LONG_WORK = ['signal', 'onProgress'];
const QUERY = ['params', 'verbatim', 'language', 'scorer', 'timeoutMs', 'signal'];
/** The options that each call accepts. */
const OPTIONS = {
  put: new Set(['durability', 'ttlMs']),
  putIf: new Set(['durability', 'ttlMs']),
  delete: new Set(['durability']),
  deleteRange: new Set(['durability']),
  'Batch.put': new Set(['ttlMs']),
  write: new Set(['durability']),
  wait: new Set(['durability', 'signal']),
  writeIf: new Set(['durability']),
  transact: new Set(['durability']),
  clear: new Set(['durability', ...LONG_WORK]),
  compact: new Set(LONG_WORK),
  backup: new Set(LONG_WORK),
  vectors: new Set(['dimensions', 'metric', 'quantization', 'links', 'buildEffort', 'bucket']),
  add: new Set(['durability']),
  addMany: new Set(['durability', ...LONG_WORK]),
  'an item': new Set(['id', 'vector', 'attributes']),
  search: new Set(['count', 'effort', 'filter', 'exact', 'signal']),
  searchIds: new Set(['count', 'effort', 'signal']),
  indexed: new Set(LONG_WORK),
  searchIndex: new Set(['on']),
  'a schema': new Set(['fields', 'prefixes', 'filter', 'language', 'stopWords']),
  create: new Set(['durability', ...LONG_WORK]),
  alter: new Set(['durability', ...LONG_WORK]),
  drop: new Set(['durability']),
  'SearchIndex.search': new Set([...QUERY, 'sort', 'offset', 'limit', 'fields', 'highlight', 'summarize']),
  highlight: new Set(['fields', 'open', 'close']),
  summarize: new Set(['fields', 'fragments', 'words', 'separator']),
  addSynonyms: new Set(['durability']),
  'a sort key': new Set(['by', 'descending']),
  aggregate: new Set(QUERY),
  'a step': new Set(['load', 'apply', 'filter', 'groupBy', 'sort', 'offset', 'limit']),
  tagValues: new Set(['signal']),
} satisfies Record<string, ReadonlySet<string>>;

/** @throws EnvelopeError `INVALID` */
export function checkOptions(call: keyof typeof OPTIONS, options: object): void {
  checkObject('options are', options);
  checkFields(call, options, OPTIONS[call]);
}

const BOUND_NAMES = ['gt', 'gte', 'lt', 'lte', 'prefix'];
const BOUNDS: ReadonlySet<string> = new Set(BOUND_NAMES);
const RANGE_FIELDS: ReadonlySet<string> = new Set([...BOUND_NAMES, 'limit', 'reverse']);
const SCAN_FIELDS: ReadonlySet<string> = new Set([...RANGE_FIELDS, 'signal']);

/** Checks a scan's option names. The caller checks `signal` and `limit`. @throws EnvelopeError `INVALID` */
export function checkScan(range: Range<unknown>): void {
  checkRange(range, SCAN_FIELDS);
}

/** Accepts bounds only, without `limit` or `reverse`. @throws EnvelopeError `INVALID` */
export function checkBounds(bounds: Bounds<unknown>): void {
  checkRange(bounds, BOUNDS);
}

/** @throws EnvelopeError `INVALID`, because ignoring a misspelt bound would widen the range. */
function checkRange(range: Range<unknown>, known: ReadonlySet<string>): void {
  checkObject('a range is', range);
  checkFields('a range', range, known);
  const { reverse } = range;
  if (reverse === undefined || typeof reverse === 'boolean') return;
  throw new EnvelopeError('INVALID', `reverse is true or false, not ${describeValue(reverse)}`);
}

/**
 * Like `checkRange`, but also rejects an `undefined` bound, which would delete more than intended.
 * @throws EnvelopeError `INVALID`
 */
export function checkDeletedRange(range: Range<unknown>): void {
  checkRange(range, RANGE_FIELDS);
  for (const [name, value] of Object.entries(range)) {
    if (value !== undefined || !BOUNDS.has(name)) continue;
    throw new EnvelopeError('INVALID', `${name} is undefined: leave it out to delete without that bound`);
  }
}

/** @throws EnvelopeError `INVALID` */
export function checkedTtlMs(ttlMs: number): number {
  if (Number.isSafeInteger(ttlMs) && ttlMs > 0) return Math.min(ttlMs, TIME_MS_MAX);
  throw new EnvelopeError(
    'INVALID',
    `ttlMs is ${describeValue(ttlMs)}: it is a whole number of milliseconds from 1 to ${Number.MAX_SAFE_INTEGER}`,
  );
}

/** @throws EnvelopeError `INVALID` */
export function checkBucketName(name: string): void {
  if (typeof name !== 'string') {
    throw new EnvelopeError('INVALID', `a bucket's name is a string, not ${describeValue(name)}`);
  }
  const bytes = utf8(name).length;
  const isClean = !/[\0-\x20\x7f]/.test(name) && name.isWellFormed();
  if (bytes >= 1 && bytes <= BUCKET_BYTES_MAX && isClean) return;
  throw new EnvelopeError(
    'INVALID',
    `a bucket's name has 1 to ${BUCKET_BYTES_MAX} bytes of UTF-8, and no spaces or control characters: '${name}'`,
  );
}
