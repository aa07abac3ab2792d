/** The `JSON.*` commands that describe each value that a path selects: its type, its length, its names, the index of an element. */

import { utf8 } from '../../codec/bytes.ts';
import { decodeString } from '../../codec/json_tokens.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { NO_VALUE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { type Documented, define, family, oneKey } from '../../protocol/definition.ts';
import { byProtocol } from '../../protocol/script_forms.ts';
import { AnswerList, countResult, listResult, valueResult } from '../collection/answer_list.ts';
import { type MaybeSingular, readsDocument, SINGULAR_FIELD } from './accounting.ts';
import {
  ANSWERS_FIELD,
  integersOf,
  keyAndTexts,
  LEGACY_ROOT,
  numberResult,
  READ,
  READS,
  type WithAnswers,
} from './command_parts.ts';
import { Document, NO_DOCUMENT, noSuchPath, operandOf, WHOLE, wrongPathType } from './document.ts';
import {
  areEqual,
  isJsonNumber,
  isJsonString,
  isObject,
  type Json,
  type JsonArray,
  type JsonObject,
  openJson,
  type StepCounter,
  typeOfJson,
} from './json_tree.ts';
import type { Query } from './query_parser.ts';
import { checkReplyDepth } from './reply_formats.ts';
import type { Rules } from './rules.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** Only `index` has a value and a range. */
    'json-inspect': OfKey &
      WithAnswers &
      MaybeSingular & {
        readonly about: About;
        readonly path: string;
        readonly json: string;
        readonly range: readonly number[];
      };
  }
}

const ABOUT = [
  'type',
  'string-length',
  'array-length',
  'object-length',
  'names',
  'index',
  'resp',
  'bytes',
] as const;
type About = (typeof ABOUT)[number];
type Read = RequestOf<'json-inspect'>;

interface Inspection {
  /** How many levels of the selected value it needs open. */
  readonly levels: number;
  /** The type that it is about, if not any. */
  readonly needs?: 'string' | 'array' | 'object';
  /** The answer to a legacy path that selects nothing, if that is no error. */
  readonly ifNothing?: Result;
  describe(value: Json, document: Document, read: Read, operand: Json): Result | Work<Result>;
}

const INSPECTIONS: Readonly<Record<About, Inspection>> = {
  type: { levels: 0, ifNothing: NO_VALUE, describe: (value) => textResult(typeOfJson(value)) },
  'string-length': {
    levels: 0,
    needs: 'string',
    describe: (value) => countResult(utf8(decodeString(value as string)).length),
  },
  'array-length': {
    levels: 1,
    needs: 'array',
    describe: (value) => countResult((value as JsonArray).length),
  },
  'object-length': {
    levels: 1,
    needs: 'object',
    ifNothing: NO_VALUE,
    describe: (value) => countResult((value as JsonObject).size),
  },
  names: { levels: 1, needs: 'object', ifNothing: NO_VALUE, describe: namesOf },
  index: { levels: WHOLE, needs: 'array', describe: indexOf },
  resp: { levels: WHOLE, describe: (value, document) => respOf(value, document, 0) },
  bytes: {
    levels: 0,
    *describe(value, document) {
      const printed = yield* document.answer(value);
      return countResult(printed.type === 'value' ? (printed.value?.length ?? 0) : 0);
    },
  },
};

export const JSON_INSPECTIONS = define('json-inspect', {
  tag: 'json-inspect-v2',
  commands: {
    'JSON.TYPE': inspects('type', 'The types of the selected parts of a JSON value'),
    'JSON.STRLEN': inspects('string-length', 'The bytes of the selected strings'),
    'JSON.ARRLEN': inspects('array-length', 'The lengths of the selected arrays'),
    'JSON.OBJLEN': inspects('object-length', 'The sizes of the selected objects'),
    'JSON.OBJKEYS': inspects('names', 'The names in the selected objects'),
    'JSON.RESP': inspects('resp', 'The selected parts as nested lists'),
    'JSON.ARRINDEX': {
      ...READS,
      help: ['key path json [start [stop]]', 'Where a value first stands in the selected arrays'],
      args: [3, 5],
      parse: keyAndTexts((key, [path, json, ...bounds]) => {
        const range = integersOf(bounds);
        return range === null
          ? NOT_AN_INTEGER
          : { type: 'json-inspect', ...key, about: 'index', path, json, range };
      }),
    },
    'JSON.DEBUG': {
      ...family('read', {
        MEMORY: inspects('bytes', 'The bytes of the selected parts'),
        TYPE: {
          ...READS,
          args: [1, 1],
          parse: oneKey((key, bucket) => ({ type: 'kind', bucket, key })),
        },
      }),
      group: 'json',
      help: [
        'MEMORY key [path] | TYPE key',
        'The bytes of the selected parts, or the type of the key in Redis',
      ],
    },
  },
  ...READ,
  fields: {
    ...field.ofKey,
    about: field.oneOf(...ABOUT),
    path: field.text,
    json: field.text,
    range: field.list(field.number),
    ...ANSWERS_FIELD,
    ...SINGULAR_FIELD,
  },
  ...readsDocument(inspect),
});

