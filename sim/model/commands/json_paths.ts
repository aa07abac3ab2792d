/**
 * The `JSON.*` commands, on parsed values. Its documents have one spelling each: integers, plain strings and no white space. Its paths
 * have names, indexes, wildcards and three filters. test/kinds/json has the rest of JSONPath.
 */
import { type Command, type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { describe, type Expected, Matcher, matches, Refusal } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { TRANSFERS } from './keys.ts';

type Json = null | boolean | number | string | Json[] | { [name: string]: Json };
type Container = Record<string | number, Json>;

interface Place {
  readonly parent: Container;
  readonly step: string | number;
  readonly value: Json;
}

const NAMES = ['a', 'b', 'c'];
const isPositive = (value: Json): boolean => typeof value === 'number' && value > 0;
const FILTERS: Readonly<Record<string, (value: Json) => boolean>> = {
  '[?(@>0)]': isPositive,
  '[?(@.*>0)]': (value) => itemsIn(value).some(isPositive),
  '[?(@.*!=1)]': (value) => !itemsIn(value).includes(1),
};
const STEP = /\.\w|\.\*|\[[^\]]+\]/g;
const CHARACTERS_MAX = 2000;
const NO_KEY = new Refusal("key that doesn't exist");
const NO_PATH = new Refusal('does not exist');

