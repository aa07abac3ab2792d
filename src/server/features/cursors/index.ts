/** Short cursors for SCAN, which work at every node. */

import { feature } from '../feature.ts';
import { SCRIPTS } from '../scripts/index.ts';
import { CursorExchange } from './cursor_exchange.ts';
import { lookupFor } from './cursor_lookup.ts';
import { CursorTable } from './cursor_table.ts';

export const CURSORS = feature({
  needs: ['options', 'bus'],
  uses: [SCRIPTS],
  start({ options: { random, clock }, bus }) {
    const cursors = new CursorTable(random);
    return { cursors, exchange: new CursorExchange(cursors, bus, clock) };
  },
  prepare: (parts, _client, command) => lookupFor(parts, command),
  on: {
    linkUp: ({ exchange }, peer) => exchange.onLinkUp(peer),
    stop: ({ exchange }) => exchange.stop(),
  },
});
