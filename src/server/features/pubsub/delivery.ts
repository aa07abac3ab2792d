/**
 * Answers questions for this node's subscribers, one after the other and in slices. Above all it writes messages to them. A
 * subscriber gets one write for each slice, and nothing stays unwritten between slices. So no message follows the
 * confirmation of an UNSUBSCRIBE.
 */

import { toError } from '../../../base/errors.ts';
import { Queue } from '../../../base/queue.ts';
import { RecentMap } from '../../../base/recent_map.ts';
import { concatBytes, utf8 } from '../../../codec/bytes.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import type { Logger } from '../../../io/logger.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { SLICE_COST } from '../../../kv/slices.ts';
import type { Message } from '../../../kv/transactions/messages.ts';
import type { Work } from '../../../kv/work.ts';
import { bulkReply } from '../../../protocol/reply.ts';
import { writePushHead, writeReply } from '../../../protocol/reply_writer.ts';
import type { ClientMemory } from '../../connection/client_memory.ts';
import {
  type Port,
  SHARED_BYTES,
  type Subscriber,
  UNREAD_MESSAGE_BYTES_MAX,
} from '../../connection/subscriber.ts';
import type { Gaps } from './gaps.ts';
import { bytesOfQuestion, type Question } from './question.ts';
import type { Subscriptions } from './subscriptions.ts';

/** Estimates in microseconds: a write to a socket, and copying. */
const WRITE_COST = 20;
const BYTES_PER_COST = 1000;
/** A proxy repeats a call for less than this long. */
const REPEATED_WITHIN_MS = 60_000;
const REMEMBERED_MAX = 100_000;
const WORDS = { channel: utf8('message'), pattern: utf8('pmessage'), shard: utf8('smessage') };

export interface DeliveryOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly memory: ClientMemory;
  readonly onFailure: (error: Error) => void;
}

interface Job {
  readonly question: Question;
  readonly done: ((answer: Result) => void) | null;
  /** The process that has published the message, and its number there. For a keyspace event, its id and its channel. */
  readonly sender: number | string;
  readonly number: number;
  /** If set, only the subscribers at this port get the message. */
  readonly port: Port | null;
}

export class Delivery {
  /** Totals since the node started. */
  readonly counts = { delivered: 0, cutOff: 0 };
  /** The bytes of the questions that are not answered yet. */
  waitingBytes = 0;
  readonly #subscriptions: Subscriptions;
  readonly #gaps: Gaps;
  readonly #options: DeliveryOptions;
  readonly #jobs = new Queue<Job>();
  /** The work of the first job, once it has begun. */
  #work: Work<Result> | null = null;
  /** The answers to the latest messages that have an id. */
  readonly #delivered = new RecentMap<Result>(REPEATED_WITHIN_MS, REMEMBERED_MAX);
  readonly #unflushed = new Set<Subscriber>();
  #isPlanned = false;
  #pause: Timer | null = null;

  constructor(subscriptions: Subscriptions, gaps: Gaps, options: DeliveryOptions) {
    this.#subscriptions = subscriptions;
    this.#gaps = gaps;
    this.#options = options;
  }

  /** Calls `done` in a later turn, and in the order of the questions. */
  add(
    question: Question,
    done: Job['done'],
    sender: Job['sender'] = 0,
    number = 0,
    port: Job['port'] = null,
  ): void {
    this.#jobs.push({ question, done, sender, number, port });
    this.waitingBytes += bytesOfQuestion(question);
    if (!this.#isPlanned) this.#options.clock.later(this.#onTurn);
    this.#isPlanned = true;
  }

  /** Calls `done` once the messages that wait now are written. */
  afterWaiting(done: () => void): void {
    this.add({ type: 'count', scope: 'channel', names: [] }, done);
  }

  /** Closes the subscribers that may have missed a message. */
  closeAll(why: string, isAffected = (_subscriber: Subscriber): boolean => true): void {
    const { logger, memory } = this.#options;
    const subscribers = [...this.#subscriptions.all].filter(isAffected);
    if (subscribers.length === 0) return;
    this.counts.cutOff += subscribers.length;
    logger.log('warn', 'subscribers-closed', { subscribers: subscribers.length, why });
    for (const { holder } of subscribers) {
      holder.evict();
      memory.update(holder);
    }
  }

  /** Runs a last slice, and drops the jobs that are left. */
  stop(): void {
    this.#slice();
    this.#jobs.clear();
    this.#pause?.cancel();
  }

  readonly #onTurn = (): void => {
    try {
      this.#slice();
      this.#isPlanned = this.#jobs.size > 0;
      if (this.#isPlanned) this.#pause = this.#options.clock.after(0, this.#onTurn);
    } catch (error) {
      this.#options.onFailure(toError(error));
    }
  };

  #slice(): void {
    const answered: [Job, Result][] = [];
    let cost = 0;
    for (let job = this.#jobs.first; job !== null && cost < SLICE_COST; job = this.#jobs.first) {
      this.#work ??= this.#begin(job);
      const next = this.#work.next();
      if (next.done !== true) {
        cost += next.value === 'wait' ? SLICE_COST : next.value;
        continue;
      }
      cost++;
      this.#work = null;
      this.#jobs.shift();
      this.waitingBytes -= bytesOfQuestion(job.question);
      answered.push([job, next.value]);
    }
    this.#flush();
    for (const [{ done }, answer] of answered) done?.(answer);
  }

  #begin(job: Job): Work<Result> {
    const { question } = job;
    if (question.type === 'publish')
      return question.id === undefined
        ? this.#deliver(question, job)
        : this.#deliverOnce(question, question.id, job);
    if (question.type === 'last') return this.#lastMessageOf(question.node);
    return question.type === 'count'
      ? this.#subscriptions.count(question.scope, question.names)
      : this.#subscriptions.list(question.scope, question.pattern);
  }