export const JSON_PATHS: Family = {
  name: 'json-path',
  type: 'string',
  isIsolated: true,
  slots: {
    document: (draws) => JSON.stringify(Object.fromEntries(NAMES.map((name) => [name, drawValue(draws, 2)]))),
    json: (draws) =>
      JSON.stringify(drawValue(draws, `${draws.stored?.content}`.length > CHARACTERS_MAX ? 0 : 2)),
    text: (draws) => `"${draws.word('value')}"`,
    root: ({ random }) => random.pick(['$', '.']),
    path: drawPath,
    legacyPath: (draws) => drawPath(draws, 0).slice(1) || '.',
    integer: ({ random }) => `${random.between(-3, 3)}`,
    bit: ({ random }) => random.pick(['0', '1']),
    sign: ({ random }) => random.pick(['1', '-1']),
  },
  commands: [
    write('JSON.SET key path json [NX|XX]', set),
    write('JSON.SET key path:root json:document', set),
    write('JSON.MSET (key path:root json:document)...', (args, db) => {
      for (const [at, key] of args.all('key').entries())
        db.put(key, { type: 'string', isDocument: true, content: args.all('json')[at] });
      return 'OK';
    }),
    write('JSON.MERGE key path json', set),
    read('JSON.GET key (path|path:legacyPath)', (args, db) => {
      const text = selectedText(db, args.one('key'), args.one('path'));
      if (text === undefined) throw NO_PATH;
      return text;
    }),
    read('JSON.MGET key... path', (args, db) =>
      args.all('key').map((key) => selectedText(db, key, args.one('path')) ?? null),
    ),
    write('(JSON.DEL|JSON.FORGET) key path', remove),
    write('JSON.CLEAR key path', (args, db) => {
      const isFull = (value: Json): boolean =>
        typeof value === 'number' ? value !== 0 : stepsIn(value).length > 0;
      return change(args, db, isFull, (value) => [
        typeof value === 'number' ? 0 : Array.isArray(value) ? [] : {},
        1,
      ]).filter(Boolean).length;
    }),
    arithmetic('JSON.NUMINCRBY key path integer', (value, args) => value + args.number('integer')),
    arithmetic('JSON.NUMMULTBY key path integer:sign', (value, args) => value * args.number('integer') + 0),
    arithmetic('JSON.NUMPOWBY key path integer:bit', (value, args) => value ** args.number('integer')),
    changes('JSON.TOGGLE key path', 'boolean', (value: boolean) => [!value, Number(!value)]),
    changes('JSON.STRAPPEND key path text', 'string', (value: string, args) =>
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
    write('JSON.ARRPOP key path [integer]', (args, db) =>
      change(
        args,
        db,
        (value) => Array.isArray(value) && value.length > 0,
        (array: Json[]) => {
          const at = clamped(args.number('integer', -1), array);
          return [array.toSpliced(at, 1), JSON.stringify(array[at])];
        },
      ),
    ),
    inspects('JSON.STRLEN key path', 'string', (value: string) => value.length),
    inspects('JSON.ARRLEN key path', 'array', (array: Json[]) => array.length),
    inspects('JSON.OBJLEN key path', 'object', (object) => stepsIn(object).length),
    inspects('JSON.OBJKEYS key path', 'object', stepsIn),
    inspects('JSON.ARRINDEX key path integer', 'array', (array: Json[], args) =>
      array.indexOf(args.number('integer')),
    ),
    read('JSON.TYPE key path', (args, db) => {
      const types =
        open(db, args.one('key'))
          ?.select(args.one('path'))
          .map(({ value }) => typeOf(value)) ?? null;
      return inEitherProtocol(types, [types]);
    }),
    read(
      'JSON.RESP key path',
      (args, db) =>
        open(db, args.one('key'))
          ?.select(args.one('path'))
          .map(({ value }) => respOf(value)) ?? null,
    ),
    read(
      'JSON.DEBUG MEMORY key path',
      (args, db) =>
        open(db, args.one('key'))
          ?.select(args.one('path'))
          .map(({ value }) => JSON.stringify(value).length) ?? [],
    ),
    read('JSON.DEBUG TYPE key', (args, db) => (db.find(args.one('key')) ? 'ReJSON-RL' : 'none')),
    ...TRANSFERS,
  ],
};

class Document {
  readonly #holder: Container;
  readonly save: () => void;

  constructor(db: Database, key: string, text: string) {
    this.#holder = { root: JSON.parse(text) };
    this.save = () =>
      db.put(key, { type: 'string', isDocument: true, content: JSON.stringify(this.#holder.root) });
  }

  select(path: string): Place[] {
    return stepsOf(path).reduce<Place[]>(
      (places, step) => places.flatMap((place) => placesAfter(place, step)),
      [placeOf(this.#holder, 'root')],
    );
  }
}

function open(db: Database, key: string): Document | undefined {
  const text = db.get(key, 'string');
  return text === undefined ? undefined : new Document(db, key, text);
}

function placeOf(parent: Container, step: string | number): Place {
  return { parent, step, value: parent[step] };
}

function itemsIn(value: Json): Json[] {
  return stepsIn(value).map((step) => (value as Container)[step]);
}

function placesAfter({ value }: Place, step: string): Place[] {
  return stepsIn(value, step).map((one) => placeOf(value as Container, one));
}

function stepsOf(path: string): string[] {
  return path.match(STEP) ?? [];
}

/** The names or indexes in the value that a step of a path selects. */
function stepsIn(value: Json, step: unknown = '.*'): (string | number)[] {
  const all = Array.isArray(value)
    ? [...value.keys()]
    : typeOf(value) === 'object'
      ? Object.keys(value as object)
      : [];
  if (step === '.*' || typeof step !== 'string') return all;
  if (step in FILTERS) return all.filter((one) => FILTERS[step]((value as Container)[one]));
  if (step.startsWith('.')) return all.filter((one) => one === step.slice(1));
  const at = Array.isArray(value) ? all.at(Math.max(-all.length, Number(step.slice(1, -1)))) : undefined;
  return at === undefined ? [] : [at];
}

function typeOf(value: Json): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value === 'number' ? 'integer' : typeof value;
}

/** Undefined if a legacy path selects nothing. */
function selectedText(db: Database, key: string, path: string): string | null | undefined {
  const values = open(db, key)
    ?.select(path)
    .map(({ value }) => value);
  return values === undefined ? null : JSON.stringify(path.startsWith('$') ? values : values[0]);
}

function set(args: Arguments, db: Database): Expected {
  const [key, path, [operand]] = [args.one('key'), args.one('path'), operandsOf(args)];
  const steps = stepsOf(path);
  const found = open(db, key);
  if (found === undefined) {
    if (args.has('XX')) return null;
    if (steps.length > 0) throw new Refusal('must be created at the root');
    db.put(key, { type: 'string', isDocument: true, content: args.one('json') });
    return 'OK';
  }
  const places = found.select(path);
  if (args.has('NX')) requireStatic(steps);
  if (args.has(places.length > 0 ? 'NX' : 'XX')) return null;
  if (places.length === 0) places.push(...newMember(found, steps));
  if (places.length === 0) return null;
  for (const { parent, step, value } of places)
    parent[step] = args.has('JSON.SET') || value === undefined ? operand : merged(value, operand);
  found.save();
  return 'OK';
}

function requireStatic(steps: readonly string[]): void {
  if (steps.some((step) => step === '.*' || step in FILTERS)) throw new Refusal('wrong static path');
}

function newMember(document: Document, steps: readonly string[]): Place[] {
  const last = steps[steps.length - 1];
  requireStatic(steps);
  if (last.startsWith('[')) throw new Refusal('out of range');
  const parents = document
    .select(steps.slice(0, -1).join(''))
    .filter(({ value }) => typeOf(value) === 'object');
  return parents.map(({ value }) => placeOf(value as Container, last.slice(1)));
}

/** RFC 7396. */
function merged(target: Json | undefined, patch: Json): Json {
  if (typeOf(patch) !== 'object') return patch;
  const object = typeOf(target ?? null) === 'object' ? (target as Container) : {};
  for (const [name, value] of Object.entries(patch as Container))
    if (value === null) delete object[name];
    else object[name] = merged(object[name], value);
  return object;
}

function remove(args: Arguments, db: Database): number {
  if (args.one('path') === '$') return Number(db.delete(args.one('key')));
  const document = open(db, args.one('key'));
  const places = document?.select(args.one('path')) ?? [];
  for (const { parent, step } of places.toReversed())
    if (Array.isArray(parent)) parent.splice(Number(step), 1);
    else delete parent[step];
  if (places.length === 0) return 0;
  if (document?.select('$.*').length === 0) db.delete(args.one('key'));
  else document?.save();
  return places.length;
}

type Changed = readonly [value: Json, answer: Expected];

/** Answers null for each selected value that does not fit. */
function change<Some extends Json>(
  args: Arguments,
  db: Database,
  fits: (value: Json) => boolean,
  apply: (value: Some) => Changed,
): Expected[] {
  const document = open(db, args.one('key'));
  if (document === undefined) throw NO_KEY;
  const answers = document.select(args.one('path')).map(({ parent, step, value }) => {
    if (!fits(value)) return null;
    const [after, answer] = apply(value as Some);
    parent[step] = after;
    return answer;
  });
  if (answers.some((answer) => answer !== null)) document.save();
  return answers;
}

function changes<Some extends Json>(
  syntax: string,
  type: string,
  apply: (value: Some, args: Arguments) => Changed,
): Command {
  return write(syntax, (args, db) =>
    change(
      args,
      db,
      (value) => typeOf(value) === type,
      (value: Some) => apply(value, args),
    ),
  );
}

function arithmetic(syntax: string, compute: (value: number, args: Arguments) => number): Command {
  const { run } = changes(syntax, 'integer', (value: number, args) => [
    compute(value, args),
    compute(value, args),
  ]);
  return write(syntax, (args, db) => {
    const numbers = run(args, db);
    return inEitherProtocol(JSON.stringify(numbers), numbers);
  });
}

function inspects<Some extends Json>(
  syntax: string,
  type: string,
  about: (value: Some, args: Arguments) => Expected,
): Command {
  return read(syntax, (args, db) => {
    const document = open(db, args.one('key'));
    if (document === undefined) throw NO_KEY;
    return document
      .select(args.one('path'))
      .map(({ value }) => (typeOf(value) === type ? about(value as Some, args) : null));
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
  if (value === null || typeof value !== 'object') return value;
  if (Array.isArray(value)) return ['[', ...value.map(respOf)];
  return ['{', ...Object.entries(value).flatMap(([name, item]) => [name, respOf(item)])];
}

function operandsOf(args: Arguments): Json[] {
  return args.all('json').map((text) => JSON.parse(text));
}

function withLength(value: string | Json[]): Changed {
  return [value, value.length];
}

function clamped(index: number, { length }: readonly Json[]): number {
  return Math.max(0, Math.min(index < 0 ? index + length : index, length - 1));
}

function drawValue(draws: Draws, depth: number): Json {
  const { random } = draws;
  if (depth === 0 || random.chance(400))
    return random.pick([random.between(-3, 3), random.between(1, 3), true, false, null, draws.word('value')]);
  const items = NAMES.filter(() => random.chance(700)).map(
    (name) => [name, drawValue(draws, depth - 1)] as const,
  );
  return random.chance(500) ? items.map(([, item]) => item) : Object.fromEntries(items);
}

/** Mostly of a part that exists. */
function drawPath({ random, stored }: Draws, widePermille = 250): string {
  let value: Json = stored?.type === 'string' ? JSON.parse(stored.content) : null;
  let path = '$';
  while (stepsIn(value).length > 0 && random.chance(path === '$' ? 930 : 600)) {
    const step: string | number = random.pick(stepsIn(value));
    const index = Number(step) - random.pick([0, stepsIn(value).length]);
    path += random.chance(widePermille)
      ? random.pick(['.*', '.*', '.*', ...Object.keys(FILTERS)])
      : typeof step === 'string'
        ? `.${step}`
        : `[${index}]`;
    value = (value as Container)[step];
  }
  return random.chance(120) ? path + random.pick(['.a', '.c', '[1]']) : path;
}
