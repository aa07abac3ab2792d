/** CLIENT TRACKING: tells clients when keys that they have cached change. `client_list` has the row of CLIENT. */

import { feature } from '../feature.ts';
import { Tracking } from './tracking.ts';
import { clientTracking, TRACKING_HANDLERS } from './tracking_commands.ts';

export const TRACKING = feature({
  needs: ['options', 'shards', 'clients'],
  start: (given) => ({ tracking: new Tracking(given) }),
  handlers: TRACKING_HANDLERS,
  tasks: { 'client|tracking': clientTracking },
  info: ({ tracking }) => ({ Clients: { tracking_clients: tracking.clients } }),
  on: {
    clientReset: ({ tracking }, client) => tracking.turnOff(client),
    rightsChange: ({ tracking }, client) => tracking.onRightsChanged(client),
    moment: ({ tracking }, early) => tracking.onEarlyChanges(early),
    stop: ({ tracking }) => tracking.stop(),
  },
});
