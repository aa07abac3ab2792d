/** The libraries that are written in TypeScript, by their global names. */
import type { Library, Native } from '../running_script.ts';
import type { Value } from '../values.ts';
import { BIT } from './bit.ts';
import { CJSON } from './cjson.ts';
import { CMSGPACK } from './cmsgpack.ts';
import { HOST } from './host.ts';
import { REDIS } from './redis.ts';
import { STRUCT } from './struct.ts';

export const LIBRARIES: Readonly<Record<string, Library>> = {
  redis: REDIS,
  cjson: CJSON,
  cmsgpack: CMSGPACK,
  struct: STRUCT,
  bit: BIT,
  host: HOST,
};

/** Functions that read a string from an offset, each with the position of that string. They may get it as a `StringView`. */
export const VIEWED_ARGUMENTS: ReadonlyMap<Value | Native, number> = new Map([
  [STRUCT.unpack, 2],
  [CMSGPACK.unpack_one, 1],
  [CMSGPACK.unpack_limit, 1],
]);
