/** The `JSON.*` commands that change each selected value of one type in place, and those that remove parts. */

import { utf8 } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { NO_VALUE, ONE, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { isInvalid, NOT_AN_INTEGER, wrongCount } from '../../protocol/arguments.ts';
import type { Help } from '../../protocol/command.ts';
import { ANY, type Documented, define } from '../../protocol/definition.ts';
import { byProtocol } from '../../protocol/script_forms.ts';
import { AnswerList, countResult, listResult, valueResult } from '../collection/answer_list.ts';
import { type MaybeSingular, SINGULAR_FIELD, writesDocument } from './accounting.ts';
import {
  ANSWERS_FIELD,
  integersOf,
  keyAndTexts,
  LEGACY_ROOT,
  numberResult,
  type WithAnswers,
  WRITES,
} from './command_parts.ts';
import { Document, NO_DOCUMENT, noSuchPath, type Operand, operandOf, WHOLE } from './document.ts';
import { openJson, type StepCounter } from './json_tree.ts';
import { CHANGES, type Change, clearAll, deleteAll } from './part_changes.ts';
import { positionsByDepth } from './query.ts';
import type { Query } from './query_parser.ts';
import { expanded, FORMAT_FIELD, parseFormat, type WithFormat } from './reply_formats.ts';
import type { Rules } from './rules.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'json-change': Edit & { readonly action: (typeof GROWING)[number] };
    /** A type of its own, because a full disk lets it pass. */
    'json-remove': Edit & { readonly action: (typeof REMOVING)[number] };
  }
}

interface Edit extends OfKey, WithAnswers, WithFormat, MaybeSingular {
  readonly path: string;
  readonly indexes: readonly number[];
  readonly values: readonly string[];
}

const GROWING = [
  'numincrby',
  'nummultby',
  'toggle',
  'strappend',
  'arrappend',
  'arrinsert',
  'numpowby',
] as const;
const REMOVING = ['del', 'clear', 'arrpop', 'arrtrim'] as const;
/** RedisJSON sorts the places of these, since they move elements. */
const SORTING: readonly string[] = ['arrinsert', 'arrpop', 'arrtrim'];
type Write = RequestOf<'json-change' | 'json-remove'>;

const FIELDS = {
  ...field.ofKey,
  path: field.text,
  indexes: field.list(field.number),
  values: field.list(field.text),
};
const DELETES = edits('del', ['key [path]', 'Deletes the selected parts of a JSON value'], [1, 2]);

export const JSON_EDITS = [
  define('json-change', {
    tag: 'json-change-v2',
    commands: {
      'JSON.NUMINCRBY': edits('numincrby', ['key path n', 'Adds to the selected numbers'], [3, 3]),
      'JSON.NUMMULTBY': edits('nummultby', ['key path n', 'Multiplies the selected numbers'], [3, 3]),
      'JSON.NUMPOWBY': edits('numpowby', ['key path n', 'Raises the selected numbers to a power'], [3, 3]),
      'JSON.TOGGLE': edits('toggle', ['key path', 'Negates the selected booleans'], [2, 2]),
      'JSON.STRAPPEND': edits('strappend', ['key [path] json', 'Appends to the selected strings'], [2, 3]),
      'JSON.ARRAPPEND': edits('arrappend', ['key path json...', 'Appends to the selected arrays'], [3, ANY]),
      'JSON.ARRINSERT': edits(
        'arrinsert',
        ['key path index json...', 'Inserts into the selected arrays'],
        [4, ANY],
        1,
      ),
    },
    is: 'point-write',
    fields: {
      ...FIELDS,
      action: field.oneOf(...GROWING),
      ...ANSWERS_FIELD,
      ...FORMAT_FIELD,
      ...SINGULAR_FIELD,
    },
    answersValues: true,
    ...writesDocument(edit),
  }),
  define('json-remove', {
    tag: 'json-remove-v2',
    commands: {
      'JSON.DEL': DELETES,
      'JSON.FORGET': DELETES,
      'JSON.CLEAR': edits(
        'clear',
        ['key [path]', 'Empties the selected containers, and zeroes the numbers'],
        [1, 2],
      ),
      'JSON.ARRPOP': edits(
        'arrpop',
        ['key [FORMAT format] [path [index]]', 'Takes an element from the selected arrays'],
        [1, 5],
        1,
      ),
      'JSON.ARRTRIM': edits(
        'arrtrim',
        ['key path start stop', 'Keeps a range of the selected arrays'],
        [4, 4],
        2,
      ),
    },
    is: 'point-write',
    fields: {
      ...FIELDS,
      action: field.oneOf(...REMOVING),
      ...ANSWERS_FIELD,
      ...FORMAT_FIELD,
      ...SINGULAR_FIELD,
    },
    answersValues: true,
    ...writesDocument(edit),
  }),
];

