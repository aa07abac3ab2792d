/**
 * The model of the JSON commands, written from docs/commands.md. It parses and rewrites the whole document. So it is right
 * only for documents without spaces whose nested numbers JavaScript holds exactly.
 */
import { refused } from '../../sim/database/spec/answer.ts';

type Step = string | number;
type Json = string | number | boolean | null | Json[] | { [name: string]: Json };

/** The edited document with the command's answer, or an error answer. */
export type JsonEdit = { readonly text: string; readonly answer: string | number } | string;

/** Parses a path; returns null if it is invalid. A name is a word, or a quoted string with no quote inside. */
function stepsOf(path: string): Step[] | null {
  if (path === '$') return [];
  if (!/^(\w+|\[(\d+|"[^"]*")\])(\.\w+|\[(\d+|"[^"]*")\])*$/.test(path)) return null;
  return Array.from(path.matchAll(/\[(\d+)\]|\["([^"]*)"\]|\w+/g), ([name, index, quoted]) =>
    index === undefined ? (quoted ?? name) : Number(index),
  );
}

function parse(text: string): Json | undefined {
  try {
    return JSON.parse(text) as Json;
  } catch {
    return undefined;
  }
}

function childOf(value: Json | undefined, step: Step): Json | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  if (Array.isArray(value)) return typeof step === 'number' ? value[step] : undefined;
  return typeof step === 'string' && Object.hasOwn(value, step) ? value[step] : undefined;
}

function partOf(value: Json, steps: readonly Step[]): Json | undefined {
  return steps.reduce<Json | undefined>(childOf, value);
}

/** Returns the value at `path`. A string is returned without quotes. */
export function getPart(text: string, path: string): string {
  const steps = stepsOf(path);
  if (steps === null) return refused('invalid path');
  const document = parse(text);
  if (document === undefined) return refused('invalid JSON');
  const part = partOf(document, steps);
  if (part === undefined) return refused('field not found');
  return typeof part === 'string' ? part : textOf(text, steps, part);
}

/** @param text The document, or null if the key does not exist. */
export function setPart(text: string | null, path: string, json: string): JsonEdit {
  const value = parse(json);
  if (value === undefined) return refused('invalid JSON');
  const steps = stepsOf(path);
  if (steps === null) return refused('invalid path');
  const last = steps.at(-1);
  if (last === undefined) return { text: json, answer: 'OK' };
  if (text === null) return refused('there is no such key');
  const document = parse(text);
  if (document === undefined) return refused('invalid JSON');
  const parent = partOf(document, steps.slice(0, -1));
  if (Array.isArray(parent) && typeof last === 'number') {
    if (last > parent.length) return refused('is behind the end');
    parent[last] = value;
  } else if (isObject(parent) && typeof last === 'string') parent[last] = value;
  else return refused('field not found');
  return { text: JSON.stringify(document), answer: 'OK' };
}

/** Returns null if the path does not exist. */
export function deletePart(text: string, path: string): JsonEdit | null {
  const steps = stepsOf(path);
  if (steps === null) return refused('invalid path');
  const last = steps.at(-1);
  if (last === undefined) return refused('a whole value is deleted with DEL');
  const document = parse(text);
  if (document === undefined) return refused('invalid JSON');
  const parent = partOf(document, steps.slice(0, -1));
  if (childOf(parent, last) === undefined) return null;
  if (Array.isArray(parent)) parent.splice(Number(last), 1);
  else if (isObject(parent)) delete parent[last];
  return { text: JSON.stringify(document), answer: 1 };
}

export function addToPart(text: string, path: string, by: string): JsonEdit {
  const steps = stepsOf(path);
  if (steps === null) return refused('invalid path');
  if (typeof parse(by) !== 'number') return refused('is not a number');
  const document = parse(text);
  if (document === undefined) return refused('invalid JSON');
  const part = partOf(document, steps);
  if (part === undefined) return refused('field not found');
  if (typeof part !== 'number') return refused('is not a number');
  const before = textOf(text, steps, part);
  const areIntegers = [before, by].every((number) => /^-?\d+$/.test(number));
  const sum = Number(before) + Number(by);
  if (!areIntegers && !Number.isFinite(sum)) return refused('would overflow');
  const answer = String(areIntegers ? BigInt(before) + BigInt(by) : sum);
  if (steps.length === 0) return { text: answer, answer };
  const edited = setPart(text, path, answer);
  return typeof edited === 'string' ? edited : { text: edited.text, answer };
}

function isObject(value: Json | undefined): value is { [name: string]: Json } {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The root is returned as stored, which keeps digits that JavaScript would lose. */
function textOf(document: string, steps: readonly Step[], part: Json): string {
  return steps.length === 0 ? document : JSON.stringify(part);
}
