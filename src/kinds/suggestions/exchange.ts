/**
 * Export and import of dictionaries: a record for each suggestion. Redis has no command that lists their weights, so a dictionary
 * there is read from its DUMP (`tools/exchange/from_redis`).
 *
 *     {"key":"towns","suggestions":"suggestion","text":"Gießen","weight":2,"payload":"35390"}
 */

import { fromUtf8 } from '../../codec/bytes.ts';
import type { Exporting, ExportRecord } from '../../protocol/kind_exchange.ts';
import {
  bytesOfReply,
  type CollectionFormat,
  collectionExchange,
  type MakeRecord,
  Pager,
} from '../collection/exchange.ts';

const SUGGESTIONS_FORMAT: CollectionFormat<'suggestion'> = {
  marker: 'suggestions',
  sizeVerb: 'FT.SUGLEN',
  parts: {
    suggestion: (key, { word, option }) => [
      'FT.SUGADD',
      key,
      word('text'),
      word('weight'),
      ...option('PAYLOAD', 'payload'),
    ],
  },
  exportMembers,
};

export const SUGGESTIONS_EXCHANGE = collectionExchange(SUGGESTIONS_FORMAT);

function* exportMembers(key: Uint8Array, record: MakeRecord<'suggestion'>): Exporting {
  const pager = new Pager();
  for (let after: Uint8Array = new Uint8Array(0); ;) {
    const items = (yield* pager.read((count) => ['FT.SUGRANGE', key, after, String(count)])).map(
      bytesOfReply,
    );
    if (items.length === 0) return;
    const records: ExportRecord[] = [];
    for (let at = 0; at < items.length; at += 3) records.push(recordOf(record, items.slice(at, at + 3)));
    yield { records };
    after = items[items.length - 3];
  }
}

/** JSON has no infinite numbers, so `inf` and `-inf` stay text. */
function recordOf(
  record: MakeRecord<'suggestion'>,
  [text, spelled, payload]: readonly Uint8Array[],
): ExportRecord {
  const weight = fromUtf8(spelled);
  return record('suggestion', {
    text,
    weight: Number.isFinite(Number(weight)) ? Number(weight) : weight,
    ...(payload?.length > 0 && { payload }),
  });
}
