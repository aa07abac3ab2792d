/** The real `KafkaClient`, over the library's promises. */
import { isIP } from 'node:net';
import { resultOf, type Steps } from '../../io/steps.ts';
import { type KafkaClient, KafkaFailure, type KafkaProducer, type Topic } from './kafka_client.ts';
import { Admin, ConfigResourceTypes, compatibilityPartitioner, Producer } from './kafka_library.ts';
import type { KafkaPlace } from './kafka_url.ts';

export interface LibraryOptions extends KafkaPlace {
  readonly mechanism: 'PLAIN' | 'SCRAM-SHA-256' | 'SCRAM-SHA-512';
}

interface Cause {
  readonly message: string;
  /** The name of an error of Kafka's protocol. */
  readonly apiId?: string;
  /** The library's own. */
  readonly code?: string;
  readonly serverErrorMessage?: string | null;
}

const ACKS_OF_ALL = -1;
/** How long a leader waits for its replicas. The client waits longer, so that it hears the outcome. */
const REPLICATION_MS = 30_000;
const REQUEST_MS = 40_000;

export class LibraryClient implements KafkaClient {
  readonly #options: LibraryOptions;
  readonly #signal: AbortSignal;

  /** @param signal Ends a `readTopic`. */
  constructor(options: LibraryOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
  }

  readTopic(missing: 'create' | 'leave'): Steps<Topic> {
    return awaiting(() => this.#readTopic(missing));
  }

  newProducer(onRetry: Parameters<KafkaClient['newProducer']>[0]): KafkaProducer {
    const { topic } = this.#options;
    const producer = new Producer({
      ...this.#clientOptions(),
      idempotent: true,
      partitioner: compatibilityPartitioner,
      retries: Number.MAX_SAFE_INTEGER,
      retryDelay: (_client, _operation, attempt, _retries, error) => onRetry(failureOf(error), attempt - 1),
    });
    return {
      send: (messages) =>
        awaiting(async () => {
          await producer.send({ messages: messages.map((one) => ({ ...one, topic })), acks: ACKS_OF_ALL });
        }),
      close: () => void producer.close().catch(() => {}),
    };
  }

  async #readTopic(missing: 'create' | 'leave'): Promise<Topic> {
    const { topic } = this.#options;
    const admin = new Admin({ ...this.#clientOptions(), retries: 0 });
    const close = (): Promise<void> => admin.close().catch(() => {});
    this.#signal.addEventListener('abort', close);
    try {
      const { topics } = await admin.metadata({ topics: [topic], autocreateTopics: missing === 'create' });
      return {
        partitions: topics.get(topic)?.partitionsCount ?? 1,
        settings: await settingsOf(admin, topic),
      };
    } finally {
      this.#signal.removeEventListener('abort', close);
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
}

async function settingsOf(admin: Admin, topic: string): Promise<Topic['settings']> {
  try {
    const resource = { resourceType: ConfigResourceTypes.TOPIC, resourceName: topic };
    const [{ configs }] = await admin.describeConfigs({ resources: [resource] });
    return new Map(configs.flatMap(({ name, value }) => (value == null ? [] : [[name, value]])));
  } catch (error) {
    const isLacking = causesOf(error).some(({ code }) => code === 'PLT_KFK_UNSUPPORTED_API');
    if (isLacking || failureOf(error).has(/_AUTHORIZATION_FAILED$|^UNSUPPORTED_VERSION$/)) return null;
    throw error;
  }
}

function awaiting<Value>(call: () => Promise<Value>): Steps<Value> {
  return resultOf(
    (done) =>
      void call().then(
        (value) => done({ ok: true, value }),
        (error: unknown) => done({ ok: false, error: failureOf(error) }),
      ),
    () => {},
  );
}

function failureOf(error: unknown): KafkaFailure {
  const causes = causesOf(error);
  const texts = new Set(causes.map((cause) => cause.serverErrorMessage || cause.message));
  return new KafkaFailure(
    [...texts].join('; '),
    causes.flatMap(({ apiId }) => apiId ?? []),
  );
}

/** The library wraps its errors in several layers. Only the innermost say what has happened. */
function causesOf(error: unknown): Cause[] {
  if (!(error instanceof Error)) return [{ message: String(error) }];
  const inner = [...(error instanceof AggregateError ? error.errors : []), error.cause].filter(Boolean);
  return inner.length === 0 ? [error] : inner.flatMap(causesOf);
}
