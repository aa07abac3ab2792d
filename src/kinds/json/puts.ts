/** JSON.SET, JSON.MSET and JSON.MERGE: commands that replace the selected parts, or add the member that a path names. */

import { nameOf } from '../../kv/records/key_name.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { NO_VALUE, OK } from '../../kv/requests/answers.ts';
import { pick } from '../../kv/requests/division.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import {
  type OfKey,
  type Point,
  type RequestOf,
  TRANSACTION_VALUE_BYTES_MAX,
} from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { TOO_MUCH } from '../../kv/transactions/transaction.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, type Invalid, invalid, isInvalid, wrongCount } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, valueLength } from '../../protocol/definition.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { type MaybeSingular, SINGULAR_FIELD, withStepCounter, writesDocument } from './accounting.ts';
import {
  ANSWERS_FIELD,
  checkPaths,
  keyAndTexts,
  textsOf,
  type WithAnswers,
  WRITES,
} from './command_parts.ts';
import {
  type Contents,
  checkDepth,
  Document,
  lengthOf,
  type Operand,
  operandOf,
  putDocument,
  WHOLE,
} from './document.ts';
import { FLOAT_TYPES, type FloatType } from './floats.ts';
import { CONTAINER_WEIGHT, isObject, itemOf, type Json, openJson, StepCounter } from './json_tree.ts';
import { Place } from './query.ts';
import type { Query } from './query_parser.ts';
import type { MemberOrder } from './redis_order.ts';
import type { Rules } from './rules.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'json-put': OfKey & WithAnswers & Put & MaybeSingular & { readonly path: string };
    /** One path and one value for each key. */
    'json-put-many': OfKeys &
      WithAnswers & { readonly paths: readonly string[]; readonly values: readonly string[] };
  }
}

/** Each name of a patch is looked up in all spans of its object. For a longer patch, opening the whole text is cheaper. */
const LAZY_PATCH_CHARACTERS_MAX = 16 * 1024;
const MODES = ['any', 'absent', 'present', 'merge'] as const;
type Mode = (typeof MODES)[number];

interface Put {
  readonly json: string;
  readonly mode: Mode;
  /** The option FPHA. */
  readonly floats?: FloatType;
}

/** Another way to put a value into an opened document, for old log entries. Returns whether the document has changed. */
export type Putting = (document: Document, query: Query, operand: Operand, mode: Mode) => Work<boolean>;

export const JSON_PUTS = [
  define('json-put', {
    tag: 'json-put-v2',
    commands: {
      'JSON.SET': {
        ...WRITES,
        help: [
          'key path json [NX|XX] [FPHA type]',
          'Replaces the selected parts of a JSON value, or adds a member',
        ],
        args: [3, 8],
        parse: keyAndTexts((key, words) => requestOfPut(key, words, 'any')),
      },
      'JSON.MERGE': {
        ...WRITES,
        help: [
          'key path json [FORMAT JSON|STRING]',
          'Applies a merge patch to the selected parts of a JSON value',
        ],
        args: [3, 5],
        parse: keyAndTexts((key, words) => requestOfPut(key, words, 'merge')),
      },
    },
    is: 'point-write',
    fields: {
      ...field.ofKey,
      path: field.text,
      json: field.text,
      mode: field.oneOf(...MODES),
      ...ANSWERS_FIELD,
      floats: field.optional(field.oneOf(...FLOAT_TYPES)),
      ...SINGULAR_FIELD,
    },
    ...writesDocument(putOne),
  }),
  define('json-put-many', {
    tag: 'json-put-many-v2',
    commands: {
      'JSON.MSET': {
        ...WRITES,
        keys: 'triples',
        help: ['key path json...', 'Does several JSON.SET, all or none'],
        args: [3, ANY],
        parse: parsePutMany,
      },
    },
    is: 'point-write',
    fields: {
      ...field.ofKeys,
      paths: field.list(field.text),
      values: field.list(field.text),
      ...ANSWERS_FIELD,
    },
    divide: (write, group) => ({
      parts: group(write.keys).map((at) => ({
        ...write,
        keys: pick(write.keys, at),
        paths: pick(write.paths, at),
        values: pick(write.values, at),
      })),
      join: () => OK,
    }),
    run: (keys, write) => withStepCounter(keys, write, putMany),
  }),
];

