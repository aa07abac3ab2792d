/** MSETEX: writes several strings with one expiry, if all or none of their keys exist. */

import { expiryField, isFixed, peerRevisionOfExpiry, resolveExpiry } from '../../kv/operations/conditions.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { ONE, ZERO } from '../../kv/requests/answers.ts';
import { countOf, type Division, type Grouping, pick, settled } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Expiry, Point, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { eachKey } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { type Invalid, integerIn, invalid, isInvalid, isWord, printable } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define } from '../../protocol/definition.ts';
import { takesArgument } from '../../protocol/text_arguments.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { WRITES } from './categories.ts';
import { expiryOption } from './get_and_set.ts';
import { parsePairs } from './many_keys.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** `keys[i]` gets `values[i]`. Answers whether it has written them. */
    'set-many-expiring': OfKeys & Options & { readonly values: readonly Uint8Array[] };
  }
}

interface Options {
  condition: 'always' | 'all-absent' | 'all-present';
  expiry: Expiry;
}

type Write = RequestOf<'set-many-expiring'>;

export const SET_MANY_EXPIRING = define('set-many-expiring', {
  commands: {
    MSETEX: {
      ...WRITES,
      help: ['n key value... [NX|XX] [EX s|PX ms|EXAT s|PXAT ms|KEEPTTL]', 'Writes keys with one expiry'],
      keys: 'carried',
      args: [3, ANY],
      parse,
    },
  },
  is: 'point-write',
  fields: {
    ...field.ofKeys,
    values: field.list(field.bytes),
    condition: field.oneOf('always', 'all-absent', 'all-present'),
    expiry: expiryField,
  },
  isBlind: ({ condition }) => condition === 'always',
  peerRevision: peerRevisionOfExpiry,
  divide,
  run,
});

function parse(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const count = integerIn(args[0], 1, 2 ** 31 - 1);
  if (count === null) return invalid('invalid numkeys value');
  const end = 1 + 2 * count;
  if (end > args.length) return invalid('wrong number of key-value pairs');
  const options = parseOptions(args.slice(end), context);
  if (isInvalid(options)) return options;
  const pairs = parsePairs(args.slice(1, end), context);
  if (isInvalid(pairs)) return pairs;
  return ask({ type: 'set-many-expiring', bucket: context.bucket, ...pairs, ...options });
}

/** As in Redis an option may be repeated, and the last one counts. */
function parseOptions(words: readonly Uint8Array[], context: CommandContext): Options | Invalid {
  const options: Options = { condition: 'always', expiry: { type: 'never' } };
  let expiryName: string | null = null;
  for (let at = 0; at < words.length; at++) {
    const word = words[at];
    if (isWord(word, 'NX') && options.condition !== 'all-present') options.condition = 'all-absent';
    else if (isWord(word, 'XX') && options.condition !== 'all-absent') options.condition = 'all-present';
    else {
      expiryName ??= printable(word).toUpperCase();
      const expiry = expiryOption('MSETEX', word, takesArgument(word) ? words[++at] : undefined, context);
      if (expiry === null || !isWord(word, expiryName)) return SYNTAX_ERROR;
      if (isInvalid(expiry)) return expiry;
      options.expiry = expiry;
    }
  }
  return options;
}

function* run(keys: LiveKeys, { bucket, keys: names, values, condition, expiry }: Write): Work<Result> {
  if (condition !== 'always') {
    const isMet = (key: Uint8Array): boolean =>
      (keys.find(bucket, key) === null) === (condition === 'all-absent');
    const refusal = yield* eachKey(keys, names, (key) => (isMet(key) ? null : ZERO));
    if (refusal !== null) return refusal;
  }
  // All lookups come before the first write, since one may meet damage.
  const expiries: number[] = [];
  const refusal = yield* eachKey(keys, names, (key) => {
    const before = expiry.type === 'keep' ? keys.find(bucket, key) : null;
    expiries.push(resolveExpiry(expiry, keys.state, before));
    return null;
  });
  if (refusal !== null) return refusal;
  yield* eachKey(keys, names, (key, at) => {
    keys.put(bucket, key, values[at], expiries[at]);
    if (isFixed(expiry)) keys.fixDeadline({ bucket, key }, expiries[at]);
    return null;
  });
  return ONE;
}

function divide(write: Write, group: Grouping): Division {
  const { bucket, keys, values, condition } = write;
  const groups = group(keys);
  const writing: Division = {
    parts: groups.map(
      (at): Point => ({ ...write, keys: pick(keys, at), values: pick(values, at), condition: 'always' }),
    ),
    join: () => ONE,
  };
  if (condition === 'always') return writing;
  const wanted = condition === 'all-absent' ? 0 : keys.length;
  return {
    parts: groups.map((at) => ({ type: 'exists', bucket, keys: pick(keys, at) })),
    next: (counts) =>
      counts.reduce((sum, count) => sum + countOf(count), 0) === wanted ? writing : settled(ZERO),
  };
}