/** @param indexCount How many of the words after the path are integers. The others are JSON. */
function edits(action: Write['action'], help: Help, args: Documented['args'], indexCount = 0): Documented {
  const type = REMOVING.some((one) => one === action) ? 'json-remove' : 'json-change';
  const parse = keyAndTexts((key, all) => {
    const hasFormat =
      action === 'arrpop' && all[0]?.toUpperCase() === 'FORMAT' && /^[a-z]/i.test(all[1] ?? '');
    const [reply, words] = hasFormat ? [parseFormat(all[1], 'STRINGS'), all.slice(2)] : [{}, all];
    if (isInvalid(reply)) return reply;
    if (action === 'arrpop' && words.length > 2) return wrongCount('JSON.ARRPOP');
    const [path = LEGACY_ROOT, ...rest] =
      action === 'strappend' && words.length === 1 ? [LEGACY_ROOT, ...words] : words;
    const indexes = integersOf(rest.slice(0, indexCount));
    if (indexes === null) return NOT_AN_INTEGER;
    const write = { type, ...key, ...reply, path, indexes, values: rest.slice(indexCount), action } as Write;
    return isArithmetic(write) ? { ...write, answers: 'exact' } : write;
  });
  return { ...WRITES, help, args, parse };
}

export function isArithmetic({ action }: Write): boolean {
  return action.startsWith('num');
}

export function* edit(keys: LiveKeys, write: Write, counter: StepCounter, rules: Rules): Work<Result> {
  const { action } = write;
  const query = rules.parse(write.path);
  if (write.format !== undefined && query.isLegacy)
    throw new Refused('Legacy paths are supported only with FORMAT STRINGS');
  const operands: Operand[] = [];
  for (const json of write.values) operands.push(yield* operandOf(json, rules));
  const document = yield* Document.open(
    keys,
    write,
    [query],
    action === 'clear' || action.startsWith('arr') ? 1 : 0,
    counter,
    rules,
  );
  if (document === null && action === 'del') return ZERO;
  if (document === null) throw new Refused(NO_DOCUMENT);
  if (action === 'del' && query.segments.length === 0) {
    keys.delete(write.bucket, write.key);
    return ONE;
  }
  const places = yield* document.select(query.segments);
  if (action === 'del' || action === 'clear') {
    const count = yield* (action === 'del' ? deleteAll : clearAll)(places, document);
    if (count === 0) return ZERO;
    if (action === 'del' && rules.endsKey(document.root.value)) keys.delete(write.bucket, write.key);
    else yield* document.save(keys, write);
    return countResult(count);
  }
  const change = CHANGES[action];
  const outcomes: Outcomes = new Array(places.length);
  // An array's change moves the places in it, so those come first.
  for (const level of (yield* positionsByDepth(places)).reverse()) {
    for (const at of level) {
      outcomes[at] = change.fits(places[at].value)
        ? yield* change.apply(places[at], operands, write.indexes, document)
        : undefined;
      yield 1 + document.counter.take();
    }
  }
  const isSorted = query.isLegacy && SORTING.includes(action);
  const answered =
    isSorted && rules.answeredOutcomes ? yield* rules.answeredOutcomes(places, outcomes, counter) : outcomes;
  const result = yield* write.format === undefined
    ? resultOf(change, query, answered, rules)
    : expandAll(outcomes, document, write);
  if (outcomes.some((one) => one !== undefined && one !== null)) yield* document.save(keys, write);
  return result;
}

/** For each place what `Change.apply` has returned, or undefined if the value has another type. */
type Outcomes = (string | number | null | undefined)[];

function* expandAll(popped: Outcomes, document: Document, { format }: WithFormat): Work<Result> {
  const list = new AnswerList();
  for (const json of popped)
    list.add(yield* expanded(yield* openJson(`${json ?? null}`, WHOLE, document.counter), document, format));
  return list.result();
}

function* resultOf(
  { answers, otherwise }: Change,
  query: Query,
  outcomes: Outcomes,
  rules: Rules,
): Work<Result> {
  const last = outcomes.findLast((one) => one !== undefined);
  if (query.isLegacy && last === undefined) throw noSuchPath(rules, query, otherwise);
  const list = new AnswerList();
  for (const one of outcomes) {
    if (typeof one !== 'string') list.add(typeof one === 'number' ? countResult(one) : NO_VALUE);
    else list.add(answers === 'number' ? numberResult(one) : utf8(one));
    yield 0.5;
  }
  if (answers === 'number') {
    const text = query.isLegacy ? `${last}` : `[${outcomes.map((one) => one ?? 'null').join(',')}]`;
    return byProtocol(valueResult(utf8(text)), listResult(list.items));
  }
  if (!query.isLegacy) return list.result();
  return answers === 'boolean' ? valueResult(utf8(`${last === 1}`)) : list.items[outcomes.lastIndexOf(last)];
}
