/** BITOP: combines whole strings bit by bit. A shorter string counts as filled with zeros. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NEVER } from '../../kv/records/stored_value.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, isWord } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, valueLength } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { limitsOf, MAY_BE_LONG, type MayBeLong } from '../string/long_bitmaps.ts';
import { WRITES } from './bit_offsets.ts';
import { SELECTORS } from './bit_selection.ts';
import { divideBitOperation } from './bit_windows.ts';
import {
  allSourcesOf,
  combineChunks,
  OPERATORS,
  type Operator,
  openSources,
  storeChunks,
} from './chunk_operations.ts';
import { EMPTY } from './in_slices.ts';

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
  onlyWritesFirstKey: true,
  // Only the first source counts, since this trait cannot pause. `MET_BYTES_MAX` bounds the others.
  wholeValueBytes: (keys, write) => valueLength(keys, { bucket: write.bucket, key: write.keys[1] }),
  divide(write, group) {
    const { operator } = write;
    return divideBitOperation(write, group, {
      folds: operator === 'not' ? null : { operator, from: 0 },
      combine: (sources, result) => combineChunks(operator, sources, result),
    });
  },
  run: combine,
});

function parse([word, ...keys]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const operator = OPERATORS.find((name) => isWord(word, name.toUpperCase()));
  if (operator === undefined) return parseSelection(word, keys, context);
  if (operator === 'not' && keys.length > 2)
    return invalid('BITOP NOT must be called with a single source key.');
  return (
    checkKeys(keys, context) ??
    ask({ type: 'bit-combine', bucket: context.bucket, keys, operator, isLong: true })
  );
}

function parseSelection(word: Uint8Array, keys: Uint8Array[], context: CommandContext): ClientCommand {
  const operator = SELECTORS.find((name) => isWord(word, name.toUpperCase()));
  if (operator === undefined) return SYNTAX_ERROR;
  if (operator !== 'one' && keys.length < 3)
    return invalid(`BITOP ${operator.toUpperCase()} must be called with at least two source keys.`);
  return (
    checkKeys(keys, context) ??
    ask({ type: 'bit-select', bucket: context.bucket, keys, operator, isLong: true })
  );
}

function* combine(keys: LiveKeys, write: RequestOf<'bit-combine'>): Work<Result> {
  const { bucket, keys: names, operator } = write;
  const limits = limitsOf(write);
  const opened = yield* openSources(keys, { bucket, keys: names.slice(1) }, operator, limits);
  if ('type' in opened) return opened;
  const { chunked, length } = opened;
  if (chunked.length > 0) {
    yield* storeChunks(keys, { bucket, key: names[0] }, length, limits, (result) =>
      combineChunks(operator, allSourcesOf(opened), result),
    );
    return countResult(length);
  }
  const result = opened.plain ?? EMPTY;
  if (result.length > 0) keys.put(bucket, names[0], result, NEVER);
  else if (keys.find(bucket, names[0]) !== null) keys.delete(bucket, names[0]);
  return countResult(result.length);
}
