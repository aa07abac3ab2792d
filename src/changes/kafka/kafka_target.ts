/**
 * Produces events to one Kafka topic. A key's messages go to the partition that Kafka's Java client would choose.
 *
 * One request is in flight at a time, and `write` returns when all replicas in sync have it. The client repeats a request under
 * the same sequence numbers, so a broker drops a late copy. When the client gives up, a new producer sends the request again,
 * which may repeat messages but never lets a later one overtake.
 */
import { isIP } from 'node:net';
import { formatAddress } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { size } from '../../base/sizes.ts';
import { describeKey } from '../describe_key.ts';
import type { KeyEvent, StreamEvent } from '../stream/event.ts';
import { pauseMsAfter, retrying, type Target, type TargetContext, Trouble } from '../target.ts';
import { MessageFormat } from './debezium.ts';
import { Admin, ConfigResourceTypes, compatibilityPartitioner, Producer } from './kafka_library.ts';
import type { KafkaPlace } from './kafka_url.ts';

export interface KafkaOptions extends KafkaPlace {
  readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512';
  /** Of this program. */
  readonly version: string;
  readonly hasSchemas: boolean;
}

interface Message {
  readonly topic: string;
  readonly key: Buffer;
  /** A tombstone has none. */
  readonly value?: Buffer;
  /** By default its key decides. */
  readonly partition?: number;
  readonly event: StreamEvent;
}

interface Cause {
  readonly message: string;
  /** The name of an error of Kafka's protocol. */
  readonly apiId?: string;
  /** The client's own. */
  readonly code?: string;
  readonly serverErrorMessage?: string | null;
}

