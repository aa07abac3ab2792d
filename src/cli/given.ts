/** Helpers for reading option values. */
import { existsSync } from 'node:fs';
import type { Parsed } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';

/**
 * Returns the parsed value.
 * @param what The option's name in the error message.
 * @throws EnvelopeError `USAGE`
 */
export function given<Value>(what: string, parsed: Parsed<Value>): Value {
  if (!parsed.ok) throw new EnvelopeError('USAGE', `${what}: ${parsed.why}`);
  return parsed.value;
}

/** Trims white space that came from a file or a variable, unless the untrimmed path exists. */
export function givenPath(path: string): string {
  return existsSync(path) ? path : path.trim();
}
