/** The type of a document, which is a string with a mark. */

import { kindOfValue } from '../../kv/records/kind.ts';
import { isDocument, type StoredValue } from '../../kv/records/stored_value.ts';

export const JSON_TYPE = 'ReJSON-RL';

/** What TYPE answers in Redis. */
export function redisTypeOf(found: StoredValue): string {
  return isDocument(found) ? JSON_TYPE : kindOfValue(found).name;
}
