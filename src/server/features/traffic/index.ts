/** Finds this node's hot keys and big keys. */

import { ADMIN, familyWithHelp, immediateCommand, task } from '../../../protocol/node_commands.ts';
import { replicasWithKeys } from '../../cluster/placement/shard_status.ts';
import { feature } from '../feature.ts';
import { USERS } from '../users/index.ts';
import { BigKeys } from './big_keys.ts';
import { Traffic } from './traffic.ts';
import { TRAFFIC_HANDLERS, trafficBigKeys } from './traffic_commands.ts';

export const TRAFFIC = feature({
  needs: ['clock', 'shards'],
  uses: [USERS],
  start: ({ clock, shards }) => ({
    traffic: new Traffic(clock),
    bigKeys: new BigKeys(() => replicasWithKeys(shards), clock),
  }),
  commands: {
    TRAFFIC: {
      group: 'server',
      help: ['KEYS|BIGKEYS|SLOTS|WALK [count]', 'The hot keys, big keys and load by slot of this node'],
      ...familyWithHelp('TRAFFIC', 'admin', {
        KEYS: immediateCommand('traffic|keys', { ...ADMIN, showsKeys: true }, 0, 1),
        BIGKEYS: task('traffic|bigkeys', { ...ADMIN, showsKeys: true, isRepeatable: true }, 0, 1),
        SLOTS: immediateCommand('traffic|slots', ADMIN),
        WALK: immediateCommand('traffic|walk', ADMIN),
      }),
    },
  },
  handlers: TRAFFIC_HANDLERS,
  tasks: { 'traffic|bigkeys': trafficBigKeys },
  on: {
    result: ({ traffic }, request, result) => traffic.onAnswered(request, result),
    stop: ({ bigKeys }) => bigKeys.stop(),
  },
});
