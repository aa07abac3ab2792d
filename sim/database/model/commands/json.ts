/** JSON documents. An edit keeps all other bytes of the string, so the model locates the parts in the text. */
import { isUtf8 } from 'node:buffer';
import { type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { bytesOf, type Expected, Refusal, textOf } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { STRING_BYTES_MAX, storedString } from './scalars.ts';
import { GET, setTo } from './strings.ts';

/** The name of a member, or the index of an element. */
type Step = string | number;

/** A value in a document, with its offsets. */
interface Part {
  readonly step: Step;
  /** Where its name starts, if it has one. Otherwise `start`. */
  readonly itemStart: number;
  readonly start: number;
  readonly end: number;
  readonly items: readonly Part[];
}

const STRING = /"(?:[^"\\]|\\.)*"/.source;
const TOKEN = new RegExp(`${STRING}|[[\\]{}]|[-+.\\w]+`, 'g');
const STRING_OR_SPACE = new RegExp(`(${STRING})|\\s+`, 'g');
const STEP = new RegExp(`\\[(\\d+|${STRING})\\]|\\.([^.[]+)`, 'gy');
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i;

const NAMES = ['a', 'b', 'c', 'a.b', '$', 'é', 'a"b'];
const NUMBERS = ['1', '1', '-3', '0.1', '2.50', '1e2', '-0', '9007199254740993', '1.7e308'];
const SCALARS = ['true', 'null', '""', '"a \\"b\\", \\u00e9\\n]"', encode('"é😀"')];

export const JSON_VALUES: Family = {
  name: 'json',
  type: 'string',
  slots: {
    document: (draws) => drawContainer(draws, 2),
    json: (draws) => {
      if (draws.random.chance(30)) return draws.random.pick(['', '{"a":', '[1,]', '01']);
      return drawValue(draws, storedString(draws).length > STRING_BYTES_MAX ? 0 : 2);
    },
    path: drawPath,
    root: () => '$',
    amount: ({ random }) => (random.chance(30) ? '+1' : random.pick(NUMBERS)),
  },
  commands: [
    GET,
    setTo('document'),
    read('JGET key path', get),
    write('JSET key path json', set),
    write('JSET key path:root json:document', set),
    write('JDEL key path', remove),
    write('JINCR key path amount', add),
  ],
};

function get(args: Arguments, db: Database): Expected {
  const text = load(args, db);
  if (text === undefined) return null;
  const { start, end } = partAt(text, stepsOf(args));
  const json = text.slice(start, end);
  return json.startsWith('"') ? encode(JSON.parse(decode(json))) : compact(json);
}

function set(args: Arguments, db: Database): Expected {
  const text = load(args, db);
  if (!isJson(args.one('json'))) throw new Refusal('invalid JSON value');
  save(args, db, withPart(text, stepsOf(args), compact(args.one('json'))));
  return 'OK';
}

function withPart(text: string | undefined, steps: readonly Step[], json: string): string {
  const step = steps.at(-1);
  if (step === undefined) return json;
  if (text === undefined) throw new Refusal('no such key');
  const parent = partAt(text, steps.slice(0, -1));
  const [part, last] = [itemOf(parent, step), parent.items.at(-1)];
  if (part !== undefined) return splice(text, part.start, part.end, json);
  if (text[parent.start] !== (typeof step === 'string' ? '{' : '[')) throw new Refusal('field not found');
  if (typeof step === 'number' && step > parent.items.length) throw new Refusal('the end of an array');
  const item = typeof step === 'string' ? `${encode(JSON.stringify(step))}:${json}` : json;
  const at = last?.end ?? parent.start + 1;
  return splice(text, at, at, last === undefined ? item : `,${item}`);
}

function remove(args: Arguments, db: Database): number {
  const text = load(args, db);
  if (text === undefined) return 0;
  const steps = stepsOf(args);
  if (steps.length === 0) throw new Refusal('a whole value is deleted with DEL');
  const rest = withoutPart(text, steps);
  if (rest !== text) save(args, db, rest);
  return Number(rest !== text);
}

/** An item takes the comma before it along, and the first item the comma after it. All members of the name go. */
function withoutPart(text: string, steps: readonly Step[]): string {
  const items = findPart(text, steps.slice(0, -1))?.items ?? [];
  const at = items.findLastIndex(({ step }) => step === steps.at(-1));
  if (at < 0) return text;
  const { step, itemStart, end } = items[at];
  const rest =
    at > 0
      ? splice(text, items[at - 1].end, end, '')
      : splice(text, itemStart, items[1]?.itemStart ?? end, '');
  return typeof step === 'string' ? withoutPart(rest, steps) : rest;
}

