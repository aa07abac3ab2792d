/**
 * JGET, JSET, JDEL and JINCR. A path names one part (`part.ts`), and an edit keeps all other bytes, the expiry, and whether the
 * value is marked as a document.
 */

import { fromUtf8, strictUtf8, utf8 } from '../../codec/bytes.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { NO_VALUE, OK, ONE, valueWouldBeTooLong, ZERO } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import { type OfKey, type Point, type RequestOf, VALUE_BYTES_MAX } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, checkValue, type Invalid, invalid } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext, type Description } from '../../protocol/command.ts';
import { define, readsKey, valueLength, writesKey } from '../../protocol/definition.ts';
import { valueResult } from '../collection/answer_list.ts';
import { withStepCounter } from './accounting.ts';
import { type Contents, keptHead, lengthOf, maySplit, parsedRootOf, putDocument, WHOLE } from './document.ts';
import { parsePath } from './json_path.ts';
import { compact, DEPTH_MAX, type Step, scanJson } from './json_scan.ts';
import type { StepCounter } from './json_tree.ts';
import { findPart, type Value } from './part.ts';
import { PARSED_BYTES_MAX } from './split_json.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'json-get': KeyAndPath & { readonly keepsQuotes?: boolean };
  }
  interface PointWrites {
    'json-set': KeyAndPath & { readonly json: string };
    'json-delete': KeyAndPath;
    /** `by` is a JSON number. */
    'json-add': KeyAndPath & { readonly by: string };
  }
}

interface KeyAndPath extends OfKey {
  readonly path: string;
}

const DIGITS_MAX = 400;
const NOT_FOUND = new Refused('field not found');
const READS = readsKey('json', 'string');
const WRITES = writesKey('json', 'string');
const ofPath = { ...field.ofKey, path: field.text };

export const PART_COMMANDS = [
  define('json-get', {
    commands: {
      JGET: {
        ...READS,
        help: ['key path', 'A part of a JSON value'],
        args: [2, 2],
        parse: pathCommandParser((place) => ({ type: 'json-get', ...place })),
      },
    },
    is: 'point-read',
    fields: { ...ofPath, keepsQuotes: field.optional(field.flag) },
    answersValues: true,
    parsesValue: true,
    wholeValueBytes: valueLength,
    run: (keys, read) => withStepCounter(keys, read, get),
  }),
  define('json-set', {
    commands: {
      JSET: {
        ...WRITES,
        help: ['key path json', 'Replaces or adds a part of a JSON value'],
        args: [3, 3],
        parse: parseSet,
        text: { valueAfter: 2, inRedis: 'missing' },
      },
    },
    is: 'point-write',
    fields: { ...ofPath, json: field.text },
    wholeValueBytes: valueLength,
    run: (keys, write) => withStepCounter(keys, write, set),
  }),
  define('json-delete', {
    commands: {
      JDEL: {
        ...WRITES,
        help: ['key path', 'Deletes a part of a JSON value'],
        args: [2, 2],
        parse: pathCommandParser((place) => ({ type: 'json-delete', ...place })),
      },
    },
    is: 'point-write',
    fields: ofPath,
    wholeValueBytes: valueLength,
    run: (keys, write) => withStepCounter(keys, write, remove),
  }),
  define('json-add', {
    commands: {
      JINCR: {
        ...WRITES,
        help: ['key path n', 'Adds to a number in a JSON value'],
        args: [3, 3],
        parse: pathCommandParser((place, by) => ({ type: 'json-add', ...place, by: fromUtf8(by) })),
      },
    },
    is: 'point-write',
    fields: { ...ofPath, by: field.text },
    wholeValueBytes: valueLength,
    run: (keys, write) => withStepCounter(keys, write, add),
  }),
];

/** The parser of `key path [operand]`. */
function pathCommandParser(request: (place: KeyAndPath, operand: Uint8Array) => Point): Description['parse'] {
  return ([key, bytes, operand], context) => {
    const path = strictUtf8(bytes);
    if (path === null) return badPath();
    return checkKeys([key], context) ?? ask(request({ bucket: context.bucket, key, path }, operand));
  };
}

function parseSet(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const [key, bytes, value] = args;
  const { bucket } = context;
  const path = strictUtf8(bytes);
  if (path === null) return badPath();
  const json = strictUtf8(value);
  if (json === null) return invalid('invalid JSON value: not UTF-8');
  return (
    checkKeys([key], context) ??
    checkValue(value, context) ??
    ask({ type: 'json-set', bucket, key, path, json })
  );
}

function badPath(): Invalid {
  return invalid('invalid path: not UTF-8');
}

