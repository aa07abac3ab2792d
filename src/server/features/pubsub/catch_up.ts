/** Sends a proxy the events that this node still owes it, and the messages up to an anchor. A relay without commands asks for that. */

import type { Clock, Timer } from '../../../io/clock.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import { RelayStatus } from '../../../wire/envelopedb_pb.ts';
import { STOPPING } from '../../cluster/routing/router_job.ts';
import type { Subscriber } from '../../connection/subscriber.ts';
import type { Notifications } from './notifications.ts';
import type { PubSub } from './pubsub.ts';

export interface CatchUpParts {
  readonly clock: Clock;
  readonly notifications: Notifications;
  readonly pubsub: PubSub;
}

/** A publisher may die with the messages of an anchor, so the proxy must get a new one after this time. */
const ANCHOR_WAIT_MS = 500;
const ANCHOR_LOOK_MS = 50;

/** Returns a function that ends the wait for the messages, if it still lasts. */
export function catchUp(
  { clock, notifications, pubsub }: CatchUpParts,
  subscriber: Subscriber,
  anchor: wire.Relay['anchor'],
  startedAtMs: number,
  done: (outcome: { anchor: wire.Relay['anchor'] } | { status: RelayStatus } | Result) => void,
): () => void {
  let pause: Timer | null = null;
  const look = (): void => {
    pause = null;
    if (pubsub.gaps.hasReached(anchor))
      notifications.catchUp(subscriber, (failure) =>
        failure === null ? pubsub.askForAnchor((next) => done({ anchor: next })) : done(failure),
      );
    else if (clock.monotonicMs() >= startedAtMs + ANCHOR_WAIT_MS) done({ status: RelayStatus.TIMED_OUT });
    else pause = clock.after(ANCHOR_LOOK_MS, look);
  };
  look();
  return () => {
    if (pause === null) return;
    pause.cancel();
    pause = null;
    done(STOPPING);
  };
}
