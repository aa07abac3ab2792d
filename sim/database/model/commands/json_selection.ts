/** Draws JSONPaths, and finds what they select (RFC 9535, with the rules of docs/types/json.md). Filters do not nest. */

import type { SimRandom } from '../../../env/random.ts';
import type { Draws } from '../command.ts';
import {
  areEqual,
  type Container,
  isNumeric,
  type Json,
  NAMES,
  parseJson,
  stepsIn,
  typeOfJson,
} from './json_values.ts';
import { byBytes } from './members.ts';

export interface Place {
  readonly parent: Container;
  readonly step: string | number;
  /** The place of the parent. */
  readonly above: Place | null;
}

const SEGMENT = /\.{0,2}\[[^\]]+\]|\.{0,2}(?:\w+|\*)/g;
const COMPARISON = /\s*(==|!=|<=|>=|=~|<|>)\s*/;
const TERMS = ['@', '@', '@.a', '@.b', '@.*', '@..c', '@a', '$.a', '$.*'];
const LITERALS = ['0', '1', '2', '-1', '0.5', '2.0', 'true', 'false', 'null', '"a"', "'v2'", '""'];
const PATTERNS = ['"^v"', '"1|2"', '"^.?$"', '"v(1|2){1,3}"', String.raw`"\\d+$"`];

export function valueAt({ parent, step }: Place): Json {
  return parent[step];
}

export function depthOf({ above }: Place): number {
  return above === null ? 0 : 1 + depthOf(above);
}

export function segmentsOf(path: string): string[] {
  return path.match(SEGMENT) ?? [];
}

/** The one name or index that the segment selects, or null if it may select several. */
export function staticStepOf(segment: string): string | number | null {
  const [, name, quoted, index] = /^\.?(?:(\w+)|\[["'](\w+)["']\]|\[(-?\d+)\])$/.exec(segment) ?? [];
  return name ?? quoted ?? (index === undefined ? null : Number(index));
}

export function select(root: Place, path: string, from = root): Place[] {
  return segmentsOf(path).reduce(
    (places, segment) => {
      const selectors = segment.replace(/^\.*\[?|\]$/g, '');
      return (segment.startsWith('..') ? places.flatMap(withDescendants) : places).flatMap((place) =>
        selectors.startsWith('?')
          ? itemsAt(place).filter((item) => holds(selectors.replace(/^\?\((.*)\)$|^\?/, '$1'), root, item))
          : selectors.split(',').flatMap((selector) => chosen(place, selector.trim())),
      );
    },
    [from],
  );
}

function itemsAt(above: Place): Place[] {
  return stepsIn(valueAt(above)).map((step) => ({ parent: valueAt(above) as Container, step, above }));
}

function withDescendants(place: Place): Place[] {
  return [place, ...itemsAt(place).flatMap(withDescendants)];
}

function chosen(place: Place, selector: string): Place[] {
  const items = itemsAt(place);
  if (selector === '*') return items;
  if (/[a-z]/.test(selector)) return items.filter(({ step }) => step === selector.replaceAll(/["']/g, ''));
  if (!Array.isArray(valueAt(place))) return [];
  const [start, end, stride = 1] = selector
    .split(':')
    .map((part) => (part === '' ? undefined : Number(part)));
  return selector.includes(':')
    ? items.slice(start, end).filter((_item, at) => at % stride === 0)
    : items.slice(start).slice(0, 1);
}

function holds(test: string, root: Place, place: Place): boolean {
  if (test.includes('||')) return test.split('||').some((one) => holds(one, root, place));
  if (test.includes('&&')) return test.split('&&').every((one) => holds(one, root, place));
  if (test.startsWith('!(')) return !holds(test.slice(2, -1), root, place);
  const valuesOf = (term: string): Json[] =>
    /^[@$]/.test(term)
      ? select(root, term, term[0] === '@' ? place : root).map(valueAt)
      : [parseJson(term.replaceAll("'", '"'))];
  const [left, is, right] = test.split(COMPARISON);
  if (is === undefined) return valuesOf(left).length > 0;
  const holdsForAny = valuesOf(left).some((one) => valuesOf(right).some((other) => compares(one, is, other)));
  return holdsForAny !== (is === '!=');
}

/** For `!=` it tells whether they are equal. */
function compares(one: Json, is: string, other: Json): boolean {
  if (is === '==' || is === '!=') return areEqual(one, other, 'by value');
  if (is === '=~')
    return typeof one === 'string' && new RegExp(`${other}`).test(Buffer.from(one, 'latin1').toString());
  const isScalar = /string|boolean|null/.test(typeOfJson(one)) && typeOfJson(one) === typeOfJson(other);
  if (!isScalar && !(isNumeric(one) && isNumeric(other))) return false;
  const order = typeof one === 'string' ? byBytes(one, `${other}`) : Number(one) - Number(other);
  return order === 0 ? is.endsWith('=') : order < 0 === (is[0] === '<');
}

/** Mostly of a part that exists. @param widePermille The share of segments that may select several values. */
export function drawPath({ random, stored }: Draws, widePermille: number): string {
  let value: Json = stored?.type === 'string' ? parseJson(stored.content) : null;
  let path = '$';
  while (stepsIn(value).length > 0 && random.chance(path === '$' ? 930 : 600)) {
    const step: string | number = random.pick(stepsIn(value));
    const index = Number(step) - random.pick([0, stepsIn(value).length]);
    const own =
      typeof step === 'string'
        ? random.pick([`.${step}`, `.${step}`, `["${step}"]`, `['${step}']`])
        : `[${index}]`;
    path += random.chance(widePermille) ? drawWide(random, value) : own;
    value = (value as Container)[step];
  }
  return random.chance(120) ? path + random.pick(['.a', '.c', '[1]', '[-5]']) : path;
}

function drawWide(random: SimRandom, value: Json): string {
  const bound = (): string => random.pick(['', `${random.between(-4, 4)}`]);
  const ofArray = [
    `[${bound()}:${bound()}]`,
    `[${bound()}:${bound()}:2]`,
    `[${random.between(-2, 2)}, ${random.between(-2, 2)}]`,
  ];
  const ofObject = [`["${random.pick(NAMES)}",'${random.pick(NAMES)}']`];
  if (random.chance(600))
    return random.pick([
      '.*',
      '[*]',
      '..*',
      '..[0]',
      `..${random.pick(NAMES)}`,
      ...(Array.isArray(value) ? ofArray : ofObject),
    ]);
  let test = drawTest(random);
  while (random.chance(250)) test += random.pick(['&&', '||']) + drawTest(random);
  return random.pick([`[?(${test})]`, `[?(${test})]`, `[?${test}]`, `..[?(${test})]`]);
}

function drawTest(random: SimRandom): string {
  const is = random.pick(['==', '!=', '<', '<=', '>', ' >= ', '=~', '']);
  const right = is && random.pick(is === '=~' ? PATTERNS : random.pick([LITERALS, LITERALS, TERMS]));
  const test = random.pick(TERMS) + is + right;
  return random.chance(120) ? `!(${test})` : test;
}
