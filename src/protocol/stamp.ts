/** The one request that pub/sub puts into the log. */

import * as field from '../kv/requests/field_codecs.ts';
import { define } from './definition.ts';

declare module '../kv/requests/request.ts' {
  interface PointReads {
    /**
     * Answers its `seed`, and reads nothing. A session's transaction that publishes ends with one, so that the node can tell
     * a stored answer from a new one. The key only keeps the request in a shard of the transaction.
     */
    stamp: OfKeys & { readonly seed: number };
  }
}

export const STAMP = define('stamp', {
  is: 'point-read',
  fields: { ...field.ofKeys, seed: field.number },
  run: (_keys, { seed }) => ({ type: 'count', count: seed }),
});