function* get(keys: LiveKeys, read: RequestOf<'json-get'>, counter: StepCounter): Work<Result> {
  const value = load(keys, read, counter);
  if (value === null) return NO_VALUE;
  const part = yield* findPart(keys, read, value, yield* stepsOf(read), WHOLE, counter);
  if (!part.exists) throw NOT_FOUND;
  const json = yield* part.read();
  return valueResult(utf8(json[0] === '"' && read.keepsQuotes !== true ? JSON.parse(json) : json));
}

function* set(keys: LiveKeys, write: RequestOf<'json-set'>, counter: StepCounter): Work<Result> {
  const value = load(keys, write, counter);
  const scan = yield* scanJson(write.json, []);
  if (scan === null || scan.depth > DEPTH_MAX) throw new Refused('invalid JSON value');
  const json = yield* compact(write.json);
  const steps = yield* stepsOf(write);
  const last = steps.at(-1);
  if (last === undefined) return save(keys, write, utf8(json), counter, OK);
  if (value === null) throw new Refused("there is no such key: set all of it first, with the path '$'");
  // Such a result cannot stay parsed.
  if (steps.length + scan.depth > DEPTH_MAX || json.length + write.path.length > PARSED_BYTES_MAX)
    counter.mayEstimate = false;
  const part = yield* findPart(keys, write, value, steps, DEPTH_MAX, counter);
  const { parent } = part;
  if (parent === null || parent.isObject !== (typeof last === 'string')) throw NOT_FOUND;
  if (typeof last === 'number' && last > parent.size)
    throw new Refused(`index ${last} is behind the end of an array of ${parent.size}`);
  return save(keys, write, yield* part.write(json), counter, OK);
}

function* remove(keys: LiveKeys, write: RequestOf<'json-delete'>, counter: StepCounter): Work<Result> {
  const value = load(keys, write, counter);
  if (value === null) return ZERO;
  const steps = yield* stepsOf(write);
  if (steps.length === 0) throw new Refused('a whole value is deleted with DEL');
  const part = yield* findPart(keys, write, value, steps, DEPTH_MAX, counter);
  return part.exists ? save(keys, write, yield* part.remove(), counter, ONE) : ZERO;
}

function* add(keys: LiveKeys, write: RequestOf<'json-add'>, counter: StepCounter): Work<Result> {
  const value = load(keys, write, counter);
  if (value === null) return NO_VALUE;
  const steps = yield* stepsOf(write);
  if (!isNumber(write.by)) throw new Refused('increment is not a number');
  const part = yield* findPart(keys, write, value, steps, DEPTH_MAX, counter);
  if (!part.exists) throw NOT_FOUND;
  const before = yield* part.read();
  if (!isNumber(before)) throw new Refused('value is not a number');
  const sum = sumOf(before, write.by);
  return save(keys, write, yield* part.write(sum), counter, valueResult(utf8(sum)));
}

/** Exact if both are written as integers. @throws Refused */
function sumOf(one: string, other: string): string {
  if (/^-?\d+$/.test(one) && /^-?\d+$/.test(other)) return `${BigInt(one) + BigInt(other)}`;
  const sum = Number(one) + Number(other);
  if (!Number.isFinite(sum)) throw new Refused('increment would overflow');
  return `${sum}`;
}

function isNumber(text: string): boolean {
  return text.length <= DIGITS_MAX && /^-?(0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/.test(text);
}

/** @throws Refused */
function* stepsOf({ path }: KeyAndPath): Work<Step[]> {
  const steps = yield* parsePath(path);
  if (steps === null) throw new Refused(`invalid path '${path.slice(0, 64)}'`);
  return steps;
}

/** Null if the key is missing. @throws WrongType; Refused if the value is not UTF-8, because decoding would change its bytes. */
function load(keys: LiveKeys, { bucket, key }: OfKey, counter: StepCounter): Value | null {
  const found = keys.findValue(bucket, key);
  if (found === null) return null;
  const root = parsedRootOf(found, counter);
  if (root !== null) return root;
  const text = strictUtf8(found.value);
  if (text === null) throw new Refused('invalid JSON: not UTF-8');
  return { text, bytes: maySplit(keys, found) ? found.copy() : null };
}

function save(keys: LiveKeys, key: OfKey, contents: Contents, counter: StepCounter, answer: Result): Result {
  if (lengthOf(contents) > VALUE_BYTES_MAX) return valueWouldBeTooLong(lengthOf(contents));
  putDocument(keys, key, contents, keptHead, counter.cost);
  return answer;
}
