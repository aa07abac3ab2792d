/** What APPLY and FILTER add to the functions: marked strings, and bounds that keep each call short. */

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

export function checkedCall(name: string, { call }: Builtin): Builtin['call'] {
  const patterns = PATTERNS[name] ?? [];
  return (given) => {
    const args = given.map(firstIn);
    for (const at of patterns)
      if (args[at] instanceof Uint8Array && args[at].length > PATTERN_BYTES_MAX)
        refuse(`argument ${at + 1} of ${name} has at most ${PATTERN_BYTES_MAX} bytes`);
    if (name === 'startswith' || name === 'contains') return call(alike(args[0], args[1]));
    const result = call(args);
    return (name === 'split' || name === 'substr') && ignoresCase(args[0])
      ? partsIgnoringCase(result)
      : result;
  };
}

function partsIgnoringCase(parts: Value): Value {
  if (isList(parts)) return parts.map(partsIgnoringCase);
  return parts instanceof Uint8Array ? ignoringCase(parts) : parts;
}
