/** BITOP: combines whole strings bit by bit. A shorter string counts as filled with zeros. */

import { CHUNKED_TAG, stringLength } from '../../kv/records/chunked_strings.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import { tooManyBytesRead } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { MET_BYTES_MAX, type RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isWord } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, valueLength } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { countResult } from '../collection/answer_list.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { ChunkReader, findString } from '../string/chunks.ts';
import { limitsOf, longIn, MAY_BE_LONG, type MayBeLong, peerRevisionOfLong } from '../string/long_bitmaps.ts';
import { WRITES } from './bit_offsets.ts';
import { SELECTORS } from './bit_selection.ts';
import {
  type ChunkSource,
  combineChunks,
  fold,
  OPEN_SOURCE_BYTES,
  OPERATORS,
  type Operator,
  PlainSource,
} from './chunk_operations.ts';
import { EMPTY, inSlices } from './in_slices.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** The first key is the destination. Answers its length. */
    'bit-combine': OfKeys & MayBeLong & { readonly operator: Operator };
  }
}

export const BIT_OPERATIONS = define('bit-combine', {
  commands: {
    BITOP: {
      ...WRITES,
      help: ['AND|OR|XOR|NOT|DIFF|DIFF1|ANDOR|ONE to key...', 'Combines values bit by bit'],
      keys: 'all-but-first',
      args: [3, ANY],
      parse,
    },
  },
  is: 'point-write',
  fields: { ...field.ofKeys, operator: field.oneOf(...OPERATORS), ...MAY_BE_LONG },
  peerRevision: peerRevisionOfLong,
  onlyWritesFirstKey: true,
  // Only the first source counts, since this trait cannot pause. `MET_BYTES_MAX` bounds the others.
  wholeValueBytes: (keys, write) => valueLength(keys, { bucket: write.bucket, key: write.keys[1] }),
  divide: divideByCopying,
  run: combine,
});

function parse([word, ...keys]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const operator = OPERATORS.find((name) => isWord(word, name.toUpperCase()));
  if (operator === undefined) return parseSelection(word, keys, context);
  if (operator === 'not' && keys.length > 2)
    return invalid('BITOP NOT must be called with a single source key.');
  return (
    checkKeys(keys, context) ??
    ask({ type: 'bit-combine', bucket: context.bucket, keys, operator, ...longIn(context) })
  );
}

function parseSelection(word: Uint8Array, keys: Uint8Array[], context: CommandContext): ClientCommand {
  const operator = SELECTORS.find((name) => isWord(word, name.toUpperCase()));
  if (operator === undefined) return SYNTAX_ERROR;
  if (operator !== 'one' && keys.length < 3)
    return invalid(`BITOP ${operator.toUpperCase()} must be called with at least two source keys.`);
  return (
    checkKeys(keys, context) ??
    ask({ type: 'bit-select', bucket: context.bucket, keys, operator, ...longIn(context) })
  );
}

function* combine(keys: LiveKeys, write: RequestOf<'bit-combine'>): Work<Result> {
  const { bucket, keys: names, operator } = write;
  const limits = limitsOf(write);
  const bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  let result = EMPTY;
  let shortest = Number.POSITIVE_INFINITY;
  const chunked: ChunkSource[] = [];
  let chunkedLength = 0;
  for (let at = 1; at < names.length; at++) {
    const found = findString(keys, { bucket, key: names[at] });
    if (keys.touchedBytes > bytesMax) return tooManyBytesRead();
    if (found?.tag === CHUNKED_TAG) {
      keys.touchedBytes += OPEN_SOURCE_BYTES;
      const reader = new ChunkReader(keys, found, 0, limits);
      chunked.push(reader);
      chunkedLength = Math.max(chunkedLength, stringLength(found));
      yield recordCost(names[at].length, found.length) + reader.takeCost();
      continue;
    }
    const source = new Uint8Array(found?.value ?? EMPTY);
    yield recordCost(names[at].length, 2 * source.length);
    // The operators commute. Folding into the longer string makes a source cost no more than its own length.
    const [longer, shorter] = source.length > result.length ? [source, result] : [result, source];
    const other = operator === 'not' ? longer : shorter;
    yield* inSlices(other.length, (from, to) => fold(operator, longer, other, from, to));
    result = longer;
    shortest = Math.min(shortest, source.length);
  }
  if (operator === 'and') result.fill(0, shortest);
  if (chunked.length > 0) {
    const length = Math.max(chunkedLength, result.length);
    // The plain sources are folded already, and count as one.
    if (chunked.length < names.length - 1) chunked.push(new PlainSource(result));
    yield* combineChunks(keys, { bucket, key: names[0] }, operator, chunked, length, limits);
    return countResult(length);
  }
  if (result.length > 0) keys.put(bucket, names[0], result, NEVER);
  else if (keys.find(bucket, names[0]) !== null) keys.delete(bucket, names[0]);
  return countResult(result.length);
}
