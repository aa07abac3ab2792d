/** What APPLY and FILTER add to the functions: marked strings, checks of types, and bounds that keep each call short. */

import { alike, firstIn, ignoresCase, ignoringCase, isList, type Value } from '../values.ts';
import { refuse } from '../words.ts';
import type { Builtin } from './functions.ts';

const PATTERN_BYTES_MAX = 64 * 1024;
/** The arguments that a function interprets character by character. */
const PATTERNS: Readonly<Partial<Record<string, readonly number[]>>> = {
  format: [0],
  timefmt: [1],
  parsetime: [1],
  split: [1, 2],
};

/** The arguments that are not converted. They may still be null. */
const TYPES: Readonly<Partial<Record<string, readonly ('string' | 'number' | 'any')[]>>> = {
  format: ['string'],
  timefmt: ['any', 'string'],
  parsetime: ['string', 'string'],
  substr: ['any', 'number', 'number'],
};
/** As in Redis, a longer time is null. */
const TIME_BYTES_MAX = 1023;

export function checkedCall(name: string, { call }: Builtin): Builtin['call'] {
  const patterns = PATTERNS[name] ?? [];
  const types = TYPES[name] ?? [];
  return (given) => {
    const args = given.map(firstIn);
    for (const at of patterns)
      if (args[at] instanceof Uint8Array && args[at].length > PATTERN_BYTES_MAX)
        refuse(`argument ${at + 1} of ${name} has at most ${PATTERN_BYTES_MAX} bytes`);
    for (const [at, type] of types.entries()) checkType(name, at, args[at] ?? null, type);
    if ((name === 'lower' || name === 'upper') && !(args[0] instanceof Uint8Array)) return null;
    if (name === 'startswith' || name === 'contains') return call(alike(args[0], args[1]));
    const result = call(args);
    if (name === 'timefmt' && result instanceof Uint8Array && result.length > TIME_BYTES_MAX) return null;
    return (name === 'split' || name === 'substr') && ignoresCase(args[0])
      ? partsIgnoringCase(result)
      : result;
  };
}

/** The message is that of Redis, which numbers its types. */
function checkType(name: string, at: number, value: Value, type: 'string' | 'number' | 'any'): void {
  const given = isList(value) ? 'list' : typeof value === 'number' ? 'number' : 'string';
  if (value === null || type === 'any' || type === given) return;
  const check = type === 'string' ? 'STRING(v, 0)' : 'TYPE(v, RSValueType_Number)';
  refuse(
    `SEARCH_PARSE_ARGS Invalid type (${{ number: 1, string: 2, list: 5 }[given]}) for argument ${at} in function '${name}'. VALIDATE_ARG__${check} was false.`,
  );
}

function partsIgnoringCase(parts: Value): Value {
  if (isList(parts)) return parts.map(partsIgnoringCase);
  return parts instanceof Uint8Array ? ignoringCase(parts) : parts;
}
