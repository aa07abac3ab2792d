/** The seam between the Kafka target and the brokers. `library_client.ts` is the real one. A failing call throws a `KafkaFailure`. */
import type { Steps } from '../../io/steps.ts';

export interface KafkaClient {
  /** Asks once. @param missing Whether the brokers may create the topic. */
  readTopic(missing: 'create' | 'leave'): Steps<Topic>;
  /** @param onRetry Gets each failure that the producer retries by itself, and returns the pause before that in milliseconds. */
  newProducer(onRetry: (failure: KafkaFailure, earlierFailures: number) => number): KafkaProducer;
}

export interface Topic {
  readonly partitions: number;
  /** By name. Null if the brokers do not tell them to this user. */
  readonly settings: ReadonlyMap<string, string> | null;
}

export interface KafkaProducer {
  /**
   * Returns when all replicas in sync have the messages. It repeats a request under the same sequence numbers, so a broker drops a
   * late copy. After a failure, any partition may have its messages or get them later.
   */
  send(messages: readonly KafkaMessage[]): Steps<void>;
  /** Fails a `send` in flight. */
  close(): void;
}

export interface KafkaMessage {
  readonly key: Buffer;
  /** A tombstone has none. */
  readonly value?: Buffer;
  /** By default its key decides, as in Kafka's Java client. */
  readonly partition?: number;
}

export class KafkaFailure extends Error {
  /** The names of the errors of Kafka's protocol among its causes. */
  readonly #names: readonly string[];

  constructor(message: string, names: readonly string[]) {
    super(message);
    this.#names = names;
  }

  has(name: RegExp): boolean {
    return this.#names.some((one) => name.test(one));
  }
}
