/** At revision 21, the end of an upgrade noted its index in each shard. Nothing reads that, but the entry must write the same. */

import { installOperation, operation } from '../../kv/operations/operation.ts';
import { OK } from '../../kv/requests/answers.ts';
import type { Index } from '../../log/entry.ts';

declare module '../../kv/records/live_keys.ts' {
  interface Catalogue {
    readonly unmarkedUpTo?: Index;
  }
}

declare module '../../kv/requests/request.ts' {
  interface LargeWrites {
    'note-unmarked': unknown;
  }
}

installOperation(
  operation('note-unmarked', {
    is: 'large-write',
    fields: {},
    apply({ store, keys }) {
      if (keys.state.catalogue.unmarkedUpTo === undefined)
        store.updateCatalogue({ unmarkedUpTo: keys.revision });
      return OK;
    },
  }),
);
