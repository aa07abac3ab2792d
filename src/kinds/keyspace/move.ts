/** MOVE: takes a key to another bucket. Members stay where they are, and so does the key's shard, which its name alone decides. */

import { parseInteger } from '../../kv/integer.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { ONE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { cutLinks } from '../../kv/transactions/reach.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, invalid, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { bucketOfDatabase, DATABASES } from '../../protocol/databases.ts';
import { define, fast, valueLength, writesKey } from '../../protocol/definition.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** Does nothing if the key is missing, or if the other bucket has it too. */
    move: OfKey & { readonly toBucket: string };
  }
}

export const MOVE = define('move', {
  commands: {
    MOVE: {
      ...fast(writesKey('keyspace', 'keyspace')),
      help: ['key db', 'Moves a value and its expiry to another database'],
      args: [2, 2],
      parse,
    },
  },
  is: 'point-write',
  fields: { ...field.ofKey, toBucket: field.text },
  keys: (write) => [write, { bucket: write.toBucket, key: write.key }],
  wholeValueBytes: valueLength,
  run: move,
});

function parse([key, word]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const database = parseInteger(word);
  if (database === null) return NOT_AN_INTEGER;
  if (BigInt.asIntN(32, database) !== database)
    return invalid('value is out of range, value must between -2147483648 and 2147483647');
  if (database < 0 || database >= (context.databases ?? DATABASES))
    return invalid('DB index is out of range');
  const [bucket, toBucket] = [context.bucket, bucketOfDatabase(Number(database))];
  if (toBucket === bucket) return invalid('source and destination objects are the same');
  return checkKeys([key], context) ?? ask({ type: 'move', bucket, key, toBucket });
}

function* move(keys: LiveKeys, { bucket, key, toBucket }: RequestOf<'move'>): Work<Result> {
  if (keys.find(toBucket, key) !== null) return ZERO;
  const found = keys.find(bucket, key);
  if (found === null) return ZERO;
  const value = found.copy();
  keys.delete(bucket, key);
  keys.putFrom({ bucket, key }, { bucket: toBucket, key }, value, found.expiresAtMs, found);
  yield* cutLinks(keys, { bucket: toBucket, key });
  return ONE;
}