function requestOfPut(key: OfKey, [path, json, ...words]: readonly string[], plain: Mode): Point | Invalid {
  const options = words.map((word) => word.toUpperCase());
  let mode = plain;
  let floats: FloatType | undefined;
  while (options.length > 0) {
    const option = options.shift();
    if (mode === 'any' && (option === 'NX' || option === 'XX')) {
      mode = option === 'NX' ? 'absent' : 'present';
      continue;
    }
    if (option !== 'FORMAT' && (option !== 'FPHA' || mode === 'merge')) return SYNTAX_ERROR;
    const name = options.shift();
    if (name === undefined) return wrongCount(mode === 'merge' ? 'JSON.MERGE' : 'JSON.SET');
    if (option === 'FPHA') {
      floats = FLOAT_TYPES.find((type) => type === name);
      if (floats === undefined) return invalid('invalid FPHA type');
    } else if (name !== 'JSON' && name !== 'STRING') return invalid('wrong format: send the value as JSON');
  }
  return { type: 'json-put', ...key, path, json, mode, ...(floats && { floats }) };
}

function parsePutMany(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  if (args.length % 3 !== 0) return wrongCount(verb);
  const [keys, ...others] = [0, 1, 2].map((column) => args.filter((_word, at) => at % 3 === column));
  const [paths, values] = others.map((words) => textsOf(words, context));
  if (isInvalid(paths)) return paths;
  if (isInvalid(values)) return values;
  const bad = checkKeys(keys, context) ?? checkPaths([...new Set(paths)]);
  const write = {
    type: 'json-put-many',
    bucket: context.bucket,
    keys,
    paths,
    values,
    answers: 'redis',
  } as const;
  return bad ?? ask(write);
}

export function* putOne(
  keys: LiveKeys,
  write: RequestOf<'json-put'>,
  counter: StepCounter,
  rules: Rules,
  putting?: Putting,
): Work<Result> {
  const document = yield* put(keys, write, null, rules.parse(write.path), write, counter, rules, putting);
  if (document === null) return NO_VALUE;
  yield* document.save(keys, write);
  return OK;
}

export function* putMany(
  keys: LiveKeys,
  write: RequestOf<'json-put-many'>,
  counter: StepCounter,
  rules: Rules,
  putting?: Putting,
): Work<Result> {
  const { bucket, keys: names, paths, values } = write;
  const changed = new Map<string, { readonly key: Uint8Array; readonly contents: Contents }>();
  const queries = new Map<string, Query>();
  let total = 0;
  for (const [at, key] of names.entries()) {
    const earlier = changed.get(nameOf(key))?.contents ?? null;
    const query = queries.get(paths[at]) ?? rules.parse(paths[at]);
    queries.set(paths[at], query);
    const document = yield* put(
      keys,
      { bucket, key },
      earlier,
      query,
      { json: values[at], mode: 'any' },
      counter,
      rules,
      putting,
    );
    const contents = document && (yield* document.close());
    if (contents !== null) changed.set(nameOf(key), { key, contents });
    total += contents === null ? valueLength(keys, { bucket, key }) : lengthOf(contents);
    if (total > TRANSACTION_VALUE_BYTES_MAX) throw new Refused(TOO_MUCH);
    yield 4 + query.cost;
  }
  for (const { key, contents } of changed.values()) {
    putDocument(keys, { bucket, key }, contents, rules.headAfter, counter.cost / changed.size);
    yield 4 + lengthOf(contents) / 512;
  }
  return OK;
}

