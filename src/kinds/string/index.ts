/** Strings: values that are only bytes, and live in the record of their key. */

import { parseInteger } from '../../kv/integer.ts';
import type { Members } from '../../kv/records/kind.ts';
import { PLAIN } from '../../kv/records/stored_value.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Kind } from '../../protocol/definition.ts';
import { collectionKind, copyRecords, MEMBERS } from '../collection/whole_value.ts';
import { CHUNKED_STRING_CHANGES } from './changes.ts';
import { joinChunks } from './chunks.ts';
import { COMPARISONS } from './comparisons.ts';
import { COUNTERS } from './counters.ts';
import { BITMAP_EXCHANGE } from './exchange.ts';
import { GET_AND_SET } from './get_and_set.ts';
import { limitsOf, type MayBeLong, USUAL_LIMITS } from './long_bitmaps.ts';
import { MANY_KEYS } from './many_keys.ts';
import { SET_MANY_EXPIRING } from './set_many_expiring.ts';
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

/** COPY passes its request as the key. */
const CHUNKS: Members = {
  ...MEMBERS,
  copy: (keys, copy: OfKey & MayBeLong) => copyRecords(keys, copy, limitsOf(copy).builtBytesMax),
  // A transaction has room for the longest copy.
  copiedBytes: (keys, copy: OfKey & MayBeLong) =>
    MEMBERS.copiedBytes(keys, copy) * (USUAL_LIMITS.builtBytesMax / limitsOf(copy).builtBytesMax),
};

/** A long string that is stored in chunks. To clients it is a string like any other. */
export const CHUNKED_STRING: Kind = {
  value: {
    ...collectionKind('bitmap', ['raw', 'raw']),
    members: CHUNKS,
    name: 'string',
    isVariant: true,
    asString: joinChunks,
  },
  definitions: [BITMAP_RANGE],
  exchange: BITMAP_EXCHANGE,
  changes: CHUNKED_STRING_CHANGES,
};
