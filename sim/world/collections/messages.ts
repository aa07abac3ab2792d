/**
 * Pub/sub in the collections profiles. Requests publish unique messages, alone or beside their writes, and subscribers come and go
 * at any node. A message proves that its request has taken effect. So it ends that call in the history, and a read follows at once.
 * A subscriber that gets a message has got the earlier ones of its connection.
 */
import type { Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Answer, describeAnswer, isRefusal } from '../../spec/answer.ts';
import { publish } from '../../spec/collections/keyspace.ts';
import type { Request } from '../../spec/collections/model.ts';
import { LineClient } from '../clients/line_client.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';
import { describeCall, type RecordedCall } from './history.ts';
import { answerOf, knownMachines, textOf } from './wire.ts';

const SUBSCRIBERS = 2;
/** Each matches every message of `PUBLISH` once. */
const SUBSCRIPTIONS = [
  ['SUBSCRIBE', 'news', 'notes'],
  ['PSUBSCRIBE', 'n*s'],
];
const CHANNELS = ['news', 'news', 'notes'];

interface Published {
  readonly call: RecordedCall;
  readonly channel: string;
  /** Rises in the order of sending. */
  readonly serial: number;
  isDelivered: boolean;
}

export interface Subscriber {
  readonly line: LineClient;
  readonly received: Published[];
  isSubscribed: boolean;
  /** The serial of the first message that was sent after the subscription was confirmed. */
  firstSerial: number;
}

export class Messages {
  /** Called at the first delivery of a message whose request has no answer yet. */
  onEarlyDelivery: (call: RecordedCall) => void = () => {};
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #network: Network;
  readonly #published = new Map<string, Published>();
  #subscribers: Subscriber[] = [];
  #count = 0;

  constructor(world: WorldState) {
    this.#world = world;
    this.#random = world.random.fork('messages');
    this.#network = world.attachOutside('subscribers');
  }

  /** Adds messages to some requests, and replaces a few commands by one. */
  addTo(request: Request): Request {
    const random = this.#random;
    if (request.form === 'command') return random.chance(40) ? this.alone() : request;
    const steps = [...request.steps];
    for (let left = random.pick([0, 1, 1, 2]); left > 0; left--)
      steps.splice(random.below(steps.length + 1), 0, ...this.alone().steps);
    return { ...request, steps };
  }

  alone(): Request {
    return {
      form: 'command',
      steps: [publish('PUBLISH', this.#random.pick(CHANNELS), `message${++this.#count}`)],
    };
  }

  note(call: RecordedCall): void {
    for (const { words } of call.request.steps)
      if (words[0] === 'PUBLISH')
        this.#published.set(words[2], {
          call,
          channel: words[1],
          serial: this.#published.size,
          isDelivered: false,
        });
  }

  /** Replaces subscribers that have lost their node, and now and then one that has not. */
  step(): void {
    for (const { line } of this.#subscribers) if (this.#random.chance(50)) line.endSending();
    this.#subscribers = this.#subscribers.filter(({ line }) => !line.isClosed);
    if (this.#subscribers.length < SUBSCRIBERS) this.subscribe(this.#random.pick(knownMachines(this.#world)));
  }

  subscribe({ host }: Machine): Subscriber {
    const line = new LineClient(this.#network, host, textOf([this.#random.pick(SUBSCRIPTIONS)]));
    const subscriber = { line, received: [], isSubscribed: false, firstSerial: 0 };
    line.onData = () => {
      for (const reply of line.answers.splice(0)) this.#take(subscriber, answerOf(reply));
    };
    this.#subscribers.push(subscriber);
    return subscriber;
  }

  leave(): void {
    for (const { line } of this.#subscribers.splice(0)) line.leave();
  }

  /** Call it once all answers are in. */
  check(): void {
    for (const { call, isDelivered } of this.#published.values()) {
      if (
        isDelivered &&
        (call.isRefused || call.request.form === 'failing script' || isRefusal(call.answer ?? null))
      )
        this.#fail('was delivered, although its request has failed', call);
    }
  }

  #take(subscriber: Subscriber, answer: Answer): void {
    if (isRefusal(answer)) {
      subscriber.line.isClosed = true;
      subscriber.line.leave();
      return;
    }
    const items: readonly Answer[] = Array.isArray(answer) ? answer : [];
    if (String(items[0]).endsWith('subscribe')) {
      subscriber.isSubscribed = true;
      subscriber.firstSerial = this.#published.size;
      return;
    }
    const message = this.#published.get(String(items.at(-1)));
    if (message === undefined || message.channel !== items.at(-2)) {
      this.#world.fail('messages', `nobody has published ${describeAnswer(answer)}`);
      return;
    }
    const { call } = message;
    if (subscriber.received.includes(message)) this.#fail('was delivered twice', call);
    const later = subscriber.received.find((other) => mustPrecede(message, other));
    if (later !== undefined) this.#fail(`was delivered after one of ${describeCall(later.call)}`, call);
    for (const earlier of this.#published.values()) {
      const isDue =
        earlier.isDelivered && earlier.serial >= subscriber.firstSerial && mustPrecede(earlier, message);
      if (isDue && !subscriber.received.includes(earlier))
        this.#fail('was missed by a subscriber that stayed connected', earlier.call);
    }
    subscriber.received.push(message);
    message.isDelivered = true;
    if (Number.isFinite(call.endUs)) return;
    call.endUs = this.#world.scheduler.nowUs;
    this.onEarlyDelivery(call);
  }

  #fail(what: string, call: RecordedCall): void {
    this.#world.fail('messages', `a message ${what}: ${describeCall(call)}`);
  }
}

/** Messages keep their order within a request and within a connection. */
function mustPrecede({ call, serial }: Published, other: Published): boolean {
  const hasSameSource =
    call === other.call || (call.connection !== null && call.connection === other.call.connection);
  return hasSameSource && serial < other.serial;
}