function inspects(about: About, summary: string): Documented {
  const parse = keyAndTexts((key, [path = LEGACY_ROOT]) => ({
    type: 'json-inspect',
    ...key,
    about,
    path,
    json: 'null',
    range: [],
  }));
  return { ...READS, help: ['key [path]', summary], args: [1, 2], parse };
}

export function* inspect(keys: LiveKeys, read: Read, counter: StepCounter, rules: Rules): Work<Result> {
  const result = yield* describeAll(keys, read, counter, rules);
  return read.about === 'type' ? byProtocol(result, listResult([result])) : result;
}

function* describeAll(keys: LiveKeys, read: Read, counter: StepCounter, rules: Rules): Work<Result> {
  const { about } = read;
  const { levels, needs, ifNothing, describe } = INSPECTIONS[about];
  const query = rules.parse(read.path);
  const { text } = yield* operandOf(read.json, rules);
  const document = yield* Document.open(keys, read, [query], levels, counter, rules);
  if (document === null) return ofMissingKey(about, query, rules);
  const operand = yield* openJson(text, WHOLE, document.counter);
  const answer = new AnswerList();
  for (const { value } of yield* document.select(query.segments)) {
    const type = typeOfJson(value);
    if (needs !== undefined && type !== needs) {
      if (query.isLegacy)
        throw about === 'array-length' || about === 'names'
          ? noSuchPath(rules, query, `not an ${needs}`, { in: 'type', expected: needs, found: value })
          : wrongPathType(rules, needs, value);
      answer.add(null);
    } else {
      if (typeof value === 'string' && about !== 'type') document.counter.spendOnText(value);
      const described = describe(value, document, read, operand);
      answer.add('next' in described ? yield* described : described);
    }
    if (query.isLegacy) return answer.items[0];
    yield 0.5 + document.counter.take();
  }
  if (!query.isLegacy) return answer.result();
  if (ifNothing === undefined) throw noSuchPath(rules, query);
  return ifNothing;
}

/** @throws Refused */
function ofMissingKey(about: About, query: Query, rules: Rules): Result {
  if (about === 'bytes') return query.isLegacy ? ZERO : listResult([]);
  if (about !== 'index' && (INSPECTIONS[about].needs === undefined || query.isLegacy)) return NO_VALUE;
  if (about === 'index') throw noSuchPath(rules, query, undefined, { in: 'key' });
  if (about === 'object-length') throw noSuchPath(rules, query, 'not an object', { in: 'key' });
  throw new Refused(NO_DOCUMENT);
}

function* namesOf(object: Json): Work<Result> {
  const answer = new AnswerList();
  for (const name of (object as JsonObject).keys()) {
    answer.add(utf8(name));
    yield 0.5;
  }
  return answer.result();
}

/** The range excludes its end, and an end of 0 means none. */
function* indexOf(
  value: Json,
  { counter }: Document,
  { range: [start = 0, stop = 0] }: Read,
  wanted: Json,
): Work<Result> {
  const array = value as JsonArray;
  const { length } = array;
  const end = stop === 0 ? length : stop < 0 ? length + stop : Math.min(stop, length);
  for (let at = Math.max(0, start < 0 ? length + start : Math.min(start, length - 1)); at < end; at++) {
    if (yield* areEqual(array.at(at) as Json, wanted, 'by-type', counter)) return countResult(at);
    counter.spend(2);
    if (counter.isDue) yield counter.take();
  }
  return countResult(-1);
}

function* respOf(value: Json, document: Document, depth: number): Work<Result> {
  if (isJsonString(value)) return textResult(decodeString(value));
  if (isJsonNumber(value)) return numberResult(value);
  if (typeof value === 'string') return value === 'null' ? NO_VALUE : { type: 'word', word: value };
  checkReplyDepth(depth);
  const answer = new AnswerList();
  answer.add({ type: 'word', word: isObject(value) ? '{' : '[' });
  for (const [name, item] of value.entries()) {
    if (typeof name === 'string') answer.add(utf8(name));
    answer.add(yield* respOf(item, document, depth + 1));
    document.counter.spend(8 + depth);
    if (document.counter.isDue) yield document.counter.take();
  }
  return answer.result();
}

function textResult(text: string): Result {
  return valueResult(utf8(text));
}
