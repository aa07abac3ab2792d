/** FT.SUGADD, FT.SUGGET, FT.SUGDEL and FT.SUGLEN, and FT.SUGRANGE, with which an export reads a dictionary. */

import { bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import {
  checkKeys,
  integerIn,
  invalid,
  isWord,
  NOT_AN_INTEGER,
  printable,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { define, oneKey, readsKey, writesKey } from '../../protocol/definition.ts';
import { AnswerList, countResult, doubleResult } from '../collection/answer_list.ts';
import { parseNumber } from '../search/values.ts';
import { completions } from './completions.ts';
import { Dictionary } from './dictionary.ts';
import {
  AFTER_ALL,
  CHARACTERS_MAX,
  charactersIn,
  isSuggestion,
  isText,
  keyOf,
  TEXT_BYTES_MAX,
  textOf,
  weightIn,
} from './entry.ts';

const FLAGS = ['FUZZY', 'WITHSCORES', 'WITHPAYLOADS', 'TRIM', 'OPTIMIZE'] as const;
type Flag = (typeof FLAGS)[number];

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'suggestion-add': OfKey & {
      readonly text: Uint8Array;
      readonly weight: number;
      readonly adds: boolean;
      /** Empty: the suggestion keeps the one that it has. */
      readonly payload: Uint8Array;
    };
    'suggestion-delete': OfKey & { readonly text: Uint8Array };
  }
  interface PointReads {
    'suggestion-get': OfKey & {
      readonly prefix: Uint8Array;
      readonly count: number;
      readonly flags: readonly Flag[];
    };
    'suggestion-count': OfKey;
    'suggestion-range': OfKey & { readonly after: Uint8Array; readonly count: number };
  }
}

const READS = readsKey('search', 'search');
const WRITES = writesKey('search', 'search');
const NO_PAYLOAD = new Uint8Array(0);
const DEFAULT_COUNT = 5;
const RANGE_MAX = 1024;
/** Those of Redis. */
const PREFIX_CHARACTERS_MAX = 99;
const PREFIX_BYTES_MAX = 199;
/** TRIM drops what scores so many times less than the best. */
const TRIM_FACTOR = 10;
const BAD_TEXT = invalid(
  `a suggestion is UTF-8 without a zero byte, and has at most ${CHARACTERS_MAX} characters and ${TEXT_BYTES_MAX} bytes`,
);

export const SUGGESTION_COMMANDS = [
  define('suggestion-add', {
    commands: {
      'FT.SUGADD': {
        ...WRITES,
        help: [
          'key text weight [INCR] [PAYLOAD payload]',
          'Adds a suggestion to a dictionary, and answers its size',
        ],
        args: [3, 6],
        parse: parseAdd,
      },
    },
    is: 'point-write',
    label: 'ft.sugadd',
    fields: {
      ...field.ofKey,
      text: field.bytes,
      weight: field.double,
      adds: field.flag,
      payload: field.bytes,
    },
    run: add,
  }),
  define('suggestion-delete', {
    commands: {
      'FT.SUGDEL': {
        ...WRITES,
        help: ['key text', 'Deletes a suggestion'],
        args: [2, 2],
        parse: ([key, text], context) =>
          checkKeys([key], context) ?? ask({ type: 'suggestion-delete', bucket: context.bucket, key, text }),
      },
    },
    is: 'point-write',
    freesSpace: true,
    label: 'ft.sugdel',
    fields: { ...field.ofKey, text: field.bytes },
    *run(keys, write) {
      const dictionary = Dictionary.open(keys, write);
      if (!isSuggestion(write.text) || !dictionary.delete(keyOf(write.text))) return countResult(0);
      yield* dictionary.save();
      return countResult(1);
    },
  }),
  define('suggestion-get', {
    commands: {
      'FT.SUGGET': {
        ...READS,
        help: [
          'key prefix [FUZZY] [MAX count] [WITHSCORES] [WITHPAYLOADS] [TRIM]',
          'The best suggestions that begin with a prefix',
        ],
        args: [2, 9],
        parse: parseGet,
      },
    },
    is: 'point-read',
    label: 'ft.sugget',
    fields: {
      ...field.ofKey,
      prefix: field.bytes,
      count: field.number,
      flags: field.list(field.oneOf(...FLAGS)),
    },
    answersValues: true,
    run: get,
  }),
  define('suggestion-count', {
    commands: {
      'FT.SUGLEN': {
        ...READS,
        help: ['key', 'The number of suggestions in a dictionary'],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'suggestion-count', bucket, key })),
      },
    },
    is: 'point-read',
    label: 'ft.suglen',
    fields: field.ofKey,
    run: (keys, read) => countResult(Dictionary.open(keys, read).size),
  }),
  define('suggestion-range', {
    commands: {
      'FT.SUGRANGE': {
        ...READS,
        help: [
          'key after count',
          `Up to ${RANGE_MAX} suggestions after one, or after "", each with its weight and payload`,
        ],
        args: [3, 3],
        parse([key, after, given], context) {
          const count = integerIn(given, 1, RANGE_MAX);
          if (count === null) return NOT_AN_INTEGER;
          if (!isSuggestion(after)) return BAD_TEXT;
          return (
            checkKeys([key], context) ??
            ask({ type: 'suggestion-range', bucket: context.bucket, key, after, count })
          );
        },
      },
    },
    is: 'point-read',
    label: 'ft.sugrange',
    fields: { ...field.ofKey, after: field.bytes, count: field.number },
    answersValues: true,
    run: range,
  }),
];

