/** BITOP: combines whole strings bit by bit. A shorter string counts as filled with zeros. */

import { PeerRevision } from '../../base/peer_revision.ts';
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
import { WRITES } from './bit_offsets.ts';
import { EMPTY, inSlices, viewOf } from './in_slices.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** The first key is the destination. Answers its length. */
    'bit-combine': OfKeys & { readonly operator: Operator };
  }
}

const OPERATORS = ['and', 'or', 'xor', 'not'] as const;
type Operator = (typeof OPERATORS)[number];

export const BIT_OPERATIONS = define('bit-combine', {
  commands: {
    BITOP: {
      ...WRITES,
      help: ['AND|OR|XOR|NOT to key...', 'Combines values bit by bit'],
      keys: 'all-but-first',
      args: [3, ANY],
      parse,
    },
  },
  is: 'point-write',
  fields: { ...field.ofKeys, operator: field.oneOf(...OPERATORS) },
  peerRevision: PeerRevision.Collections,
  onlyWritesFirstKey: true,
  // Only the first source counts, since this trait cannot pause. `MET_BYTES_MAX` bounds the others.
  wholeValueBytes: (keys, write) => valueLength(keys, { bucket: write.bucket, key: write.keys[1] }),
  divide: divideByCopying,
  run: combine,
});

function parse([word, ...keys]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const operator = OPERATORS.find((name) => isWord(word, name.toUpperCase()));
  if (operator === undefined) return SYNTAX_ERROR;
  if (operator === 'not' && keys.length > 2)
    return invalid('BITOP NOT must be called with a single source key.');
  return checkKeys(keys, context) ?? ask({ type: 'bit-combine', bucket: context.bucket, keys, operator });
}

function* combine(keys: LiveKeys, { bucket, keys: names, operator }: RequestOf<'bit-combine'>): Work<Result> {
  const bytesMax = keys.touchedBytes + MET_BYTES_MAX;
  let result = EMPTY;
  let shortest = Number.POSITIVE_INFINITY;
  for (let at = 1; at < names.length; at++) {
    const source = new Uint8Array(viewOf(keys, { bucket, key: names[at] }));
    if (keys.touchedBytes > bytesMax) return tooManyBytesRead();
    yield recordCost(names[at].length, 2 * source.length);
    // The operators commute. Folding into the longer string makes a source cost no more than its own length.
    const [longer, shorter] = source.length > result.length ? [source, result] : [result, source];
    const other = operator === 'not' ? longer : shorter;
    yield* inSlices(other.length, (from, to) => fold(operator, longer, other, from, to));
    result = longer;
    shortest = Math.min(shortest, source.length);
  }
  if (operator === 'and') result.fill(0, shortest);
  if (result.length > 0) keys.put(bucket, names[0], result, NEVER);
  else if (keys.find(bucket, names[0]) !== null) keys.delete(bucket, names[0]);
  return countResult(result.length);
}

function fold(operator: Operator, target: Uint8Array, source: Uint8Array, from: number, to: number): void {
  if (operator === 'and') for (let at = from; at < to; at++) target[at] &= source[at];
  else if (operator === 'or') for (let at = from; at < to; at++) target[at] |= source[at];
  else if (operator === 'xor') for (let at = from; at < to; at++) target[at] ^= source[at];
  else for (let at = from; at < to; at++) target[at] = ~source[at];
}
