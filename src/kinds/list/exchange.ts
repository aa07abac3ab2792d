/** Export and import of lists: a record for each element, from left to right. */

import { printable } from '../../protocol/arguments.ts';
import { type Exporting, integerOf } from '../../protocol/kind_exchange.ts';
import { bytesOfReply, collectionExchange, type MakeRecord, Pager } from '../collection/exchange.ts';

export const LIST_EXCHANGE = collectionExchange({
  marker: 'list',
  sizeVerb: 'LLEN',
  parts: { element: (key, { word }) => ['RPUSH', key, word('element')] },
  exportMembers: exportElements,
});

/** Pages are read by index, so a push or pop at the left shifts the later ones. */
function* exportElements(key: Uint8Array, record: MakeRecord<'element'>, size: number): Exporting {
  const pager = new Pager();
  let pages = 0;
  for (let start = 0; start < size && !pager.wasShort; pages++) {
    const page = yield* pager.read((count) => ['LRANGE', key, String(start), String(start + count - 1)]);
    const records = page.map(bytesOfReply).map((element, at) => ({
      ...record('element', { element }),
      compared: [String(start + at), element],
    }));
    yield { records };
    start += page.length;
  }
  if (pages > 1 && integerOf((yield { ask: [['LLEN', key]] })[0]) !== size)
    yield {
      warning: `the list '${printable(key)}' changed while it was read: elements may be missing or repeated`,
    };
}
