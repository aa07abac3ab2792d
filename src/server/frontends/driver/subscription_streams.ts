/**
 * The `Subscribe` streams of a driver's connection. Each is a subscriber of its own, and keeps its messages until it has
 * credit. Where a Redis client would be disconnected, only the stream ends. The driver then subscribes again and reports a gap.
 */

import type { Rights } from '../../../access/rights.ts';
import { Queue } from '../../../base/queue.ts';
import { size } from '../../../base/sizes.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { failureReply, OK, type Reply } from '../../../protocol/reply.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import { ErrorCode } from '../../../wire/envelopedb_pb.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { MEMORY_FULL } from '../../connection/client_memory.ts';
import { ALLOWANCE_BYTES } from '../../connection/read_admission.ts';
import { Subscriber, UNREAD_MESSAGE_BYTES_MAX } from '../../connection/subscriber.ts';
import { SUBSCRIPTION_BYTES_MAX, TOO_MANY } from '../../features/pubsub/pubsub_tasks.ts';
import { bytesOfSubscription } from '../../features/pubsub/subscriptions.ts';
import {
  type Body,
  errorBody,
  type Failure,
  type Problem,
  problemOfReply,
  refusal,
} from '../calls/errors.ts';
import type { FrontendParts } from '../conversation/frontend_parts.ts';
import type { Outlet } from './call_queues.ts';
import { FIRST_CREDIT, type StreamHost } from './streams.ts';

/** A response is full at this size. Each message counts as `MESSAGE_BYTES` beside its own. */
const RESPONSE_BYTES = size('driver-message-bytes', 256 * 1024, 300);
const MESSAGE_BYTES = 256;
/** The memory of a subscription beside its channels. */
const OVERHEAD_BYTES = 2048;
const MISSED: Problem = { code: ErrorCode.UNAVAILABLE, message: 'the node may have missed a message' };
const BEHIND: Problem = {
  code: ErrorCode.OVERLOADED,
  message: 'the subscriber has left too many messages unread',
};
const NOT_ALLOWED: Problem = {
  code: ErrorCode.DENIED,
  message: 'the user may no longer read these channels',
};

type Kept = Pick<Message, 'channel' | 'payload'>;

interface Subscription {
  readonly id: number;
  readonly scope: 'channel' | 'pattern';
  readonly subscriber: Subscriber;
  readonly messages: Queue<Kept>;
  /** The memory that it is counted as, without its messages. */
  readonly bytes: number;
  messageBytes: number;
  /** Its call has not ended. Its memory counts until then, even after a cancel. */
  isStarting: boolean;
  /** 0 until the stream's first response is sent. */
  credit: number;
  /** The rights that have last allowed its channels. */
  rights: Rights | null;
}

export class SubscriptionStreams {
  readonly #client: ClientState;
  readonly #parts: FrontendParts;
  readonly #host: StreamHost & Outlet;
  readonly #all = new Map<number, Subscription>();
  /** Those that may have both messages and credit. */
  readonly #ready = new Set<Subscription>();
  readonly #subscribers = new Set<Subscriber>();
  #bytes = 0;
  #messageBytes = 0;

  constructor(client: ClientState, parts: FrontendParts, host: StreamHost & Outlet) {
    this.#client = client;
    this.#parts = parts;
    this.#host = host;
    client.streamSubscribers = this.#subscribers;
  }

  get heldBytes(): number {
    return this.#bytes + this.#messageBytes;
  }

  has(id: number): boolean {
    return this.#all.has(id);
  }

