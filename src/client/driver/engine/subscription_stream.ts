/** A subscription that starts again when its node fails, and then reports a gap. */
import type { Outcome } from '../../../base/errors.ts';
import type { ChannelMessage, Messages } from '../../../wire/envelopedb_pb.ts';
import type { Call } from './call.ts';
import type { Engine } from './engine.ts';
import { Inbox, type Reader, type Stream } from './inbox.ts';
import type { Fields } from './requests.ts';

export type SubscriptionItem = ChannelMessage | 'gap';

export class SubscriptionStream implements Stream<SubscriptionItem> {
  readonly #inbox = new Inbox<SubscriptionItem>();
  readonly #call: Call<'subscribe'>;
  #onStarted: ((error: Error | null) => void) | null;

  /** @param timeoutMs Applies until `onStarted` is called, which happens at the first response or error. */
  constructor(
    engine: Engine,
    value: Fields<'subscribe'>,
    timeoutMs: number,
    onStarted: (error: Error | null) => void,
  ) {
    this.#onStarted = onStarted;
    this.#call = engine.call({ case: 'subscribe', value }, { timeoutMs }, (outcome: Outcome<Messages>) =>
      this.#onOutcome(outcome),
    );
  }

  next(reader: Reader<SubscriptionItem>): void {
    this.#inbox.next(reader);
  }

  close(error?: Error): void {
    this.#call.cancel();
    this.#inbox.close(error);
  }

  #onOutcome(outcome: Outcome<Messages>): void {
    const onStarted = this.#onStarted;
    this.#onStarted = null;
    if (outcome.ok) {
      const { messages } = outcome.value;
      const { attempts } = this.#call;
      this.#call.restartTimeout(Number.POSITIVE_INFINITY);
      // Only the first response of an attempt is empty.
      const isGap = messages.length === 0 && onStarted === null;
      this.#inbox.push(isGap ? ['gap'] : messages, () => this.#call.credit(attempts));
    } else this.#inbox.end(outcome.error);
    onStarted?.(outcome.ok ? null : outcome.error);
  }
}