const ACKS_OF_ALL = -1;
/** How long a leader waits for its replicas. The client waits longer, so that it hears the outcome. */
const REPLICATION_MS = 30_000;
const REQUEST_MS = 40_000;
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
  #producer: Producer | null = null;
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
  static async open(options: KafkaOptions, context: TargetContext): Promise<KafkaTarget> {
    const target = new KafkaTarget(options, context);
    await retrying(context, () => target.#readSettings());
    return target;
  }

  async write(events: readonly StreamEvent[]): Promise<void> {
    if (performance.now() > this.#settingsDueMs) await retrying(this.#context, () => this.#readSettings());
    const messages = events.flatMap((event) =>
      event.key === null ? this.#noticesOf(event) : this.#messagesOf(event),
    );
    for (let sent = 0; sent < messages.length;)
      sent += await retrying(this.#context, () => this.#sendBatch(messages, sent));
  }

  async confirm(): Promise<void> {}

  async close(): Promise<void> {
    const producer = this.#producer;
    this.#producer = null;
    this.#produced = 0;
    await producer?.close().catch(() => {});
  }

  #messagesOf(event: KeyEvent): Message[] {
    const { topic } = this.#options;
    if (this.#isCompacted && (event.continues || (event.op === 'update' && event.after === null)))
      throw this.#error(
        `the topic is compacted, which keeps only a key's last message, but an event of ${describeKey(event)} has only a part of a ${event.type}: set the topic's cleanup.policy to delete`,
      );
    const key = Buffer.from(this.#format.key(event));
    const value = Buffer.from(this.#format.value(event, Date.now()));
    const message = { topic, key, value, event };
    return event.op === 'delete' ? [message, { topic, key, event }] : [message];
  }

  /** A consumer may read only some partitions, so each gets the end of the snapshot. */
  #noticesOf(event: Exclude<StreamEvent, KeyEvent>): Message[] {
    if (event.op === 'drop') return [];
    const names = { [event.op]: 'name' in event ? event.name : true, bucket: event.bucket };
    const [key, value] = [JSON.stringify(names), this.#format.notice(event, Date.now())].map((text) =>
      Buffer.from(text),
    );
    const message = { topic: this.#options.topic, key, value, event };
    if (event.op !== 'snapshot-end') return [message];
    return Array.from({ length: this.#partitions }, (_none, partition) => ({ ...message, partition }));
  }

  /** Returns how many messages it has sent. */
  async #sendBatch(all: readonly Message[], from: number): Promise<number> {
    let bytes = bytesOf(all[from]);
    if (bytes - FRAMING_BYTES > this.#messageBytesMax) throw this.#tooLarge(all[from]);
    let to = from + 1;
    while (to < all.length && bytes + bytesOf(all[to]) <= this.#batchBytesMax) bytes += bytesOf(all[to++]);
    this.#producer ??= new Producer({
      ...this.#clientOptions(),
      idempotent: true,
      partitioner: compatibilityPartitioner,
      retries: Number.MAX_SAFE_INTEGER,
      retryDelay: (_client, _operation, attempt, _retries, error) => {
        this.#context.onTrouble(new Trouble(this.#describe(causesOf(error))));
        return pauseMsAfter(attempt - 1);
      },
    });
    try {
      await this.#producer.send({ messages: all.slice(from, to), acks: ACKS_OF_ALL });
      this.#produced += to - from;
      if (this.#produced >= PRODUCER_MESSAGES_MAX.value) await this.close();
      return to - from;
    } catch (error) {
      await this.close();
      const causes = causesOf(error);
      if (!hasError(causes, TOO_LARGE)) throw this.#failure(causes);
      if (to - from === 1) throw this.#tooLarge(all[from]);
      this.#batchBytesMax = bytes >> 1;
      return 0;
    }
  }

  async #readSettings(): Promise<void> {
    const { topic } = this.#options;
    const admin = new Admin({ ...this.#clientOptions(), retries: 0 });
    const close = (): Promise<void> => admin.close().catch(() => {});
    this.#context.signal.addEventListener('abort', close);
    let exists = false;
    try {
      const { topics } = await admin.metadata({
        topics: [topic],
        autocreateTopics: this.#settingsDueMs === 0,
      });
      this.#partitions = topics.get(topic)?.partitionsCount ?? 1;
      exists = true;
      const resource = { resourceType: ConfigResourceTypes.TOPIC, resourceName: topic };
      const [{ configs }] = await admin.describeConfigs({ resources: [resource] });
      const setting = (name: string) => configs.find((config) => config.name === name)?.value;
      this.#isCompacted = setting('cleanup.policy')?.includes('compact') === true;
      this.#messageBytesMax = Number(setting('max.message.bytes') ?? Number.POSITIVE_INFINITY);
      this.#batchBytesMax = Math.min(BATCH_BYTES_MAX, this.#messageBytesMax);
      this.#settingsDueMs = performance.now() + SETTINGS_MS;
    } catch (error) {
      const causes = causesOf(error);
      const isLacking = causes.some(({ code }) => code === 'PLT_KFK_UNSUPPORTED_API');
      if (!exists || !(isLacking || hasError(causes, /_AUTHORIZATION_FAILED$|^UNSUPPORTED_VERSION$/)))
        throw this.#failure(causes);
      this.#settingsDueMs = Infinity;
      this.#context.warn(
        `the brokers do not tell this user the settings of the topic ${topic}: make sure that its cleanup.policy is delete, or allow DescribeConfigs`,
      );
    } finally {
      this.#context.signal.removeEventListener('abort', close);
      await close();
    }
  }

  #clientOptions() {
    const { brokers, access, mechanism } = this.#options;
    const { user, password, tls } = access;
    const pem = (value?: string | Uint8Array) => (value === undefined ? value : Buffer.from(value));
    return {
      clientId: 'envelopedb',
      bootstrapBrokers: [...brokers],
      timeout: REPLICATION_MS,
      requestTimeout: REQUEST_MS,
      ...(tls && {
        tls: { ca: pem(tls.ca), cert: pem(tls.cert), key: pem(tls.key) },
        // Hosted brokers are told apart by the name in the handshake, which must not be an IP address.
        tlsServerName: brokers.every(({ host }) => isIP(host) === 0),
      }),
      ...(user && password && { sasl: { mechanism, username: user, password } }),
    };
  }

  #tooLarge(message: Message): EnvelopeError {
    return this.#error(
      `an event of ${message.event.key === null ? 'a definition' : describeKey(message.event)} is too large: raise the topic's max.message.bytes to at least ${bytesOf(message)} and start again. No event is lost`,
    );
  }

  #failure(causes: readonly Cause[]): Error {
    const message = this.#describe(causes);
    return hasError(causes, FINAL) ? new EnvelopeError('TARGET', message) : new Trouble(message);
  }

  #error(why: string): EnvelopeError {
    return new EnvelopeError('TARGET', this.#describe([{ message: why }]));
  }

  #describe(causes: readonly Cause[]): string {
    const { brokers, topic } = this.#options;
    const texts = new Set(causes.map((cause) => cause.serverErrorMessage || cause.message));
    return `the Kafka topic ${topic} at ${brokers.map(formatAddress).join()}: ${[...texts].join('; ')}`;
  }
}

function bytesOf({ key, value }: Message): number {
  return FRAMING_BYTES + key.length + (value?.length ?? 0);
}

/** The client wraps its errors in several layers. Only the innermost say what has happened. */
function causesOf(error: unknown): Cause[] {
  if (!(error instanceof Error)) return [{ message: String(error) }];
  const inner = [...(error instanceof AggregateError ? error.errors : []), error.cause].filter(Boolean);
  return inner.length === 0 ? [error] : inner.flatMap(causesOf);
}

function hasError(causes: readonly Cause[], names: RegExp): boolean {
  return causes.some(({ apiId }) => apiId !== undefined && names.test(apiId));
}
