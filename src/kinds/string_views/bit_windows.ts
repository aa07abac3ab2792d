/**
 * BITOP across shards. Small sources go to the target's shard whole (`collection/across_shards.ts`). Of large ones, each shard
 * combines its own window by window, and the coordinator combines what the shards answer (`string/staged_bitmaps.ts`).
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import { PLAIN_BITMAP_BYTES_MAX } from '../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NO_VALUE } from '../../kv/requests/answers.ts';
import { countOf, type Division, type Grouping, pick } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { type RequestOf, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { finish, type Work } from '../../kv/work.ts';
import { define } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { countResult } from '../collection/answer_list.ts';
import { chunkedFormOf } from '../collection/collection_head.ts';
import { storedBytes } from '../collection/stored_collection.ts';
import { dumpValue } from '../collection/whole_value.ts';
import { CHUNK_BYTES, findString, NO_CHUNK } from '../string/chunks.ts';
import { LONG_LIMITS } from '../string/long_bitmaps.ts';
import { divideByStaging, PieceReader, PieceWriter, type WindowSource } from '../string/staged_bitmaps.ts';
import {
  allSourcesOf,
  type ChunkSink,
  type ChunkSource,
  combineChunks,
  leastChunkOf,
  openSources,
} from './chunk_operations.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** Answers as `dump` does, or the size of a string whose dump would be longer than `bytesMax`. */
    'bit-source': OfKey & { readonly bytesMax: number };
  }
}

type BitOperation = RequestOf<'bit-combine' | 'bit-select'>;

export interface WindowRule {
  /** How a shard may combine its sources beforehand: all, all but the operation's first, or none. */
  readonly folds: { readonly operator: WindowSource['operator']; readonly from: 0 | 1 } | null;
  combine(sources: readonly ChunkSource[], result: ChunkSink): Work<void>;
}

/** Sources up to this size together go to the target's shard in one entry. */
const UNSTAGED_BYTES_MAX = size('unstaged-bitmap-bytes', 8 * 1024 * 1024, 64);

export const BIT_WINDOWS = [
  define('bit-source', {
    is: 'point-read',
    fields: { ...field.ofKey, bytesMax: field.number },
    answersValues: true,
    run: dumpIfShort,
  }),
  define('bit-window', {
    is: 'point-read',
    fields: {
      ...field.ofKeys,
      operator: field.oneOf('and', 'or', 'xor'),
      first: field.number,
      end: field.number,
    },
    answersValues: true,
    run: readWindow,
  }),
];

export function divideBitOperation(write: BitOperation, group: Grouping, rule: WindowRule): Division {
  const whole = divideByCopying(write, group);
  if (write.isLong !== true) return whole;
  assert('next' in whole, 'copying takes two steps');
  const { bucket, keys } = write;
  const share = Math.floor(UNSTAGED_BYTES_MAX.value / whole.parts.length);
  const bytesMax = Math.max(PLAIN_BITMAP_BYTES_MAX.value, share);
  return {
    parts: whole.parts.map((dump) => ({ ...(dump as RequestOf<'dump'>), type: 'bit-source', bytesMax })),
    next(results) {
      if (results.every(({ type }) => type === 'value')) return whole.next(results);
      return divideByStaging({
        target: { bucket, key: keys[0] },
        expiry: { type: 'never' },
        sources: sourcesOf(write, group, rule),
        isDense: write.operator === 'not',
        otherwise: results.some((result) => countOf(result) > VALUE_BYTES_MAX) ? null : whole,
        combine(pieces, window) {
          const writer = new PieceWriter(window);
          const readers = pieces.map((piece) => new PieceReader(piece));
          finish(rule.combine(readers, writer));
          return writer.finish();
        },
        finish: (build) => ({ parts: [build], join: ([result]) => result }),
      });
    },
  };
}

/** The operation's first source is in the first. */
function sourcesOf({ bucket, keys }: BitOperation, group: Grouping, { folds }: WindowRule): WindowSource[] {
  const foldedFrom = folds === null ? keys.length : 1 + folds.from;
  const folded = keys.slice(foldedFrom);
  return [
    ...keys.slice(1, foldedFrom).map((key) => [key]),
    ...group(folded).map((positions) => pick(folded, positions)),
  ].map((names) => ({ bucket, keys: names, operator: folds?.operator ?? 'or' }));
}

function* dumpIfShort(keys: LiveKeys, read: RequestOf<'bit-source'>): Work<Result> {
  const found = findString(keys, read);
  if (found === null) return NO_VALUE;
  const form = chunkedFormOf(found);
  const stored = form === null ? found.length : storedBytes(found);
  // The dump of a text is never longer than a value.
  const bytes = form === 'text' ? Math.min(stored, VALUE_BYTES_MAX) : stored;
  return bytes > read.bytesMax ? countResult(bytes) : { type: 'value', value: yield* dumpValue(keys, read) };
}

function* readWindow(keys: LiveKeys, read: RequestOf<'bit-window'>): Work<Result> {
  const opened = yield* openSources(keys, read, read.operator, LONG_LIMITS, read);
  if ('type' in opened) return opened;
  const { length, plainLength } = opened;
  const sources = allSourcesOf(opened, read.first);
  const writer = new PieceWriter(read);
  yield* combineChunks(read.operator, sources, writer);
  const next = plainLength > read.end * CHUNK_BYTES.value ? read.end : leastChunkOf(sources);
  const items = [countResult(length), { type: 'value', value: writer.finish() } as const];
  return { type: 'list', items: [...items, countResult(next === NO_CHUNK ? 0 : next)] };
}
