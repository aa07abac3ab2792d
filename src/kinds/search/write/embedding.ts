/** Finds the vector in a JSON value, for a vector index. Its path is written as that of JGET. */
import { utf8 } from '../../../codec/bytes.ts';
import { finish, type Work } from '../../../kv/work.ts';
import { bytesOf, componentProblem } from '../../../vector/floats.ts';
import { parsePath, ROOT } from '../../json/json_path.ts';
import { type Step, scanJson } from '../../json/json_scan.ts';
import { jsonTextOf } from '../../vector_set/attributes.ts';
import type { Unusable } from '../../vector_set/skipped_keys.ts';

/** A document's other fields are stored next to its vector up to this length, so filters need not parse the vector. */
const REST_LENGTH_MAX = 4096;
const EMPTY = new Uint8Array(0);
/** JSON's types by their first character. */
const TYPES: Readonly<Record<string, string>> = {
  '"': 'a string',
  '{': 'an object',
  t: 'a boolean',
  f: 'a boolean',
  n: 'null',
};
const NOT_NUMBERS = 'the array has an element that is not a number';

/** Returns null for an invalid path. A leading `$.` is allowed, as in JSONPath. */
export function stepsOf(path: string): Step[] | null {
  // In `$.$`, the second `$` is a member's name, not the root.
  return path === `${ROOT}.${ROOT}` ? [ROOT] : finish(parsePath(path.replace(/^\$(\.|(?=\[))/, '')));
}

export interface Embedding {
  readonly vector: Uint8Array;
  /** The rest of the document, or empty if that is too long. */
  readonly attributes: Uint8Array;
}

/** Finds an array of valid numbers with the right length at the path. */
export function* embeddingIn(
  value: Uint8Array,
  path: string,
  dimensions: number,
): Work<Embedding | Unusable> {
  const text = jsonTextOf(value);
  const scan = yield* scanJson(text, stepsOf(path) ?? []);
  if (scan === null) return { problem: 'absent', why: 'the value is not JSON' };
  if (scan.part === null) return { problem: 'absent', why: 'the value has nothing at the path' };
  const { start, end } = scan.part;
  if (text[start] !== '[')
    return malformed(`expected an array of ${dimensions} numbers, got ${TYPES[text[start]] ?? 'a number'}`);
  if (scan.partObjects > 0 || text.lastIndexOf('[', end - 1) > start) return malformed(NOT_NUMBERS);
  if (scan.partValues !== 1 + dimensions)
    return malformed(`expected ${dimensions} numbers, got ${scan.partValues - 1}`);
  const numbers: number[] = JSON.parse(text.slice(start, end));
  if (numbers.some((number) => typeof number !== 'number')) return malformed(NOT_NUMBERS);
  const vector = new Float32Array(numbers);
  const problem = componentProblem(vector);
  if (problem !== null) return malformed(problem);
  const rest = `${text.slice(0, start)}[]${text.slice(end)}`;
  return { vector: bytesOf(vector), attributes: rest.length <= REST_LENGTH_MAX ? utf8(rest) : EMPTY };
}

function malformed(why: string): Unusable {
  return { problem: 'malformed', why };
}
