/** JSON.SET, JSON.MSET and JSON.MERGE: commands that replace the selected parts, or add the member that a path names. */

import { nameOf } from '../../kv/records/key_name.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { NO_VALUE, OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { type OfKey, type RequestOf, TRANSACTION_VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { pick } from '../../kv/shard/division.ts';
import { TOO_MUCH } from '../../kv/transactions/transaction.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, isInvalid, wrongCount } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, valueLength } from '../../protocol/definition.ts';
import { SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { checkPaths, keyAndTexts, textsOf, WRITE, WRITES } from './command_parts.ts';
import { checkDepth, Document, type Operand, operandOf, putDocument, WHOLE } from './document.ts';
import { CONTAINER_WEIGHT, Effort, type Json, openJson } from './json_tree.ts';
import { Place } from './query.ts';
import { parseQuery, type Query } from './query_parser.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'json-put': OfKey & { readonly path: string; readonly json: string; readonly mode: Mode };
    /** One path and one value for each key. */
    'json-put-many': OfKeys & { readonly paths: readonly string[]; readonly values: readonly string[] };
  }
}

const MODES = ['any', 'absent', 'present', 'merge'] as const;
type Mode = (typeof MODES)[number];
const CONDITIONS: ReadonlyMap<string | undefined, Mode> = new Map([
  [undefined, 'any'],
  ['NX', 'absent'],
  ['XX', 'present'],
]);

export const JSON_PUTS = [
  define('json-put', {
    commands: {
      'JSON.SET': {
        ...WRITES,
        help: ['key path json [NX|XX]', 'Replaces the selected parts of a JSON value, or adds a member'],
        args: [3, 4],
        parse: keyAndTexts((key, [path, json, condition]) => {
          const mode = CONDITIONS.get(condition?.toUpperCase());
          return mode === undefined ? SYNTAX_ERROR : { type: 'json-put', ...key, path, json, mode };
        }),
      },
      'JSON.MERGE': {
        ...WRITES,
        help: ['key path json', 'Applies a merge patch to the selected parts of a JSON value'],
        args: [3, 3],
        parse: keyAndTexts((key, [path, json]) => ({ type: 'json-put', ...key, path, json, mode: 'merge' })),
      },
    },
    ...WRITE,
    fields: { ...field.ofKey, path: field.text, json: field.text, mode: field.oneOf(...MODES) },
    wholeValueBytes: valueLength,
    *run(keys, write) {
      const document = yield* put(
        keys,
        write,
        null,
        { ...write, query: parseQuery(write.path) },
        new Effort(),
      );
      if (document === null) return NO_VALUE;
      yield* document.save(keys, write);
      return OK;
    },
  }),
  define('json-put-many', {
    commands: {
      'JSON.MSET': {
        ...WRITES,
        keys: 'triples',
        help: ['key path json...', 'Does several JSON.SET, all or none'],
        args: [3, ANY],
        parse: parsePutMany,
      },
    },
    ...WRITE,
    fields: { ...field.ofKeys, paths: field.list(field.text), values: field.list(field.text) },
    divide: (write, group) => ({
      parts: group(write.keys).map((at) => ({
        ...write,
        keys: pick(write.keys, at),
        paths: pick(write.paths, at),
        values: pick(write.values, at),
      })),
      join: () => OK,
    }),
    run: putMany,
  }),
];

function parsePutMany(args: readonly Uint8Array[], context: CommandContext, verb: string): ClientCommand {
  if (args.length % 3 !== 0) return wrongCount(verb);
  const [keys, ...others] = [0, 1, 2].map((column) => args.filter((_word, at) => at % 3 === column));
  const [paths, values] = others.map((words) => textsOf(words, context));
  if (isInvalid(paths)) return paths;
  if (isInvalid(values)) return values;
  const bad = checkKeys(keys, context) ?? checkPaths([...new Set(paths)]);
  return bad ?? ask({ type: 'json-put-many', bucket: context.bucket, keys, paths, values });
}

