/** The `JSON.*` commands, on parsed values. A **legacy** path does not begin with `$`, and its command answers for one value. */

import { type Command, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { describe, EXPANDED_OBJECTS, type Expected, Matcher, matches, Refusal } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import {
  depthOf,
  drawPath,
  type Place,
  segmentsOf,
  select,
  staticStepOf,
  valueAt,
} from './json_selection.ts';
import {
  areEqual,
  type Container,
  drawJson,
  isNumeric,
  type Json,
  type Layout,
  NAMES,
  parseJson,
  printJson,
  Real,
  ROUNDINGS,
  rounded,
  stepsIn,
  typeOfJson,
} from './json_values.ts';
import { TRANSFERS } from './keys.ts';

const CHARACTERS_MAX = 2000;
const NO_KEY = new Refusal("key that doesn't exist");
const NO_PATH = new Refusal('does not exist');
/** Its text depends on the command. */
const NO_VALUE = new Refusal('');
const SPACED: Layout = { indent: '\t', newline: '\r\n', space: ' ' };
const FLOATS = ['1', '-2', '0.1', '3.14159265358979', '257', '2049.5', '-0.00123456789'];
const FORMAT = 'FORMAT (EXPAND|EXPAND1)';

export const JSON_PATHS: Family = {
  name: 'json-path',
  type: 'string',
  isIsolated: true,
  slots: {
    document: (draws) => printJson(Object.fromEntries(NAMES.map((name) => [name, drawJson(draws, 2)]))),
    json: (draws) =>
      printJson(
        drawJson(draws, `${draws.stored?.content}`.length > CHARACTERS_MAX ? 0 : 2),
        draws.random.chance(100) ? SPACED : undefined,
      ),
    floats: ({ random }) => `[[${random.pick(FLOATS)},${random.pick(FLOATS)}],${random.pick(FLOATS)}]`,
    text: (draws) => `"${draws.word('value')}"`,
    root: ({ random }) => random.pick(['$', '.']),
    query: (draws) => drawPath(draws, 300),
    path: (draws) =>
      draws.random.chance(750)
        ? draws.word('query')
        : drawPath(draws, 0).replace(draws.random.pick([/^\$/, /^\$\.?/]), '') || '.',
    integer: ({ random }) => `${random.between(-3, 3)}`,
    number: (draws) => draws.random.pick([draws.word('integer'), draws.word('integer'), '0.5', '-2.0']),
    bit: ({ random }) => random.pick(['0', '1']),
    sign: ({ random }) => random.pick(['1', '-1', '1.0', '0']),
    blank: ({ random }) => random.pick(['', ' ', '\n', '--']),
  },
  commands: [
    write('JSON.SET key path json [NX|XX] [FORMAT JSON]', set),
    write('JSON.SET key path:root json:document', set),
    write('JSON.SET key path json:floats FPHA (FP16|BF16|FP32|FP64)', set),
    write('JSON.MSET (key path:root json:document)...', (args, db) => {
      for (const [at, key] of args.all('key').entries())
        new Document(db, key, operandOf(args.all('json')[at])).save();
      return 'OK';
    }),
    write('JSON.MERGE key path json', set),
    read(`JSON.GET key ${FORMAT} path...`, (args, db) => {
      const document = open(db, args.one('key'));
      return (
        document &&
        args.all('path').map((path) => document.values(path).map((value) => expanded(value, args)))
      );
    }),
    read(
      'JSON.GET key [INDENT indent:blank] [NEWLINE newline:blank] [SPACE space:blank] [NOESCAPE] (path|[path...])',
      get,
    ),
    read('JSON.MGET key... path', (args, db) =>
      args.all('key').map((key) => {
        const values = open(db, key)?.values(args.one('path'));
        const value = isLegacy(args) ? values?.[0] : values;
        return value === undefined ? null : printJson(value);
      }),
    ),
    write('(JSON.DEL|JSON.FORGET) key (path|path|path|[path])', remove),
    write('JSON.CLEAR key path', (args, db) => {
      const isFull = (value: Json): boolean =>
        isNumeric(value) ? Number(value) !== 0 : stepsIn(value).length > 0;
      return change(args, db, isFull, (value) => [
        isNumeric(value) ? 0 : Array.isArray(value) ? [] : {},
        1,
      ]).filter(Boolean).length;
    }),
    arithmetic('JSON.NUMINCRBY key path number', (value, by) => value + by),
    arithmetic('JSON.NUMMULTBY key path number:sign', (value, by) => value * by),
    // A power of -0.0 has no sign. That is what released log entries yield.
    arithmetic('JSON.NUMPOWBY key path number:bit', (value, by) => (value === 0 ? 0 : value) ** by),
    changes('JSON.TOGGLE key path', 'boolean', (value: boolean, args) => [
      !value,
      isLegacy(args) ? `${!value}` : Number(!value),
    ]),
    changes('JSON.STRAPPEND key (path|[path]) text', 'string', (value: string, args) =>
      withLength(value + JSON.parse(args.one('text'))),
    ),
    changes('JSON.ARRAPPEND key path json...', 'array', (array: Json[], args) =>
      withLength([...array, ...operandsOf(args)]),
    ),
    changes('JSON.ARRINSERT key path integer json...', 'array', (array: Json[], args) => {
      if (Math.abs(args.number('integer')) > array.length) throw new Refusal('out of bounds');
      return withLength(array.toSpliced(args.number('integer'), 0, ...operandsOf(args)));
    }),
    changes('JSON.ARRTRIM key path start:integer stop:integer', 'array', (array: Json[], args) => {
      const [start, stop] = ['start', 'stop'].map((name) => clamped(args.number(name), array));
      return withLength(args.number('start') >= array.length ? [] : array.slice(start, stop + 1));
    }),
    changes(`JSON.ARRPOP key (path|path|${FORMAT} path:query) [integer]`, 'array', (array: Json[], args) => {
      if (array.length === 0) return [undefined, null];
      const at = clamped(args.number('integer', -1), array);
      return [array.toSpliced(at, 1), args.has('FORMAT') ? expanded(array[at], args) : printJson(array[at])];
    }),
    inspects('JSON.STRLEN key (path|[path])', 'string', (value: string) => value.length),
    inspects('JSON.ARRLEN key (path|[path])', 'array', (array: Json[]) => array.length),
    inspects('JSON.OBJLEN key (path|[path])', 'object', (object) => stepsIn(object).length),
    inspects('JSON.OBJKEYS key (path|[path])', 'object', stepsIn),
    inspects(
      'JSON.ARRINDEX key path (json:integer|json) [start:integer [stop:integer]]',
      'array',
      (array: Json[], args) => {
        const [start, wanted] = [clamped(args.number('start', 0), array), parseJson(args.one('json'))];
        return array
          .slice(0, args.number('stop', 0) || undefined)
          .findIndex((item, at) => at >= start && areEqual(item, wanted, 'by type'));
      },
    ),
    read('JSON.TYPE key (path|[path])', (args, db) => {
      const types = open(db, args.one('key'))?.values(pathOf(args)).map(typeOfJson);
      const answer = (isLegacy(args) ? types?.[0] : types) ?? null;
      return inEitherProtocol(answer, [answer]);
    }),
    read('JSON.RESP key path', (args, db) => {
      const document = open(db, args.one('key'));
      return document && answerOf(args, document.values(pathOf(args)).map(respOf));
    }),
    read('JSON.DEBUG MEMORY key path', (args, db) => {
      const values = open(db, args.one('key'))?.values(pathOf(args));
      return answerOf(args, values?.map((value) => printJson(value).length) ?? (isLegacy(args) ? [0] : []));
    }),
    read('JSON.DEBUG TYPE key', (args, db) => (db.find(args.one('key')) ? 'ReJSON-RL' : 'none')),
    ...TRANSFERS,
  ],
};

class Document {
  readonly root: Place;
  readonly save: () => void;

  constructor(db: Database, key: string, value: Json) {
    this.root = { parent: { value }, step: 'value', above: null };
    this.save = () =>
      db.put(key, { type: 'string', isDocument: true, content: printJson(valueAt(this.root)) });
  }

  values(path: string): Json[] {
    return select(this.root, path).map(valueAt);
  }
}

function open(db: Database, key: string): Document | null {
  const text = db.get(key, 'string');
  try {
    return text === undefined ? null : new Document(db, key, parseJson(text));
  } catch (error) {
    throw error instanceof SyntaxError ? new Refusal('WRONGTYPE') : error;
  }
}

function pathOf(args: Arguments): string {
  return args.optional('path') ?? '.';
}

function isLegacy(args: Arguments): boolean {
  return args.all('path').every((path) => !path.startsWith('$'));
}

/** @param answers Undefined for a value of another type. */
function answerOf<Answer>(
  args: Arguments,
  answers: readonly (Answer | undefined)[],
): Answer | (Answer | null)[] {
  if (!isLegacy(args)) return answers.map((answer) => answer ?? null);
  if (answers[0] === undefined) throw answers.length === 0 ? NO_PATH : NO_VALUE;
  return answers[0];
}

function get(args: Arguments, db: Database): Expected {
  const document = open(db, args.one('key'));
  if (document === null) return null;
  const [indent, newline, space] = ['indent', 'newline', 'space'].map((name) => args.optional(name) ?? '');
  const selected = (path: string): Json => answerOf(args, document.values(path));
  const paths = args.all('path');
  const value =
    paths.length > 1
      ? Object.fromEntries(paths.map((path) => [path, selected(path)]))
      : selected(pathOf(args));
  return printJson(value, { indent, newline, space });
}

function set(args: Arguments, db: Database): Expected {
  const [key, path] = [args.one('key'), args.one('path')];
  const floats = Object.keys(ROUNDINGS).find((type) => args.has(type));
  const operand = (): Json => rounded(operandOf(args.one('json')), floats);
  const segments = segmentsOf(path);
  // A whole value replaces any string, also one that is not JSON.
  const isReplaced = segments.length === 0 && !args.has('JSON.MERGE') && db.get(key, 'string') !== undefined;
  const found = isReplaced ? null : open(db, key);
  if (found === null) {
    if (args.has(isReplaced ? 'NX' : 'XX')) return null;
    if (segments.length > 0) throw new Refusal('must be created at the root');
    new Document(db, key, operand()).save();
    return 'OK';
  }
  const places = select(found.root, path);
  if (args.has('NX')) requireStatic(segments);
  if (args.has(places.length > 0 ? 'NX' : 'XX')) return null;
  const merges = args.has('JSON.MERGE') && places.length > 0;
  if (places.length === 0) places.push(...newMember(found, segments));
  if (places.length === 0) return null;
  for (const { parent, step } of places) parent[step] = merges ? merged(parent[step], operand()) : operand();
  found.save();
  return 'OK';
}

function requireStatic(segments: readonly string[]): void {
  if (segments.map(staticStepOf).includes(null)) throw new Refusal('wrong static path');
}

function newMember({ root }: Document, segments: readonly string[]): Place[] {
  const step = staticStepOf(segments[segments.length - 1]);
  requireStatic(segments);
  if (typeof step !== 'string') throw new Refusal('out of range');
  return select(root, segments.slice(0, -1).join(''))
    .filter((above) => typeOfJson(valueAt(above)) === 'object')
    .map((above) => ({ parent: valueAt(above) as Container, step, above }));
}

/** RFC 7396. */
function merged(target: Json | undefined, patch: Json): Json {
  if (typeOfJson(patch) !== 'object') return patch;
  const object = typeOfJson(target ?? null) === 'object' ? (target as Container) : {};
  for (const [name, value] of Object.entries(patch as Container))
    if (value === null) deleteMember(object, name);
    else object[name] = merged(object[name], value);
  return object;
}

/** In RedisJSON, the last member takes the place of the deleted one. */
function deleteMember(object: Container, name: string): void {
  const members = Object.entries(object);
  const at = members.findIndex(([own]) => own === name);
  delete object[name];
  for (const [moved, value] of at >= 0 ? members.slice(at + 1, -1) : []) {
    delete object[moved];
    object[moved] = value;
  }
}

function remove(args: Arguments, db: Database): number {
  const document = open(db, args.one('key'));
  if (document === null || segmentsOf(pathOf(args)).length === 0) return Number(db.delete(args.one('key')));
  const all = select(document.root, pathOf(args));
  const twinOf = ({ parent, step }: Place): Place | undefined =>
    all.find((one) => one.parent === parent && one.step === step);
  const isInside = ({ above }: Place): boolean =>
    above !== null && (twinOf(above) !== undefined || isInside(above));
  const places = all.filter((place) => twinOf(place) === place && !isInside(place));
  // Indexes go from the last, and names from the first.
  const rankOf = ({ step }: Place): number => (typeof step === 'number' ? -step : step.charCodeAt(0));
  for (const { parent, step } of places.sort((one, other) => rankOf(one) - rankOf(other)))
    if (Array.isArray(parent)) parent.splice(Number(step), 1);
    else deleteMember(parent, `${step}`);
  if (places.length === 0) return 0;
  if (document.values('$.*').length === 0) db.delete(args.one('key'));
  else document.save();
  return places.length;
}

/** The value is undefined if it stays. */
type Changed<Answer = Expected> = readonly [value: Json | undefined, answer: Answer];

/** Changes the deepest places first. Answers undefined for each selected value that does not fit. */
function change<Some extends Json, Answer>(
  args: Arguments,
  db: Database,
  fits: (value: Json) => boolean,
  apply: (value: Some) => Changed<Answer>,
): (Answer | undefined)[] {
  const document = open(db, args.one('key'));
  if (document === null) throw NO_KEY;
  const places = select(document.root, pathOf(args));
  const changed = new Map<Place, Changed<Answer>>();
  for (const place of places.toSorted((one, other) => depthOf(other) - depthOf(one))) {
    if (!fits(valueAt(place))) continue;
    const outcome = apply(valueAt(place) as Some);
    changed.set(place, outcome);
    if (outcome[0] !== undefined) place.parent[place.step] = outcome[0];
  }
  if ([...changed.values()].some(([value]) => value !== undefined)) document.save();
  return places.map((place) => changed.get(place)?.[1]);
}

function changes<Some extends Json>(
  syntax: string,
  type: string,
  apply: (value: Some, args: Arguments) => Changed,
): Command {
  return write(syntax, (args, db) =>
    answerOf(
      args,
      change(
        args,
        db,
        (value) => typeOfJson(value) === type,
        (value: Some) => apply(value, args),
      ),
    ),
  );
}

function arithmetic(syntax: string, compute: (value: number, by: number) => number): Command {
  return write(syntax, (args, db) => {
    const by = parseJson(args.one('number'));
    const numbers = change(args, db, isNumeric, (value): Changed<Json> => {
      const result = compute(Number(value), Number(by));
      // Adding 0 turns -0 into 0.
      const after = value instanceof Real || by instanceof Real ? Real.of(result) : result + 0;
      return [after, after];
    });
    return inEitherProtocol(
      printJson(answerOf(args, numbers)),
      numbers.map((number) => respOf(number ?? null)),
    );
  });
}

function inspects<Some extends Json>(
  syntax: string,
  type: string,
  about: (value: Some, args: Arguments) => Expected,
): Command {
  return read(syntax, (args, db) => {
    const values = open(db, args.one('key'))?.values(pathOf(args));
    if (
      isLegacy(args) &&
      (values === undefined ? !args.has('json') : values.length === 0 && type === 'object')
    )
      return null;
    if (values === undefined) throw new Refusal('t exist');
    return answerOf(
      args,
      values.map((value) => (typeOfJson(value) === type ? about(value as Some, args) : undefined)),
    );
  });
}

function inEitherProtocol(resp2: Expected, resp3: Expected): Matcher {
  return new Matcher(
    () => `${describe(resp2)} or ${describe(resp3)}`,
    (reply) => matches(resp2, reply) || matches(resp3, reply),
  );
}

function respOf(value: Json): Expected {
  if (typeof value === 'boolean') return `${value}`;
  if (value instanceof Real)
    return new Matcher(
      () => value.text,
      (reply) => typeof reply === 'string' && Number(reply) === Number(value),
    );
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return ['[', ...value.map(respOf)];
  return ['{', ...Object.entries(value).flatMap(([name, item]) => [name, respOf(item)])];
}

/** With the option FORMAT. EXPAND1 leaves strings, arrays and objects as text. */
export function expanded(value: Json, args: Pick<Arguments, 'has'>): Expected {
  if (typeof value === 'boolean') return Number(value);
  if (value === null || isNumeric(value)) return respOf(value);
  if (args.has('EXPAND1')) return printJson(value);
  if (typeof value === 'string') return value;
  if (Array.isArray(value)) return value.map((item) => expanded(item, args));
  const items = Object.entries(value).flatMap(([name, item]) => [name, expanded(item, args)]);
  EXPANDED_OBJECTS.add(items);
  return items;
}

function operandOf(text: string): Json {
  return parseJson(text, 'redis');
}

function operandsOf(args: Arguments): Json[] {
  return args.all('json').map(operandOf);
}

function withLength(value: string | Json[]): Changed {
  return [value, value.length];
}

function clamped(index: number, { length }: readonly Json[]): number {
  return Math.max(0, Math.min(index < 0 ? index + length : index, length - 1));
}