function add(args: Arguments, db: Database): Expected {
  const text = load(args, db);
  if (text === undefined) return null;
  const [steps, amount] = [stepsOf(args), args.one('amount')];
  if (!NUMBER.test(amount)) throw new Refusal('increment is not a number');
  const { start, end } = partAt(text, steps);
  const before = text.slice(start, end);
  if (!NUMBER.test(before)) throw new Refusal('value is not a number');
  const sum = /[.e]/i.test(before + amount)
    ? Number(before) + Number(amount)
    : BigInt(before) + BigInt(amount);
  if (typeof sum === 'number' && !Number.isFinite(sum)) throw new Refusal('would overflow');
  save(args, db, splice(text, start, end, `${sum}`));
  return `${sum}`;
}

/** An edit leaves a document a document. */
function save(args: Arguments, db: Database, content: string): void {
  const key = args.one('key');
  db.put(key, { ...db.find(key), type: 'string', content });
}

function load(args: Arguments, db: Database): string | undefined {
  const text = db.get(args.one('key'), 'string');
  if (!isUtf8(bytesOf(text ?? ''))) throw new Refusal('not UTF-8');
  return text;
}

function stepsOf(args: Arguments): Step[] {
  const path = decode(args.one('path'));
  if (path === '$') return [];
  const dotted = path.startsWith('[') ? path : `.${path}`;
  if (dotted.replaceAll(STEP, '') !== '') throw new Refusal('invalid path');
  return Array.from(dotted.matchAll(STEP), ([, bracketed, name]) => name ?? JSON.parse(bracketed));
}

function partAt(text: string, steps: readonly Step[]): Part {
  const part = findPart(text, steps);
  if (part === undefined) throw new Refusal('field not found');
  return part;
}

function findPart(text: string, steps: readonly Step[]): Part | undefined {
  if (!isJson(text)) throw new Refusal('invalid JSON');
  return steps.reduce(itemOf, rootOf(text));
}

/** Of members with the same name, the last counts. */
function itemOf(parent: Part | undefined, step: Step): Part | undefined {
  return parent?.items.findLast((item) => item.step === step);
}

/** The text must be valid JSON, so commas and colons can be skipped. */
function rootOf(text: string): Part {
  const tokens = [...text.matchAll(TOKEN)];
  let at = 0;
  const readPart = (step: Step, itemStart: number): Part => {
    const { 0: token, index: start } = tokens[at++];
    const items: Part[] = [];
    if (token !== '{' && token !== '[') return { step, itemStart, start, end: start + token.length, items };
    while (tokens[at][0] !== '}' && tokens[at][0] !== ']') {
      const { index } = tokens[at];
      items.push(readPart(token === '{' ? JSON.parse(decode(tokens[at++][0])) : items.length, index));
    }
    return { step, itemStart, start, end: tokens[at++].index + 1, items };
  };
  return readPart(0, 0);
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function compact(json: string): string {
  return json.replaceAll(STRING_OR_SPACE, '$1');
}

function splice(text: string, start: number, end: number, part: string): string {
  return text.slice(0, start) + part + text.slice(end);
}

function encode(unicode: string): string {
  return textOf(Buffer.from(unicode));
}

function decode(text: string): string {
  return Buffer.from(text, 'latin1').toString();
}

function drawValue(draws: Draws, depth: number): string {
  const { random } = draws;
  if (depth > 0 && random.chance(400)) return drawContainer(draws, depth - 1);
  return random.chance(200)
    ? `"${draws.word('value')}"`
    : random.pick(random.pick([NUMBERS, NUMBERS, SCALARS]));
}

/** It may have white space, and members with the same name. */
function drawContainer(draws: Draws, depth: number): string {
  const { random } = draws;
  const space = random.pick(['', '', ' ', '\n\t']);
  const values = Array.from({ length: random.below(5) }, () => drawValue(draws, depth));
  const join = (items: readonly string[]): string => space + items.join(`${space},${space}`) + space;
  if (random.chance(350)) return `[${join(values)}]${space}`;
  return `${space}{${join(values.map((value) => `${encode(JSON.stringify(random.pick(NAMES)))}${space}:${space}${value}`))}}`;
}

/** Mostly the path of a part that exists, or of one that JSET can add. */
function drawPath(draws: Draws): string {
  const { random } = draws;
  if (random.chance(20)) return random.pick(['', 'a..b', '[x]', 'a[0']);
  const text = storedString(draws);
  const steps: Step[] = [];
  let part = isJson(text) ? rootOf(text) : undefined;
  while (part !== undefined && part.items.length > 0 && random.chance(850)) {
    part = random.pick(part.items);
    steps.push(part.step);
  }
  const opening = text[part?.start ?? 0];
  if (random.chance(opening === '[' || opening === '{' ? 700 : 100))
    steps.push(opening === '[' ? (part?.items.length ?? 0) + random.pick([0, 0, 0, 1]) : random.pick(NAMES));
  const spell = (step: Step): string =>
    typeof step === 'string' && /^[a-zé]+$/.test(step) ? `.${step}` : `[${JSON.stringify(step)}]`;
  return encode(steps.map(spell).join('').replace(/^\./, '')) || '$';
}
