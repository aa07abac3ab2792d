/** Counts the queries, cursors and errors of search at this node. */

import { CURSORS } from '../cursors/index.ts';
import { feature } from '../feature.ts';
import { localCatalogue } from './local_catalogue.ts';
import { UseCounts } from './use_counts.ts';

export const SEARCH_USE = feature({
  needs: ['clock', 'shards', 'limits'],
  uses: [CURSORS],
  start({ clock, shards, limits, cursors }) {
    const searchUse = new UseCounts(clock, cursors, () => localCatalogue(shards));
    limits.searchUse = searchUse;
    return { searchUse };
  },
  on: { errorReply: ({ searchUse }, command, start) => searchUse.onError(command, start) },
});