  /** The request runs as the call `SUBSCRIBE` or `PSUBSCRIBE`, which checks the user's rights. */
  start(id: number, request: wire.Subscribe): void {
    const scope = request.patterns ? 'pattern' : 'channel';
    const bytes = request.channels.reduce(
      (sum, name) => sum + bytesOfSubscription(scope, name),
      OVERHEAD_BYTES,
    );
    if (this.#bytes + bytes > SUBSCRIPTION_BYTES_MAX) {
      this.#host.send(id, errorBody(refusal(problemOfReply(TOO_MANY as Failure))));
      return;
    }
    // The connection counts the memory.
    const holder = {
      heldBytes: 0,
      countedBytes: 0,
      isIdleSince: () => false,
      evict: () => this.#fail(one, MISSED),
    };
    const subscriber = new Subscriber(this.#client, holder);
    const one: Subscription = {
      id,
      scope,
      subscriber,
      messages: new Queue(),
      bytes,
      messageBytes: 0,
      isStarting: true,
      credit: 0,
      rights: null,
    };
    subscriber.sink = (message) => this.#keep(one, message);
    this.#all.set(id, one);
    this.#subscribers.add(subscriber);
    this.#bytes += bytes;
    const task = (names: readonly Uint8Array[], done: (reply: Reply) => void): void =>
      this.#parts.notifications.prepare(scope, names, (failure) =>
        done(failure === null ? this.#add(one, names) : plainAnswer(failure)),
      );
    const meaning = { ...this.#host.translator.subscription(request), task };
    this.#host.submit(one, meaning, (_call, body) => this.#onStarted(one, body));
  }

  addCredit(id: number, responses: number): void {
    const one = this.#all.get(id);
    if (one === undefined) return;
    one.credit += responses;
    this.#ready.add(one);
  }

  /** Sends what has credit. Call it in each turn of the connection. */
  pump(): void {
    for (const one of this.#ready) {
      while (one.credit > 0 && one.messages.size > 0) {
        if (!this.#host.hasRoom) return;
        if (this.#isAllowed(one)) this.#send(one);
        else this.#fail(one, NOT_ALLOWED);
      }
      this.#ready.delete(one);
    }
  }

  end(id: number): void {
    const one = this.#all.get(id);
    if (one === undefined) return;
    this.#all.delete(id);
    this.#subscribers.delete(one.subscriber);
    this.#ready.delete(one);
    this.#parts.pubsub.subscriptions.removeAll(one.subscriber);
    if (!one.isStarting) this.#bytes -= one.bytes;
    this.#messageBytes -= one.messageBytes;
    one.messages.clear();
  }

  endAll(): void {
    for (const id of this.#all.keys()) this.end(id);
  }

  #isLive(one: Subscription): boolean {
    return this.#all.get(one.id) === one;
  }

  #add(one: Subscription, names: readonly Uint8Array[]): Reply {
    const { clients, pubsub } = this.#parts;
    if (clients.memory.isFull && this.#bytes > ALLOWANCE_BYTES)
      return failureReply('overloaded', MEMORY_FULL);
    if (this.#isLive(one))
      for (const name of names) pubsub.subscriptions.add(one.subscriber, one.scope, name);
    return OK;
  }

  #onStarted(one: Subscription, body: Body): void {
    one.isStarting = false;
    if (!this.#isLive(one)) {
      this.#bytes -= one.bytes;
      return;
    }
    if (body.case === 'error') this.end(one.id);
    else one.credit += FIRST_CREDIT - 1;
    this.#host.send(one.id, body.case === 'error' ? body : { case: 'messages', value: {} });
  }

  #keep(one: Subscription, { channel, payload }: Message): void {
    const bytes = bytesOf({ channel, payload });
    if (one.messageBytes + bytes > UNREAD_MESSAGE_BYTES_MAX) {
      this.#parts.pubsub.delivery.counts.cutOff++;
      this.#fail(one, BEHIND);
      return;
    }
    // A view would keep all that the publisher's connection has received with it.
    one.messages.push({ channel: new Uint8Array(channel), payload: new Uint8Array(payload) });
    one.messageBytes += bytes;
    this.#messageBytes += bytes;
    this.#ready.add(one);
    this.#host.wake();
  }

  #isAllowed(one: Subscription): boolean {
    const { rights } = this.#client;
    if (rights === null) return false;
    if (rights === one.rights) return true;
    one.rights = rights;
    const names = [...one.subscriber.names[one.scope].values()];
    return (one.scope === 'pattern' ? rights.checkPatterns(names) : rights.checkChannels(names)) === null;
  }

  #send(one: Subscription): void {
    const messages: Kept[] = [];
    let bytes = 0;
    while (bytes < RESPONSE_BYTES.value) {
      const message = one.messages.shift();
      if (message === null) break;
      messages.push(message);
      bytes += bytesOf(message);
    }
    one.messageBytes -= bytes;
    this.#messageBytes -= bytes;
    one.credit--;
    this.#host.send(one.id, { case: 'messages', value: { messages } });
  }

  #fail(one: Subscription, problem: Problem): void {
    if (!this.#isLive(one)) return;
    this.end(one.id);
    this.#host.send(one.id, errorBody(refusal(problem)));
  }
}

function bytesOf({ channel, payload }: Kept): number {
  return MESSAGE_BYTES + channel.length + payload.length;
}
