/**
 * Answers questions for this node's subscribers, one after the other and in slices. Above all it writes messages to them. A
 * subscriber gets one write for each slice, and nothing stays unwritten between slices. So no message follows the
 * confirmation of an UNSUBSCRIBE.
 *
 * A slice has time for only some hundred writes. So the messages that wait together form a **burst**, which goes out subscriber by
 * subscriber. Message by message, each would need a write for each subscriber.
 */

import { addTo } from '../../../base/add_to.ts';
import { toError } from '../../../base/errors.ts';
import { Queue } from '../../../base/queue.ts';
import { RecentMap } from '../../../base/recent_map.ts';
import { size } from '../../../base/sizes.ts';
import { concatBytes, utf8 } from '../../../codec/bytes.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import type { Logger } from '../../../io/logger.ts';
import { defectResult } from '../../../kv/requests/defect.ts';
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
import type { Subscriptions, Topic } from './subscriptions.ts';

/** Estimates in microseconds: a write to a socket, and copying. */
const WRITE_COST = 20;
const BYTES_PER_COST = 1000;
/** A proxy repeats a call for less than this long. */
const REPEATED_WITHIN_MS = 60_000;
const REMEMBERED_MAX = 100_000;
/** A burst ends with the message that passes one of these. */
const BURST_DELIVERIES = size('burst-deliveries', 200_000, 3);
const BURST_BYTES = 256 * 1024;
const GATHER_COST = 0.05;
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

/** One message of a burst. */
interface Outgoing {
  readonly job: Job;
  readonly message: Message;
  /** That of the subscriptions when its turn came. */
  readonly version: number;
  /** The subscriptions that it has reached. */
  count: number;
}

/** A message as the subscribers of one channel or pattern get it. */
interface Push {
  readonly outgoing: Outgoing;
  readonly topic: Topic;
  readonly heads: { 2?: Uint8Array; 3?: Uint8Array };
  readonly tail: Uint8Array;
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
  /** The work of the first jobs, once it has begun. It ends with their answers. */
  #work: Work<readonly Result[]> | null = null;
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
      this.#work = null;
      for (const answer of next.value) {
        const ended = this.#jobs.shift() ?? job;
        cost++;
        this.waitingBytes -= bytesOfQuestion(ended.question);
        answered.push([ended, answer]);
      }
    }
    this.#flush();
    for (const [{ done }, answer] of answered) done?.(answer);
  }

  *#begin({ question }: Job): Work<readonly Result[]> {
    const subscriptions = this.#subscriptions;
    switch (question.type) {
      case 'publish': {
        const known = question.id === undefined ? undefined : this.#delivered.get(question.id);
        return known === undefined ? yield* this.#deliverBurst() : [known];
      }
      case 'last':
        yield 1;
        return [this.#gaps.lastMessageOf(question.node)];
      default:
        // Every node answers these, so a defect that is not contained would end all of them.
        try {
          return question.type === 'count'
            ? [yield* subscriptions.count(question.scope, question.names)]
            : [yield* subscriptions.list(question.scope, question.pattern)];
        } catch (error) {
          return [defectResult(error, 'read')];
        }
    }
  }

  *#deliverBurst(): Work<readonly Result[]> {
    const pushes = new Map<Subscriber, Push[]>();
    const burst = yield* this.#gather(pushes);
    for (const [subscriber, own] of pushes) {
      let cost = 0;
      for (const push of own) {
        cost += this.#deliver(subscriber, push);
        if (cost < SLICE_COST) continue;
        yield cost;
        cost = 0;
      }
      yield cost;
    }
    return burst.map(({ message: { id }, count }) => {
      const result: Result = { type: 'count', count };
      if (id !== undefined) this.#delivered.set(id, result, this.#options.clock.monotonicMs());
      return result;
    });
  }

  /** Takes the first messages up to a repeated one, and lists what each subscriber gets of them. */
  *#gather(pushes: Map<Subscriber, Push[]>): Work<readonly Outgoing[]> {
    const burst: Outgoing[] = [];
    const ids = new Set<string>();
    for (let [deliveries, bytes] = [0, 0]; deliveries < BURST_DELIVERIES.value && bytes < BURST_BYTES;) {
      const job = this.#jobs.at(burst.length);
      if (job?.question.type !== 'publish') break;
      const message = job.question;
      const { id } = message;
      if (id !== undefined && (ids.has(id) || this.#delivered.get(id) !== undefined)) break;
      if (id !== undefined) ids.add(id);
      const outgoing = { job, message, version: this.#subscriptions.version, count: 0 };
      burst.push(outgoing);
      bytes += bytesOfQuestion(message);
      const topics = yield* this.#subscriptions.topicsOf(message);
      if (topics.length === 0) continue;
      const tail = writeReply(bulkReply(message.payload));
      yield tail.length / BYTES_PER_COST;
      for (const topic of topics) {
        const push = { outgoing, topic, heads: {}, tail };
        for (const subscriber of topic.subscribers.keys()) addTo(pushes, subscriber, push);
        deliveries += topic.subscribers.size;
        yield GATHER_COST * topic.subscribers.size;
      }
    }
    return burst;
  }

  /** Returns the cost. */
  #deliver(subscriber: Subscriber, { outgoing, topic, heads, tail }: Push): number {
    const { job, message, version } = outgoing;
    const { scope, bytes, subscribers } = topic;
    // The subscription may have ended during a pause, or begun after the message.
    if ((subscribers.get(subscriber) ?? Number.POSITIVE_INFINITY) > version) return 0;
    if (job.port !== null && job.port !== subscriber.port) return 0;
    const { sink, outlet, client } = subscriber;
    if (sink !== null || !subscriber.isStandby) outgoing.count++;
    if (sink !== null) {
      this.counts.delivered++;
      sink(message);
      return WRITE_COST + tail.length / BYTES_PER_COST;
    }
    const head =
      heads[client.protocol] ??
      writePushHead(
        [WORDS[scope], ...(scope === 'pattern' ? [bytes] : []), message.channel],
        client.protocol,
      );
    heads[client.protocol] = head;
    if (outlet === null || subscriber.unreadBytes + head.length + tail.length > UNREAD_MESSAGE_BYTES_MAX)
      return this.#send(subscriber, head, tail);
    this.counts.delivered++;
    outlet({
      id: message.id ?? `${job.sender}.${job.number}`,
      scope,
      name: bytes,
      push: concatBytes([head, tail]),
    });
    return WRITE_COST + tail.length / BYTES_PER_COST;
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