function parseAdd(
  [key, text, given, ...options]: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  let adds = false;
  let payload: Uint8Array = NO_PAYLOAD;
  for (let at = 0; at < options.length; at++) {
    if (isWord(options[at], 'INCR')) adds = true;
    else if (!isWord(options[at], 'PAYLOAD'))
      return invalid(`Unknown argument \`${printable(options[at])}\``);
    else if (++at < options.length) payload = options[at];
    else return invalid('Invalid payload: Expected an argument, but none provided');
  }
  const weight = parseNumber(given);
  if (Number.isNaN(weight)) return invalid('invalid score');
  if (!isSuggestion(text)) return BAD_TEXT;
  return (
    checkKeys([key], context) ??
    ask({ type: 'suggestion-add', bucket: context.bucket, key, text, weight, adds, payload })
  );
}

function parseGet([key, prefix, ...options]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  if (prefix.length > PREFIX_BYTES_MAX) return invalid('Invalid query length');
  const flags: Flag[] = [];
  let count: number | null = DEFAULT_COUNT;
  for (let at = 0; at < options.length; at++) {
    const flag = FLAGS.find((known) => isWord(options[at], known));
    if (flag !== undefined) flags.push(flag);
    else if (!isWord(options[at], 'MAX')) return invalid(`Unrecognized argument: ${printable(options[at])}`);
    else count = ++at < options.length ? integerIn(options[at], 1, Number.MAX_SAFE_INTEGER) : null;
    if (count === null) return invalid('MAX: expected a whole number from 1');
  }
  if (!isText(prefix) || charactersIn(byteTextOf(prefix)).length > PREFIX_CHARACTERS_MAX)
    return invalid('Invalid query');
  return (
    checkKeys([key], context) ??
    ask({ type: 'suggestion-get', bucket: context.bucket, key, prefix, count, flags })
  );
}

/** As in Redis, a weight has 32 bits, and the empty text is not added. */
function* add(keys: LiveKeys, write: RequestOf<'suggestion-add'>): Work<Result> {
  const dictionary = Dictionary.open(keys, write);
  if (write.text.length === 0) return countResult(dictionary.size);
  const key = keyOf(write.text);
  const weight = Math.fround(Math.fround(write.weight) + ((write.adds && dictionary.weightOf(key)) || 0));
  if (Number.isNaN(weight)) throw new Refused('resulting score is not a number (NaN)');
  dictionary.put(key, weight, write.payload);
  yield* dictionary.save();
  return countResult(dictionary.size);
}

function* get(keys: LiveKeys, read: RequestOf<'suggestion-get'>): Work<Result> {
  const { prefix, count, flags } = read;
  const dictionary = Dictionary.open(keys, read);
  const found = yield* completions(dictionary, {
    prefix: byteTextOf(prefix),
    count,
    isFuzzy: flags.includes('FUZZY'),
  });
  const answer = new AnswerList();
  for (const { key, score } of found) {
    if (flags.includes('TRIM') && found[0].score > 0 && score < found[0].score / TRIM_FACTOR) break;
    answer.add(bytesOfText(textOf(key)));
    if (flags.includes('WITHSCORES')) answer.add(doubleResult(score));
    if (flags.includes('WITHPAYLOADS')) answer.add(dictionary.payloadOf(key));
    yield 1 + dictionary.takeCost();
  }
  return answer.result();
}

function* range(keys: LiveKeys, read: RequestOf<'suggestion-range'>): Work<Result> {
  const dictionary = Dictionary.open(keys, read);
  const answer = new AnswerList();
  for (const { start, peaks } of dictionary.itemsIn(
    0,
    { start: `${keyOf(read.after)}\0`, end: AFTER_ALL },
    read.count,
  )) {
    answer.add(bytesOfText(textOf(start)));
    answer.add(doubleResult(weightIn(peaks)));
    answer.add(dictionary.payloadOf(start));
    yield 1 + dictionary.takeCost();
  }
  return answer.result();
}
