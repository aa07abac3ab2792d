/** Export and import of hashes: a record for each field, and one for each expiry of a field. */

import { EnvelopeError } from '../../base/errors.ts';
import {
  EXPIRY_FIELD,
  type Exporting,
  integerOf,
  itemsOf,
  REDIS_FIELD_DEADLINE_MS_MAX,
} from '../../protocol/kind_exchange.ts';
import { collectionExchange, exportScan, type MakeRecord, MISSING } from '../collection/exchange.ts';

/** The answer of a server that has no expiry of fields. */
const UNSUPPORTED = /unknown command/i;

export const HASH_EXCHANGE = collectionExchange({
  marker: 'hash',
  sizeVerb: 'HLEN',
  parts: {
    field: (key, { word }) => ['HSET', key, word('field'), word('value')],
    expire_field: (key, { word }) => ['HPEXPIREAT', key, word(EXPIRY_FIELD), 'FIELDS', '1', word('field')],
  },
  exportMembers: (key, record) =>
    exportScan(
      'HSCAN',
      key,
      2,
      (field, value) => record('field', { field, value }),
      (fields) => exportExpiries(key, fields, record),
    ),
});

function* exportExpiries(
  key: Uint8Array,
  fields: readonly Uint8Array[],
  record: MakeRecord<'expire_field'>,
): Exporting {
  const [reply] = yield { send: [['HPEXPIRETIME', key, 'FIELDS', String(fields.length), ...fields]] };
  if (reply.type === 'error' && UNSUPPORTED.test(reply.text)) return;
  if (reply.type === 'error') throw new EnvelopeError('REPLY', reply.text);
  // A field that has expired since the scan must not become a lasting one.
  const times = itemsOf(reply)
    .map(integerOf)
    .map((ms) => (ms === MISSING ? 1 : ms));
  const records = fields.flatMap((field, at) => {
    if (times[at] < 0) return [];
    const expiring = (ms: number) => record('expire_field', { field, [EXPIRY_FIELD]: ms });
    return times[at] <= REDIS_FIELD_DEADLINE_MS_MAX
      ? expiring(times[at])
      : { ...expiring(times[at]), redisWords: expiring(REDIS_FIELD_DEADLINE_MS_MAX).words };
  });
  if (records.length > 0) yield { records };
}