/** Returns the changed document, or null. @param earlier What the same command has made of the key so far. */
function* put(
  keys: LiveKeys,
  key: OfKey,
  earlier: Contents | null,
  query: Query,
  { json, mode, floats }: Put,
  counter: StepCounter,
  rules: Rules,
  putting?: Putting,
): Work<Document | null> {
  const operand = yield* operandOf(json, rules, floats);
  const exists = earlier !== null || keys.findValue(key.bucket, key.key) !== null;
  if (!exists && mode === 'present') return null;
  if (query.segments.length === 0 && (mode !== 'merge' || !exists))
    return exists && mode === 'absent' ? null : new Document(operand.text, new StepCounter(), rules);
  if (mode === 'merge' && operand.text.length > LAZY_PATCH_CHARACTERS_MAX) counter.mayEstimate = false;
  const below = mode === 'merge' ? operand.depth : 0;
  const document = yield* earlier === null
    ? Document.open(keys, key, [query], below, counter, rules)
    : Document.of(earlier, [query], below, counter, rules);
  if (document === null) throw new Refused('new objects must be created at the root');
  if (putting !== undefined) return (yield* putting(document, query, operand, mode)) ? document : null;
  // RedisJSON finds the places of all parts of a JSON.MSET before it changes any.
  const before = earlier === null ? null : yield* Document.open(keys, key, [query], 0, counter, rules);
  if (mode === 'absent') staticSteps(query);
  const places = yield* (before ?? document).select(query.segments);
  const isNew = places.length === 0;
  if (mode === (isNew ? 'present' : 'absent')) return null;
  const found = isNew ? yield* newMember(before ?? document, query) : places;
  const targets = before === null ? found : yield* samePlaces(document, found);
  // A patch for a new member is stored as it is, with its nulls.
  yield* write(document, targets, operand, isNew ? 'any' : mode);
  return targets.length > 0 ? document : null;
}

/** Finds the places of an earlier state of the document again. It drops those that have gone, and those that were free and are taken. */
function* samePlaces({ root, counter }: Document, earlier: readonly Place[]): Work<Place[]> {
  const exists = ({ parent, step }: Place): boolean => itemOf(parent, step) !== undefined;
  const places: Place[] = [];
  for (const old of earlier) {
    const place = old.path.reduce<Place | null>(
      (above, step) =>
        above === null || typeof above.value === 'string' ? null : new Place(above.value, step, above),
      root,
    );
    if (place !== null && (exists(old) ? exists(place) : !exists(place) && isObject(place.parent)))
      places.push(place);
    counter.hold(old.depth);
    if (counter.isDue) yield counter.take();
  }
  return places;
}

function* write(document: Document, places: readonly Place[], operand: Operand, mode: Mode): Work<void> {
  const { counter } = document;
  const patch = mode === 'merge' ? yield* openJson(operand.text, WHOLE, counter) : null;
  for (const place of places) {
    checkDepth(place.depth + operand.depth);
    place.value = patch === null ? operand.text : yield* merged(place.value, patch, document);
    counter.spend(1);
    if (counter.isDue) yield counter.take();
  }
}

/** @throws Refused unless the path can name one place only. */
function staticSteps({ segments }: Query): (string | number)[] {
  return segments.map(({ isDeep, selectors: [first, second] }) => {
    if (isDeep || second !== undefined || first.is !== 'step') throw new Refused('wrong static path');
    return first.step;
  });
}

/** The place of the member that the path would name, if its object exists. @throws Refused */
export function* newMember(document: Document, query: Query): Work<Place[]> {
  const name = staticSteps(query).at(-1);
  if (typeof name !== 'string') throw new Refused('array index out of range');
  const [parent] = yield* document.select(query.segments.slice(0, -1));
  return isObject(parent?.value) ? [new Place(parent.value, name, parent)] : [];
}

/** RFC 7396. The target must be open as deep as the patch is. The patch's objects are never shared, since later places change theirs. */
export function* merged(target: Json | undefined, patch: Json, document: Document): Work<Json> {
  const { counter, rules } = document;
  if (!(patch instanceof Map)) return patch;
  const object = isObject(target) ? target : new Map<string, Json>();
  counter.hold(CONTAINER_WEIGHT + patch.size);
  let order: MemberOrder | null = null;
  for (const [name, value] of patch) {
    if (value === 'null') {
      if (rules.followOrder !== null) order ??= yield* rules.followOrder(object, counter);
      order?.delete(name);
      object.delete(name);
    } else {
      object.set(name, yield* merged(object.get(name), value, document));
      order?.add(name);
    }
    if (counter.isDue) yield counter.take();
  }
  if (order !== null) yield* order.arrange();
  return object;
}
