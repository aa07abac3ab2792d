/** The count of HRANDFIELD and SRANDMEMBER. See `drawRanks` for its meaning. */

import { INTEGER_MAX, parseInteger } from '../../kv/integer.ts';
import { type Invalid, invalid, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { parseIndex } from './member_arguments.ts';

export function parseRandomCount(word: Uint8Array): number | Invalid {
  const exact = parseInteger(word);
  if (exact !== null && exact < -INTEGER_MAX)
    return invalid(`value is out of range, value must between ${-INTEGER_MAX} and ${INTEGER_MAX}`);
  return parseIndex(word) ?? NOT_AN_INTEGER;
}
