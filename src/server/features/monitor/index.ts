/** MONITOR. */

import { ADMIN, task } from '../../../protocol/node_commands.ts';
import { feature } from '../feature.ts';
import { Monitors } from './monitors.ts';

export const MONITOR = feature({
  needs: ['options', 'clients', 'limits'],
  start({ options, clients, limits }) {
    const monitors = new Monitors(options, (outlet) => clients.memory.update(outlet));
    limits.tap = monitors;
    return { monitors };
  },
  commands: {
    MONITOR: {
      group: 'server',
      help: ['', 'Shows the commands that this node receives'],
      ...task('monitor', { ...ADMIN, users: 'known', isDirect: true }),
    },
  },
  tasks: {
    monitor: (_none, client, { monitors, clients }, done) =>
      done(monitors.add(client, clients.sessions.get(client))),
  },
  on: {
    command({ monitors }, client, command) {
      if (monitors.isOn) monitors.onCommand(client, command);
    },
    clientReset: ({ monitors }, client) => monitors.remove(client),
  },
});
