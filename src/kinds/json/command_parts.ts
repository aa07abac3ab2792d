/** What the definitions of the `JSON.*` commands share. */

import { strictUtf8 } from '../../codec/bytes.ts';
import { INTEGER_MAX, INTEGER_MIN } from '../../kv/integer.ts';
import { decodeRequest, encodeRequest } from '../../kv/operations/request_codec.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey, Point } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { checkKeys, checkValue, type Invalid, invalid, isInvalid } from '../../protocol/arguments.ts';
import { ask, type Description, type ProtocolLimits } from '../../protocol/command.ts';
import { readsKey, writesKey } from '../../protocol/definition.ts';
import { areSingular } from './accounting.ts';

export const READS = { ...readsKey('json', 'json'), text: { phrases: [1, 2] } } as const;
export const WRITES = { ...writesKey('json', 'json'), text: { phrases: [1, 2, 3] } } as const;
export const READ = {
  is: 'point-read',
  answersValues: true,
  parsesValue: true,
} as const;
/** The path of a command that names none. */
export const LEGACY_ROOT = '.';

export interface WithAnswers {
  /** Names the rules of the request. Arithmetic has `exact`. `src/migrate/json` executes those that have none. */
  readonly answers?: 'redis' | 'exact';
}

export const ANSWERS_FIELD = { answers: field.optional(field.oneOf('redis', 'exact')) };

/** The request in the form of revision 20, which keeps all digits. Decoding attaches its execution. */
export function withoutAnswers({ answers: _, ...request }: Point & WithAnswers): Point {
  return decodeRequest(encodeRequest(request as Point)) as Point;
}

/** Parsing a path cannot pause. */
const PATH_CHARACTERS_MAX = 64 * 1024;

/** The parser of a command whose first argument is a key, and whose others are text. */
export function keyAndTexts(
  request: (key: OfKey & WithAnswers, texts: string[], limits: ProtocolLimits) => Point | Invalid,
): Description['parse'] {
  return ([key, ...rest], context) => {
    const texts = checkKeys([key], context) ?? textsOf(rest, context);
    if (isInvalid(texts)) return texts;
    const made = request({ bucket: context.bucket, key, answers: 'redis' }, texts, context);
    if (isInvalid(made)) return made;
    const paths = 'paths' in made ? made.paths : 'path' in made ? [made.path] : [];
    return (
      checkPaths(paths) ?? ask(areSingular(paths) ? ({ ...made, hasSingularPaths: true } as Point) : made)
    );
  };
}

export function textsOf(words: readonly Uint8Array[], limits: ProtocolLimits): string[] | Invalid {
  const texts: string[] = [];
  for (const word of words) {
    const text =
      checkValue(word, limits) ?? strictUtf8(word) ?? invalid('a path or a JSON value is not UTF-8');
    if (typeof text !== 'string') return text;
    texts.push(text);
  }
  return texts;
}

export function checkPaths(paths: readonly string[]): Invalid | null {
  return paths.reduce((sum, { length }) => sum + length, 0) <= PATH_CHARACTERS_MAX
    ? null
    : invalid(`the paths have more than ${PATH_CHARACTERS_MAX} characters (max JSON path length)`);
}

/** Null unless all are integers. They are clamped to the safe ones. */
export function integersOf(texts: readonly string[]): number[] | null {
  if (!texts.every((text) => /^-?\d{1,19}$/.test(text))) return null;
  return texts.map(
    (text) => Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number(text), Number.MAX_SAFE_INTEGER)) || 0,
  );
}

/** An integer reply if the number is written as one and fits, and otherwise a double. */
export function numberResult(text: string): Result {
  const value = /^-?\d{1,19}$/.test(text) ? BigInt(text) : null;
  const fits = value !== null && value >= INTEGER_MIN && value <= INTEGER_MAX;
  return fits ? { type: 'integer', value } : { type: 'double', value: Number(text) };
}
