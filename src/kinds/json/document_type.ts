/** How TYPE and SCAN tell a document from other strings. */

import { strictUtf8 } from '../../codec/bytes.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import { isDocument, PLAIN, type StoredValue } from '../../kv/records/stored_value.ts';
import { finish } from '../../kv/work.ts';
import { scanJson } from './json_scan.ts';

export const JSON_TYPE = 'ReJSON-RL';
/** A scan cannot pause within a value, so it judges a longer one by its brackets. */
const CHECKED_BYTES_MAX = 64 * 1024;

/** What TYPE answers in Redis. */
export function redisTypeOf(found: StoredValue): string {
  return isDocument(found) ? JSON_TYPE : kindOfValue(found).name;
}

/** Documents from before peer revision 17 have no mark. Scalars are far more often plain strings, so only objects and arrays count. */
export function mayBeDocument(found: StoredValue): boolean {
  if (isDocument(found)) return true;
  if (found.tag !== PLAIN.tag) return false;
  const { value } = found;
  if (!['{}', '[]'].includes(String.fromCharCode(value[0], value[value.length - 1]))) return false;
  return value.length > CHECKED_BYTES_MAX || finish(scanJson(strictUtf8(value) ?? '', [])) !== null;
}
