/** JSON documents in exports and comparisons. Here they are marked strings, and in Redis a type of their own. */

import { faultInRedis, isContainer, isJson } from '../../kinds/json/whole_texts.ts';
import { printable } from '../../protocol/arguments.ts';
import type { Warn } from './export_run.ts';
import type { Entry } from './record.ts';

/** Which strings an export writes as documents. `all` adds the unmarked ones that hold an object or an array. */
export type Documents = 'marked' | 'all' | 'none';

export function isExportedDocument(
  { value, isDocument }: Pick<Entry, 'value' | 'isDocument'>,
  which: Documents,
): boolean {
  if (which === 'none') return false;
  return (isDocument === true || (which === 'all' && isContainer(value))) && isJson(value);
}

/** One document that RedisJSON refuses would keep Redis from loading the whole file. */
export function redisCanLoad({ key, value }: Entry, warn: Warn): boolean {
  const fault = faultInRedis(value.toString());
  if (fault !== null)
    warn(`the JSON document '${printable(key)}' becomes a string, since Redis refuses ${fault}`);
  return fault === null;
}
