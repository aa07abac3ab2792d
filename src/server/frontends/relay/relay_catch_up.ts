/** A relay without commands asks for the events that this node still owes the proxy, and for the messages up to its anchor. */

import type { Timer } from '../../../io/clock.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import { RelayStatus } from '../../../wire/envelopedb_pb.ts';
import type { Subscriber } from '../../connection/subscriber.ts';
import type { RelayParts } from './relay_host.ts';

/** A publisher may die with the messages of an anchor, so the proxy must get a new one after this time. */
const ANCHOR_WAIT_MS = 500;
const ANCHOR_LOOK_MS = 50;

type Outcome = { anchor: wire.Relay['anchor'] } | { status: RelayStatus } | { readonly failure: Result };

export class CatchUp {
  readonly #parts: RelayParts;
  readonly #subscriber: Subscriber;
  readonly #anchor: wire.Relay['anchor'];
  readonly #deadlineMs: number;
  readonly #done: (outcome: Outcome) => void;
  /** Set while the node waits for the messages up to the anchor. */
  #pause: Timer | null = null;

  constructor(
    parts: RelayParts,
    subscriber: Subscriber,
    anchor: wire.Relay['anchor'],
    startedAtMs: number,
    done: (outcome: Outcome) => void,
  ) {
    this.#parts = parts;
    this.#subscriber = subscriber;
    this.#anchor = anchor;
    this.#deadlineMs = startedAtMs + ANCHOR_WAIT_MS;
    this.#done = done;
  }

  start(): void {
    const { clock, notifications, pubsub } = this.#parts;
    this.#pause = null;
    if (pubsub.gaps.hasReached(this.#anchor))
      notifications.catchUp(this.#subscriber, (failure) =>
        failure === null ? pubsub.askForAnchor((anchor) => this.#done({ anchor })) : this.#done({ failure }),
      );
    else if (clock.monotonicMs() >= this.#deadlineMs) this.#done({ status: RelayStatus.TIMED_OUT });
    else this.#pause = clock.after(ANCHOR_LOOK_MS, () => this.start());
  }

  /** Ends the wait for messages without calling `done`. Returns whether there was one. */
  interrupt(): boolean {
    if (this.#pause === null) return false;
    this.#pause.cancel();
    this.#pause = null;
    return true;
  }
}
