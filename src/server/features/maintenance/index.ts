/** The operator's commands for shards, members, upgrades and this node's tables. `protocol/member_commands.ts` has the row of MEMBER. */

import { family } from '../../../protocol/definition.ts';
import { ADMIN, immediateCommand, task } from '../../../protocol/node_commands.ts';
import { failureReply, OK } from '../../../protocol/reply.ts';
import { feature, type Services, type TaskHandler } from '../feature.ts';
import { finishUpgrade } from './finish_upgrade.ts';
import { memberInquiry } from './member_inquiry.ts';
import { SHARD_HANDLERS, SHARD_TASKS } from './shard_commands.ts';
import { StopCheck } from './stop_check.ts';

export const MAINTENANCE = feature({
  needs: ['shards', 'groups'],
  start: ({ shards, groups }) => ({ stopCheck: new StopCheck(shards, groups) }),
  commands: {
    SHARD: {
      group: 'replication',
      help: ['LIST|STATUS|SPLIT|MOVE|REBALANCE|SET [argument...]', 'The shards of the cluster'],
      ...family('admin', {
        LIST: immediateCommand('shard|list', ADMIN),
        STATUS: task('shard|status', { ...ADMIN, users: 'current', isRepeatable: true }),
        SPLIT: task('shard|split', { ...ADMIN, users: 'current' }, 1, 2),
        MOVE: task('shard|move', { ...ADMIN, users: 'current' }, 3),
        REBALANCE: task('shard|rebalance', { ...ADMIN, users: 'current' }),
        SET: task('shard|set', { ...ADMIN, users: 'current' }, 2),
      }),
    },
    MERGE: {
      group: 'server',
      help: ['', 'Merges the tables of this node'],
      ...task('merge', { ...ADMIN, isRepeatable: true }),
    },
    FLUSH: {
      group: 'server',
      help: ['', 'Flushes the memtable of this node'],
      ...task('flush', { ...ADMIN, isRepeatable: true }),
    },
  },
  handlers: SHARD_HANDLERS,
  tasks: {
    ...SHARD_TASKS,
    'member|finishupgrade': finishUpgrade,
    'member|inquire': memberInquiry,
    merge: onEachStore('merge'),
    flush: onEachStore('flush'),
  },
});

/** Acts only on this node's stores, one after the other, and is not replicated. */
function onEachStore(verb: 'merge' | 'flush'): TaskHandler<Pick<Services, 'shards'>> {
  return (_none, _client, { shards: { first, map } }, done) => {
    const shards = [...map.all];
    const next = (error: Error | null): void => {
      let shard = shards.shift();
      while (shard?.hosted === null) shard = shards.shift();
      if (error !== null) done(failureReply('internal', error.message));
      else if (shard === undefined) done(OK);
      else shard.hosted?.store[verb](next);
    };
    first.store[verb](next);
  };
}
