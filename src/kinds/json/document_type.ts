/** How TYPE and SCAN tell a document from other strings. */

import { strictUtf8 } from '../../codec/bytes.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import { isDocument, PLAIN, type StoredValue } from '../../kv/records/stored_value.ts';
import { OK } from '../../kv/requests/answers.ts';
import { finish } from '../../kv/work.ts';
import type { Index } from '../../log/entry.ts';
import { define } from '../../protocol/definition.ts';
import { scanJson } from './json_scan.ts';

declare module '../../kv/records/live_keys.ts' {
  interface Catalogue {
    /** A string up to this revision may be a document without a mark. Absent unless the cluster was upgraded. */
    readonly unmarkedUpTo?: Index;
  }
}

declare module '../../kv/requests/request.ts' {
  interface LargeWrites {
    'note-unmarked': unknown;
  }
}

export const NOTE_UNMARKED = define('note-unmarked', {
  is: 'large-write',
  fields: {},
  apply({ store, keys }) {
    if (keys.state.catalogue.unmarkedUpTo === undefined)
      store.updateCatalogue({ unmarkedUpTo: keys.revision });
    return OK;
  },
});

export const JSON_TYPE = 'ReJSON-RL';
/** A scan cannot pause within a value, so it judges a longer one by its brackets. */
const CHECKED_BYTES_MAX = 64 * 1024;

/** What TYPE answers in Redis. */
export function redisTypeOf(found: StoredValue): string {
  return isDocument(found) ? JSON_TYPE : kindOfValue(found).name;
}

/** Whether the value may be a document that lacks its mark. Scalars are far more often plain strings, so only objects and arrays count. */
export function looksLikeDocument(found: StoredValue): boolean {
  if (found.tag !== PLAIN.tag) return false;
  const { value } = found;
  if (!['{}', '[]'].includes(String.fromCharCode(value[0], value[value.length - 1]))) return false;
  return value.length > CHECKED_BYTES_MAX || finish(scanJson(strictUtf8(value) ?? '', [])) !== null;
}
