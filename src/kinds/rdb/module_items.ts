/** The value of a Redis module is an id and a list of tagged items. The id holds a name of 9 characters of 6 bits, and 10 bits of version. */

import { RdbError, type RdbInput, type Reading } from './rdb_input.ts';

export const Tag = { end: 0, signed: 1, unsigned: 2, float: 3, double: 4, string: 5 } as const;

/** The characters are those of base64url, which 'base64' decodes too. A browser's Buffer knows only that name. */
export function moduleId(name: string, version: bigint): bigint {
  return Buffer.from(`${name}AA`, 'base64').readBigUInt64BE() | version;
}

export function* unsigned(input: RdbInput): Reading<bigint> {
  if ((yield* input.length()) !== Tag.unsigned) throw new RdbError("a module's value lacks a number");
  return yield* input.exactLength();
}

export function* double(input: RdbInput): Reading<number> {
  if ((yield* input.length()) !== Tag.double) throw new RdbError("a module's value lacks a number");
  return (yield* input.bytes(8)).readDoubleLE();
}

export function* string(input: RdbInput): Reading<Buffer> {
  if ((yield* input.length()) !== Tag.string) throw new RdbError("a module's value lacks a string");
  return yield* input.string();
}
