/** Strings: values that are only bytes, and live in the record of their key. */

import { parseInteger } from '../../kv/integer.ts';
import { PLAIN } from '../../kv/records/stored_value.ts';
import type { Kind } from '../../protocol/definition.ts';
import { collectionKind } from '../collection/whole_value.ts';
import { CHUNKED_STRING_CHANGES } from './changes.ts';
import { joinChunks } from './chunks.ts';
import { COMPARISONS } from './comparisons.ts';
import { COUNTERS } from './counters.ts';
import { BITMAP_EXCHANGE } from './exchange.ts';
import { GET_AND_SET } from './get_and_set.ts';
import { MANY_KEYS } from './many_keys.ts';
import { SET_MANY_EXPIRING } from './set_many_expiring.ts';
import { BITMAP_BUILD } from './staged_bitmaps.ts';
import { BITMAP_RANGE, SUBSTRINGS } from './substrings.ts';

/** Redis calls the encoding of a string up to this length `embstr`. */
const EMBEDDED_BYTES_MAX = 44;

export const STRING = {
  value: {
    tag: PLAIN.tag,
    name: 'string',
    size: (_keys, _key, found) => found.length,
    encoding: (found) => {
      if (parseInteger(found.value) !== null) return 'int';
      return found.length <= EMBEDDED_BYTES_MAX ? 'embstr' : 'raw';
    },
    copy: (_keys, found) => found,
  },
  definitions: [...GET_AND_SET, ...SUBSTRINGS, ...COUNTERS, ...MANY_KEYS, ...COMPARISONS, SET_MANY_EXPIRING],
} satisfies Kind;

/** A long string that is stored in chunks. To clients it is a string like any other. */
export const CHUNKED_STRING: Kind = {
  value: {
    ...collectionKind('bitmap', ['raw', 'raw']),
    name: 'string',
    isVariant: true,
    asString: joinChunks,
  },
  definitions: [BITMAP_RANGE, BITMAP_BUILD],
  exchange: BITMAP_EXCHANGE,
  changes: CHUNKED_STRING_CHANGES,
};
