/** Lets commands wait: BLPOP and its relatives for an element, FEED for a change. The kinds define those commands. */

import { feature } from '../feature.ts';
import { BlockedClients } from './blocked_clients.ts';
import { FeedWaits } from './feed_wait.ts';
import { KeyWatches } from './key_watches.ts';

/** Where a frontend lets a command wait. */
export interface Waits {
  readonly blocked: BlockedClients;
  readonly feedWaits: FeedWaits;
}

export const BLOCKING = feature({
  needs: ['options', 'bus', 'shards', 'groups', 'onFailure'],
  start({ options: { id, clock, random }, bus, shards, groups, onFailure }) {
    const watches = new KeyWatches({ id, clock, groups, bus });
    return {
      watches,
      blocked: new BlockedClients({ clock, shards, random, watches, onFailure }),
      feedWaits: new FeedWaits(clock, shards),
    };
  },
  info: ({ blocked }) => ({ Clients: { blocked_clients: blocked.count } }),
  on: {
    group({ watches, options, onFailure }, hosted) {
      const { group, store, stateMachine, replica } = hosted;
      stateMachine.onKeyWritten = (key) => watches.noteWrite(group, key, store.appliedIndex);
      replica.useGate(watches.post.open(hosted, options, onFailure));
    },
    moment({ watches }) {
      for (const name of watches.local.keys()) watches.onWritten(name, 'nearest');
    },
    stop({ feedWaits, blocked }) {
      feedWaits.stop();
      blocked.stop();
    },
  },
});
