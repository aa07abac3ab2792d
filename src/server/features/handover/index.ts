/** In a planned switch, sends the proxies' subscribers to the successor ahead of all publishers. */

import { feature } from '../feature.ts';
import { PUBSUB } from '../pubsub/index.ts';
import { Handover } from './handover.ts';

export const HANDOVER = feature({
  needs: ['clock', 'bus', 'shards', 'clients'],
  uses: [PUBSUB],
  start: (given) => ({ handover: new Handover(given) }),
  on: {
    retirement: ({ handover }) => handover.onRetirement(),
    stop: ({ handover }) => handover.stop(),
  },
});
