/**
 * Produces events to one Kafka topic. A key's messages go to the partition that Kafka's Java client would choose.
 *
 * One request is in flight at a time, and `write` returns when all replicas in sync have it. The client repeats a request under
 * the same sequence numbers, so a broker drops a late copy. When the client gives up, a new producer sends the request again,
 * which may repeat messages but never lets a later one overtake.
 */
import { formatAddress } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import type { Steps } from '../../io/steps.ts';
import { describeKey } from '../describe_key.ts';
import type { KeyEvent, StreamEvent } from '../stream/event.ts';
import { pauseMsAfter, retrying, type Target, type TargetContext, Trouble } from '../target.ts';
import { MessageFormat } from './debezium.ts';
import { type KafkaClient, KafkaFailure, type KafkaMessage, type KafkaProducer } from './kafka_client.ts';
import type { KafkaPlace } from './kafka_url.ts';

export interface KafkaOptions extends Pick<KafkaPlace, 'brokers' | 'topic'> {
  readonly client: KafkaClient;
  /** Of this program. */
  readonly version: string;
  readonly hasSchemas: boolean;
}

interface Message extends KafkaMessage {
  readonly event: StreamEvent;
}

/** An operator may change the topic's settings while the stream runs. */
const SETTINGS_MS = 60_000;
/** Below Kafka's default for `max.message.bytes`, which limits a whole batch. */
const BATCH_BYTES_MAX = 1_000_000;
/** At least the header of a batch and the framing of one record. */
const FRAMING_BYTES = 100;
/** The client never wraps a partition's sequence number, which has 31 bits. A new producer begins at 0. */
const PRODUCER_MESSAGES_MAX = size('kafka-producer-messages', 2 ** 30, 2);
const TOO_LARGE = /^(MESSAGE_TOO_LARGE|RECORD_LIST_TOO_LARGE)$/;
/** The errors that need a person. A missing topic is not one, since a broker that has just started may not know it yet. */
const FINAL =
  /_AUTHORIZATION_FAILED$|^(SASL_AUTHENTICATION_FAILED|UNSUPPORTED_SASL_MECHANISM|ILLEGAL_SASL_STATE|INVALID_TOPIC_EXCEPTION|INVALID_RECORD|POLICY_VIOLATION)$/;

export class KafkaTarget implements Target {
  readonly #options: KafkaOptions;
  readonly #context: TargetContext;
  readonly #format: MessageFormat;
  #partitions = 0;
  #producer: KafkaProducer | null = null;
  /** How many messages it has sent. */
  #produced = 0;
  /** Infinite if the user may not read the topic's settings. */
  #messageBytesMax = Number.POSITIVE_INFINITY;
  #batchBytesMax = BATCH_BYTES_MAX;
  #isCompacted = false;
  /** When to read the topic's settings again. Infinite if the user may not. */
  #settingsDueMs = 0;

  private constructor(options: KafkaOptions, context: TargetContext) {
    this.#options = options;
    this.#context = context;
    this.#format = new MessageFormat({ ...options, name: options.topic });
  }

