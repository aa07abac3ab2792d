/** What the definitions of the `JSON.*` commands share. */

import { PeerRevision } from '../../base/peer_revision.ts';
import { strictUtf8 } from '../../codec/bytes.ts';
import { INTEGER_MAX, INTEGER_MIN } from '../../kv/integer.ts';
import type { Point } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { checkKeys, checkValue, type Invalid, invalid, isInvalid } from '../../protocol/arguments.ts';
import { ask, type Description, type ProtocolLimits } from '../../protocol/command.ts';
import { readsKey, writesKey } from '../../protocol/definition.ts';
import { areNarrow } from './accounting.ts';
import { withLatestRules } from './rules.ts';

export const READS = { ...readsKey('json', 'json'), text: { phrases: [1, 2] } } as const;
export const WRITES = { ...writesKey('json', 'json'), text: { phrases: [1, 2, 3] } } as const;
export const READ = {
  is: 'point-read',
  peerRevision: PeerRevision.JsonPaths,
  answersValues: true,
  parsesValue: true,
} as const;
export const WRITE = { is: 'point-write', peerRevision: PeerRevision.JsonPaths } as const;
/** The path of a command that names none. */
export const LEGACY_ROOT = '.';

/** Parsing a path cannot pause. */
const PATH_CHARACTERS_MAX = 64 * 1024;

/** The parser of a command whose first argument is a key, and whose others are text. */
export function keyAndTexts(
  request: (key: { readonly bucket: string; readonly key: Uint8Array }, texts: string[]) => Point | Invalid,
): Description['parse'] {
  return ([key, ...rest], context) => {
    const texts = checkKeys([key], context) ?? textsOf(rest, context);
    if (isInvalid(texts)) return texts;
    const made = request({ bucket: context.bucket, key }, texts);
    if (isInvalid(made)) return made;
    const paths = 'paths' in made ? made.paths : 'path' in made ? [made.path] : [];
    return (
      checkPaths(paths) ??
      ask(withLatestRules(areNarrow(paths, context) ? { ...made, isNarrow: true } : made, context))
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
