/** Short cursors for SCAN and FT.AGGREGATE, which work at every node. */

import { feature } from '../feature.ts';
import { SCRIPTS } from '../scripts/index.ts';
import { USERS } from '../users/index.ts';
import { CursorExchange } from './cursor_exchange.ts';
import { lookupFor } from './cursor_lookup.ts';
import { CursorTable } from './cursor_table.ts';
import { HeldRows } from './held_rows.ts';
import { RowExchange } from './row_exchange.ts';

export const CURSORS = feature({
  needs: ['options', 'bus', 'clients'],
  uses: [SCRIPTS, USERS],
  start({ options: { random, clock }, bus, clients, users }) {
    const heldRows = new HeldRows(clock, clients.memory, users);
    const cursors = new CursorTable(random, heldRows);
    const exchange = new CursorExchange(cursors, bus, clock);
    return { cursors, exchange, heldRows, rowExchange: new RowExchange(cursors, heldRows, bus) };
  },
  info: ({ heldRows }) => ({ Memory: { cursor_rows_bytes: heldRows.heldBytes } }),
  prepare: (parts, _client, command) => lookupFor(parts, command),
  on: {
    linkUp: ({ exchange }, peer) => exchange.onLinkUp(peer),
    stop({ exchange, heldRows }) {
      exchange.stop();
      heldRows.stop();
    },
  },
});
