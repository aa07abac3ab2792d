/** The libraries that are written in TypeScript, by their global names. Both interpreters use them. */
import type { Library } from '../running_script.ts';
import { BIT } from './bit.ts';
import { CJSON } from './cjson.ts';
import { CMSGPACK } from './cmsgpack.ts';
import { HOST } from './globals.ts';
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