  /** Waits for the topic, which the brokers create if they are set to. @throws EnvelopeError `TARGET` */
  static *open(options: KafkaOptions, context: TargetContext): Steps<KafkaTarget> {
    const target = new KafkaTarget(options, context);
    yield* retrying(context, () => target.#readSettings());
    return target;
  }

  *write(events: readonly StreamEvent[]): Steps<void> {
    if (this.#context.clock.monotonicMs() > this.#settingsDueMs)
      yield* retrying(this.#context, () => this.#readSettings());
    const messages = events.flatMap((event) =>
      event.key === null ? this.#noticesOf(event) : this.#messagesOf(event),
    );
    for (let sent = 0; sent < messages.length;)
      sent += yield* retrying(this.#context, () => this.#sendBatch(messages, sent));
  }

  *confirm(): Steps<void> {}

  close(): void {
    this.#producer?.close();
    this.#producer = null;
    this.#produced = 0;
  }

  #messagesOf(event: KeyEvent): Message[] {
    if (this.#isCompacted && (event.continues || (event.op === 'update' && event.after === null)))
      throw this.#error(
        `the topic is compacted, which keeps only a key's last message, but an event of ${describeKey(event)} has only a part of a ${event.type}: set the topic's cleanup.policy to delete`,
      );
    const key = Buffer.from(this.#format.key(event));
    const value = Buffer.from(this.#format.value(event, this.#wallMs()));
    const message = { key, value, event };
    return event.op === 'delete' ? [message, { key, event }] : [message];
  }

  /** A consumer may read only some partitions, so each gets the end of the snapshot. */
  #noticesOf(event: Exclude<StreamEvent, KeyEvent>): Message[] {
    if (event.op === 'drop') return [];
    const names = { [event.op]: 'name' in event ? event.name : true, bucket: event.bucket };
    const [key, value] = [JSON.stringify(names), this.#format.notice(event, this.#wallMs())].map((text) =>
      Buffer.from(text),
    );
    const message = { key, value, event };
    if (event.op !== 'snapshot-end') return [message];
    return Array.from({ length: this.#partitions }, (_none, partition) => ({ ...message, partition }));
  }

  /** Returns how many messages it has sent. */
  *#sendBatch(all: readonly Message[], from: number): Steps<number> {
    let bytes = bytesOf(all[from]);
    if (bytes - FRAMING_BYTES > this.#messageBytesMax) throw this.#tooLarge(all[from]);
    let to = from + 1;
    while (to < all.length && bytes + bytesOf(all[to]) <= this.#batchBytesMax) bytes += bytesOf(all[to++]);
    this.#producer ??= this.#options.client.newProducer((failure, earlierFailures) => {
      this.#context.onTrouble(new Trouble(this.#describe(failure.message)));
      return pauseMsAfter(earlierFailures);
    });
    try {
      yield* this.#producer.send(all.slice(from, to));
      this.#produced += to - from;
      if (this.#produced >= PRODUCER_MESSAGES_MAX.value) this.close();
      return to - from;
    } catch (error) {
      this.close();
      if (!(error instanceof KafkaFailure && error.has(TOO_LARGE))) throw this.#failure(error);
      if (to - from === 1) throw this.#tooLarge(all[from]);
      this.#batchBytesMax = bytes >> 1;
      return 0;
    }
  }

  *#readSettings(): Steps<void> {
    const [{ client, topic }, { clock, warn }] = [this.#options, this.#context];
    try {
      const { partitions, settings } = yield* client.readTopic(
        this.#settingsDueMs === 0 ? 'create' : 'leave',
      );
      this.#partitions = partitions;
      this.#settingsDueMs = settings === null ? Infinity : clock.monotonicMs() + SETTINGS_MS;
      if (settings === null)
        return warn(
          `the brokers do not tell this user the settings of the topic ${topic}: make sure that its cleanup.policy is delete, or allow DescribeConfigs`,
        );
      this.#isCompacted = settings.get('cleanup.policy')?.includes('compact') === true;
      this.#messageBytesMax = Number(settings.get('max.message.bytes') ?? Number.POSITIVE_INFINITY);
      this.#batchBytesMax = Math.min(BATCH_BYTES_MAX, this.#messageBytesMax);
    } catch (error) {
      throw this.#failure(error);
    }
  }

  #wallMs(): number {
    return Math.floor(this.#context.clock.wallMs());
  }

  #tooLarge(message: Message): EnvelopeError {
    return this.#error(
      `an event of ${message.event.key === null ? 'a definition' : describeKey(message.event)} is too large: raise the topic's max.message.bytes to at least ${bytesOf(message)} and start again. No event is lost`,
    );
  }

  #failure(error: unknown): unknown {
    if (!(error instanceof KafkaFailure)) return error;
    return error.has(FINAL) ? this.#error(error.message) : new Trouble(this.#describe(error.message));
  }

  #error(why: string): EnvelopeError {
    return new EnvelopeError('TARGET', this.#describe(why));
  }

  #describe(why: string): string {
    const { brokers, topic } = this.#options;
    return `the Kafka topic ${topic} at ${brokers.map(formatAddress).join()}: ${why}`;
  }
}

function bytesOf({ key, value }: Message): number {
  return FRAMING_BYTES + key.length + (value?.length ?? 0);
}
