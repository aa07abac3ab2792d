/** JSON.GET and JSON.MGET: the text of the parts that paths select. */

import { type LiveKeys, Refused, WrongType } from '../../kv/records/live_keys.ts';
import { NO_VALUE, tooManyBytesRead } from '../../kv/requests/answers.ts';
import { divideAndList } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { MET_BYTES_MAX, type OfKey, type Point, type RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, type Invalid, isInvalid } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define } from '../../protocol/definition.ts';
import { AnswerList } from '../collection/answer_list.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { type MaybeSingular, readsDocument, SINGULAR_FIELD, withStepCounter } from './accounting.ts';
import {
  ANSWERS_FIELD,
  checkPaths,
  keyAndTexts,
  LEGACY_ROOT,
  READ,
  READS,
  textsOf,
  type WithAnswers,
} from './command_parts.ts';
import { Document, noSuchPath, WHOLE } from './document.ts';
import { COMPACT, type Json, type Layout, type StepCounter } from './json_tree.ts';
import type { Query } from './query_parser.ts';
import { expanded, FORMAT_FIELD, parseFormat, type WithFormat } from './reply_formats.ts';
import type { Rules } from './rules.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'json-select': OfKey &
      Layout &
      WithAnswers &
      WithFormat &
      MaybeSingular & { readonly paths: readonly string[] };
    'json-select-many': OfKeys & WithAnswers & { readonly path: string };
  }
}

export const JSON_READS = [
  define('json-select', {
    tag: 'json-select-v2',
    commands: {
      'JSON.GET': {
        ...READS,
        help: [
          'key [INDENT text] [NEWLINE text] [SPACE text] [FORMAT format] [path...]',
          'The parts of a JSON value that paths select',
        ],
        args: [1, ANY],
        parse: keyAndTexts(requestOfGet),
      },
    },
    ...READ,
    fields: {
      ...field.ofKey,
      paths: field.list(field.text),
      indent: field.text,
      newline: field.text,
      space: field.text,
      ...ANSWERS_FIELD,
      ...FORMAT_FIELD,
      ...SINGULAR_FIELD,
    },
    ...readsDocument(get),
  }),
  define('json-select-many', {
    tag: 'json-select-many-v2',
    commands: {
      'JSON.MGET': {
        ...READS,
        keys: 'all-but-last',
        help: ['key... path', 'What a path selects in each of several JSON values'],
        args: [2, ANY],
        parse: parseGetMany,
      },
    },
    ...READ,
    fields: { ...field.ofKeys, path: field.text, ...ANSWERS_FIELD },
    divide: divideAndList,
    run: (keys, read) => withStepCounter(keys, read, getMany),
  }),
];

function requestOfGet(key: OfKey, words: readonly string[]): Point | Invalid {
  const layout = { ...COMPACT };
  const paths: string[] = [];
  let reply: WithFormat = {};
  for (let at = 0; at < words.length; at++) {
    const option = words[at].slice(0, 'noescape.'.length).toLowerCase();
    if (option === 'indent' || option === 'newline' || option === 'space') {
      if (++at === words.length) return SYNTAX_ERROR;
      layout[option] = words[at];
    } else if (option === 'format' && /^(strings?|expand1?)$/i.test(words[at + 1] ?? '')) {
      // Before any other word it is the legacy path of a member.
      const parsed = parseFormat(words[++at], 'STRING');
      if (isInvalid(parsed)) return parsed;
      reply = parsed;
    } else if (option !== 'noescape') paths.push(words[at]);
  }
  return {
    type: 'json-select',
    ...key,
    ...reply,
    paths: paths.length > 0 ? paths : [LEGACY_ROOT],
    ...layout,
  };
}

export function* get(
  keys: LiveKeys,
  read: RequestOf<'json-select'>,
  counter: StepCounter,
  rules: Rules,
): Work<Result> {
  const queries: Query[] = [];
  for (const path of read.paths) {
    const query = rules.parse(path);
    queries.push(query);
    yield query.cost;
  }
  const layout = read.indent + read.newline + read.space === '' ? COMPACT : read;
  const document = yield* Document.open(
    keys,
    read,
    queries,
    layout === COMPACT && read.format === undefined ? 0 : WHOLE,
    counter,
    rules,
  );
  if (document === null) return NO_VALUE;
  if (read.format !== undefined) return yield* expandAll(document, queries, read, layout);
  const isLegacy = queries.every((query) => query.isLegacy);
  const byPath = new Map<string, Json>();
  for (const [at, query] of queries.entries()) {
    const selected = yield* selectedBy(document, query, isLegacy ? 'first' : 'all');
    if (selected === undefined) throw noSuchPath(rules, query);
    if (queries.length === 1) return yield* document.answer(selected, layout);
    byPath.set(read.paths[at], selected);
  }
  return yield* document.answer(byPath, layout);
}

/** A list of values for each path, legacy or not. */
function* expandAll(
  document: Document,
  queries: readonly Query[],
  { format }: WithFormat,
  layout: Layout,
): Work<Result> {
  const answer = new AnswerList();
  for (const { segments } of queries) {
    const values = new AnswerList();
    for (const { value } of yield* document.select(segments))
      values.add(yield* expanded(value, document, format, layout));
    answer.add(values.result());
  }
  return answer.result();
}

function* selectedBy(
  document: Document,
  { segments }: Query,
  which: 'first' | 'all',
): Work<Json | undefined> {
  const places = yield* document.select(segments);
  return which === 'first' ? places[0]?.value : places.map(({ value }) => value);
}

function parseGetMany(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const keys = args.slice(0, -1);
  const paths = checkKeys(keys, context) ?? textsOf(args.slice(-1), context);
  if (isInvalid(paths)) return paths;
  const read = {
    type: 'json-select-many',
    bucket: context.bucket,
    keys,
    path: paths[0],
    answers: 'redis',
  } as const;
  return checkPaths(paths) ?? ask(read);
}

export function* getMany(
  keys: LiveKeys,
  read: RequestOf<'json-select-many'>,
  counter: StepCounter,
  rules: Rules,
): Work<Result> {
  const { bucket, keys: names, path } = read;
  const query = rules.parse(path);
  const answer = new AnswerList();
  for (const key of names) {
    const document = yield* openIfJson(keys, { bucket, key }, query, counter, rules);
    const selected =
      document === null ? undefined : yield* selectedBy(document, query, query.isLegacy ? 'first' : 'all');
    answer.add(document === null || selected === undefined ? null : yield* document.answer(selected));
    if (keys.touchedBytes > MET_BYTES_MAX) throw new Refused(tooManyBytesRead());
    yield 2 + query.segments.length / 16;
  }
  return answer.result();
}

function* openIfJson(
  keys: LiveKeys,
  key: OfKey,
  query: Query,
  counter: StepCounter,
  rules: Rules,
): Work<Document | null> {
  try {
    return yield* Document.open(keys, key, [query], 0, counter, rules);
  } catch (error) {
    if (error instanceof WrongType) return null;
    throw error;
  }
}