  *#lastMessageOf(node: number): Work<Result> {
    yield 1;
    return this.#gaps.lastMessageOf(node);
  }

  *#deliverOnce(message: Message, id: string, job: Job): Work<Result> {
    const result = this.#delivered.get(id) ?? (yield* this.#deliver(message, job));
    this.#delivered.set(id, result, this.#options.clock.monotonicMs());
    return result;
  }

  *#deliver(message: Message, { sender, number, port }: Job): Work<Result> {
    const { version } = this.#subscriptions;
    const topics = yield* this.#subscriptions.topicsOf(message);
    if (topics.length === 0) return { type: 'count', count: 0 };
    const tail = writeReply(bulkReply(message.payload));
    yield tail.length / BYTES_PER_COST;
    let count = 0;
    for (const { scope, bytes, subscribers } of topics) {
      const words = [WORDS[scope], ...(scope === 'pattern' ? [bytes] : []), message.channel];
      const heads: { 2?: Uint8Array; 3?: Uint8Array } = {};
      for (const [subscriber, since] of subscribers) {
        // Later subscriptions come last. Without this, one that is renewed during a pause would get the message twice.
        if (since > version) break;
        if (port !== null && port !== subscriber.port) continue;
        if (subscriber.sink !== null) {
          count++;
          this.counts.delivered++;
          subscriber.sink(message);
          yield WRITE_COST + tail.length / BYTES_PER_COST;
          continue;
        }
        const { protocol } = subscriber.client;
        const head = heads[protocol] ?? writePushHead(words, protocol);
        heads[protocol] = head;
        if (!subscriber.isStandby) count++;
        const { outlet } = subscriber;
        const isRelayed =
          outlet !== null && subscriber.unreadBytes + head.length + tail.length <= UNREAD_MESSAGE_BYTES_MAX;
        if (isRelayed) {
          this.counts.delivered++;
          outlet({
            id: message.id ?? `${sender}.${number}`,
            scope,
            name: bytes,
            push: concatBytes([head, tail]),
          });
        }
        yield isRelayed ? WRITE_COST + tail.length / BYTES_PER_COST : this.#send(subscriber, head, tail);
      }
    }
    return { type: 'count', count };
  }

  /** Returns the cost. */
  #send(subscriber: Subscriber, head: Uint8Array, tail: Uint8Array): number {
    const bytes = head.length + tail.length;
    if (subscriber.unreadBytes + bytes > UNREAD_MESSAGE_BYTES_MAX) return this.#cutOff(subscriber);
    const needsWrite = !this.#unflushed.has(subscriber) || bytes >= SHARED_BYTES;
    this.#unflushed.add(subscriber);
    this.counts.delivered++;
    subscriber.push(head, tail);
    return (needsWrite ? WRITE_COST : 0.5) + bytes / BYTES_PER_COST;
  }

  #cutOff(subscriber: Subscriber): number {
    const { client, holder, unreadBytes } = subscriber;
    this.counts.cutOff++;
    this.#options.logger.log('warn', 'subscriber-cut-off', {
      client: client.id,
      remote: client.connection.remote,
      unread_bytes: unreadBytes,
    });
    holder.evict();
    this.#options.memory.update(holder);
    return WRITE_COST;
  }

  #flush(): void {
    const { clock, memory } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const subscriber of this.#unflushed) {
      subscriber.flush(nowMs);
      memory.update(subscriber.holder);
    }
    this.#unflushed.clear();
  }
}