function* putMany(
  keys: LiveKeys,
  { bucket, keys: names, paths, values }: RequestOf<'json-put-many'>,
): Work<Result> {
  const changed = new Map<string, { readonly key: Uint8Array; readonly bytes: Uint8Array }>();
  const [queries, effort] = [new Map<string, Query>(), new Effort()];
  let total = 0;
  for (const [at, key] of names.entries()) {
    const earlier = changed.get(nameOf(key))?.bytes ?? null;
    const query = queries.get(paths[at]) ?? parseQuery(paths[at]);
    queries.set(paths[at], query);
    const document = yield* put(
      keys,
      { bucket, key },
      earlier,
      { query, json: values[at], mode: 'any' },
      effort,
    );
    const bytes = document && (yield* document.encode());
    if (bytes !== null) changed.set(nameOf(key), { key, bytes });
    total += bytes?.length ?? valueLength(keys, { bucket, key });
    if (total > TRANSACTION_VALUE_BYTES_MAX) throw new Refused(TOO_MUCH);
    yield 4 + query.cost;
  }
  for (const { key, bytes } of changed.values()) {
    putDocument(keys, { bucket, key }, bytes);
    yield 4 + bytes.length / 1024;
  }
  return OK;
}

/** Returns the changed document, or null. @param earlier What the same command has made of the key so far. */
function* put(
  keys: LiveKeys,
  key: OfKey,
  earlier: Uint8Array | null,
  { query, json, mode }: { readonly query: Query; readonly json: string; readonly mode: Mode },
  effort: Effort,
): Work<Document | null> {
  const operand = yield* operandOf(json);
  const exists = earlier !== null || keys.findValue(key.bucket, key.key) !== null;
  if (!exists && mode === 'present') return null;
  if (query.segments.length === 0 && (mode !== 'merge' || !exists))
    return exists && mode === 'absent' ? null : new Document(operand.text);
  const below = mode === 'merge' ? operand.depth : 0;
  const document = yield* earlier === null
    ? Document.open(keys, key, [query], below, effort)
    : Document.of(earlier, [query], below, effort);
  if (document === null) throw new Refused('new objects must be created at the root');
  const places = yield* document.select(query.segments);
  if (places.length > 0 ? mode === 'absent' : mode === 'present') return null;
  const targets = places.length > 0 ? places : yield* newMember(document, query);
  yield* write(document, targets, operand, mode);
  return targets.length > 0 ? document : null;
}

function* write({ effort }: Document, places: readonly Place[], operand: Operand, mode: Mode): Work<void> {
  const patch = mode === 'merge' ? yield* openJson(operand.text, WHOLE, effort) : null;
  for (const place of places) {
    checkDepth(place.depth + operand.depth);
    if (patch === 'null' && place.parent instanceof Map) place.parent.delete(String(place.step));
    else place.value = patch === null ? operand.text : yield* merged(place.value, patch, effort);
    effort.spend(1);
    if (effort.isDue) yield effort.take();
  }
}

/** The place of the member that the path would name, if its object exists. @throws Refused unless the path can name one member only. */
function* newMember(document: Document, { segments }: Query): Work<Place[]> {
  const steps = segments.map(({ isDeep, selectors: [first, second] }) =>
    !isDeep && second === undefined && first.is === 'step' ? first.step : null,
  );
  const name = steps.at(-1);
  if (steps.includes(null)) throw new Refused('wrong static path');
  if (typeof name !== 'string') throw new Refused('array index out of range');
  const [parent] = yield* document.select(segments.slice(0, -1));
  return parent?.value instanceof Map ? [new Place(parent.value, name, parent)] : [];
}

/** RFC 7396. The target must be open as deep as the patch is. The patch's objects are never shared, since later places change theirs. */
function* merged(target: Json | undefined, patch: Json, effort: Effort): Work<Json> {
  if (!(patch instanceof Map)) return patch;
  const object = target instanceof Map ? target : new Map<string, Json>();
  effort.hold(CONTAINER_WEIGHT + patch.size);
  for (const [name, value] of patch) {
    if (value === 'null') object.delete(name);
    else object.set(name, yield* merged(object.get(name), value, effort));
    if (effort.isDue) yield effort.take();
  }
  return object;
}
