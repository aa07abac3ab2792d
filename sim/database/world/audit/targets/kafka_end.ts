/**
 * The real Kafka target writes to a simulated topic, which takes the library's place. Its producers are slow, give up after some
 * partitions have their messages, and let others arrive late. The topic may be small, be compacted, or keep its settings to itself.
 *
 * - Each key's messages tell its events, in order and without a gap, and a tombstone follows each delete. Each partition gets the
 *   end of the snapshot.
 * - A compacted topic gets no part of a value, and no producer outlives its sequence numbers.
 * - The stream stops only for a reason that is true, and goes on once the operator has done what it asks for.
 */

import { hasCode } from '../../../../../src/backup/history/history_store.ts';
import { Waits } from '../../../../../src/backup/waits.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import {
  KafkaFailure,
  type KafkaMessage,
  type KafkaProducer,
  type Topic,
} from '../../../../../src/changes/kafka/kafka_client.ts';
import { KafkaTarget } from '../../../../../src/changes/kafka/kafka_target.ts';
import type { StreamEvent } from '../../../../../src/changes/stream/event.ts';
import type { Target, TargetContext } from '../../../../../src/changes/target.ts';
import { crc32 } from '../../../../../src/codec/crc32.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { textOf } from '../../../model/reply.ts';
import type { Life } from '../follower/outside_machine.ts';
import type { End, EndParts } from './end.ts';
import { differenceOf, envelopeOf, type JsonObject, lineOf } from './event_facts.ts';

const COMPACTED_PERMILLE = 400;
/** The header of a batch, and the framing of each record. */
const [BATCH_BYTES, RECORD_BYTES] = [61, 12];
/** With the tiny size, a producer that has sent so many messages stands for one at the end of its sequence numbers. */
const TINY_PRODUCER_MESSAGES = 2;

export class KafkaEnd implements End {
  readonly filter = { buckets: [], prefixes: [] };
  readonly takesFurtherEvents: boolean;
  readonly #parts: EndParts;
  readonly #partitionCount: number;
  readonly #tellsSettings: boolean;
  readonly #hasSchemas: boolean;
  /** The messages of all partitions. A key has only one, so this order is that of its partition. */
  #log: KafkaMessage[] = [];
  #bytesMax: number;
  #isCompacted = false;
  #failPermille: number;

  constructor(parts: EndParts) {
    const { random } = parts.following;
    this.#parts = parts;
    this.#partitionCount = random.pick([1, 3]);
    this.#tellsSettings = random.chance(700);
    this.#hasSchemas = random.chance(150);
    this.#bytesMax = random.pick([1500, 8000, 1 << 20]);
    this.takesFurtherEvents = !this.#hasSchemas;
    this.#failPermille = random.pick([0, 50, 250]);
  }

  open(life: Life, context: TargetContext): Steps<Target> {
    // The first part of a value ends that, so the operator tries it again and again.
    this.#isCompacted =
      this.#tellsSettings && !this.#parts.following.isCalm && life.random.chance(COMPACTED_PERMILLE);
    const client = { readTopic: () => this.#readTopic(life), newProducer: () => this.#newProducer(life) };
    const place = { brokers: [{ host: 'kafka', port: 9092 }], topic: 'changes' };
    return KafkaTarget.open({ ...place, client, version: '1', hasSchemas: this.#hasSchemas }, context);
  }

  explains(error: Error): boolean {
    if (!hasCode(error, 'TARGET')) return false;
    const bytes = Number(/max\.message\.bytes to at least (\d+)/.exec(error.message)?.[1] ?? 0);
    if (bytes > this.#bytesMax) this.#bytesMax = bytes;
    else if (this.#isCompacted && error.message.includes('cleanup.policy')) this.#isCompacted = false;
    else return false;
    sometimes("a topic's setting stops the change stream");
    return true;
  }

  onCalm(): void {
    this.#failPermille = 0;
  }

  check(): void {
    const { following, given } = this.#parts;
    const ids: string[] = [];
    /** By key, the deletes that no tombstone has followed yet. */
    const open = new Map<string, string>();
    const seen = new Set<string>();
    /** The partitions that have the end of the snapshot, by its id. */
    const ends = new Map<string, Set<number | undefined>>();
    for (const { key, value, partition } of this.#log) {
      const name = textOf(key);
      if (value === undefined) {
        open.delete(name);
        continue;
      }
      const { id, op } = this.#read(key, value);
      ids.push(id);
      if (given.all.get(id)?.op === 'snapshot-end') ends.getOrInsert(id, new Set()).add(partition);
      if (seen.has(id)) continue;
      seen.add(id);
      if (open.has(name)) following.fail(`has sent ${id} before the tombstone of ${open.get(name)}`);
      if (op === 'd') open.set(name, id);
    }
    for (const id of open.values())
      if (given.confirmed.has(id)) following.fail(`has sent no tombstone for ${id}`);
    for (const [id, { size }] of ends)
      if (given.confirmed.has(id) && size !== this.#partitionCount)
        following.fail(`has sent the end of the snapshot to ${size} partitions`);
    given.checkArrived(ids, laneOf);
    if (ids.length > 0) sometimes('the messages of a topic are compared with their events');
  }

  clear(): void {
    this.#log = [];
  }

  #read(key: Buffer, value: Buffer): { readonly id: string; readonly op: unknown } {
    const { following, given } = this.#parts;
    const [names, envelope] = [key, value].map(payloadOf);
    const { op, before, after, transaction, message } = envelope;
    const { version: _version, connector: _connector, name: _name, ...source } = envelope.source;
    const event = given.all.get(source.id);
    if (event === undefined) return { id: source.id, op };
    const difference =
      event.key === null
        ? differenceOf({ op, ...message }, { op: 'm', prefix: event.op, content: lineOf(event) })
        : differenceOf(
            {
              names: this.#rowOf(names),
              op,
              before: this.#rowOf(before),
              after: this.#rowOf(after),
              source,
              transaction,
            },
            { names: { bucket: event.bucket, key: event.key }, ...envelopeOf(event) },
          );
    if (difference !== null) following.fail(`has sent ${difference}`);
    return { id: source.id, op };
  }

  /** The row as it is without schemas. */
  #rowOf(row: JsonObject | null): JsonObject | null {
    if (row === null || !this.#hasSchemas) return row;
    const { key, key_encoding: encoding, members, ...rest } = row;
    return {
      ...rest,
      [encoding === 'base64' ? 'key_base64' : 'key']: key,
      members: members && JSON.parse(`${members}`),
    };
  }

  *#readTopic({ clock, random }: Life): Steps<Topic> {
    yield* new Waits(clock).pause(random.below(20));
    if (random.chance(this.#failPermille))
      throw new KafkaFailure('unknown topic', ['UNKNOWN_TOPIC_OR_PARTITION']);
    const settings = new Map([
      ['cleanup.policy', this.#isCompacted ? 'compact' : 'delete'],
      ['max.message.bytes', `${this.#bytesMax}`],
    ]);
    return { partitions: this.#partitionCount, settings: this.#tellsSettings ? settings : null };
  }

  #newProducer(life: Life): KafkaProducer {
    const { audit, following } = this.#parts;
    const isTiny = audit.world.options.tinySizes.includes('kafka-producer-messages');
    let [count, isClosed] = [0, false];
    return {
      send: (messages) => {
        if (isClosed) following.fail('sends through a producer that is closed');
        if (isTiny && count >= TINY_PRODUCER_MESSAGES) following.fail('lets its sequence numbers run out');
        count += messages.length;
        return this.#send(life, messages);
      },
      close() {
        isClosed = true;
      },
    };
  }

  *#send({ clock, random }: Life, messages: readonly KafkaMessage[]): Steps<void> {
    const [log, { audit, following }] = [this.#log, this.#parts];
    const waits = new Waits(clock);
    const mayFail = random.chance(this.#failPermille);
    let failure: string | null = null;
    if (this.#isCompacted && messages.some(isPartial))
      following.fail('sends a part of a value to a compacted topic');
    yield* waits.pause(random.below(2));
    for (const batch of Map.groupBy(
      messages,
      ({ key, partition }) => partition ?? crc32(key) % this.#partitionCount,
    ).values()) {
      const bytes = batch.reduce(
        (sum, { key, value }) => sum + RECORD_BYTES + key.length + (value?.length ?? 0),
        BATCH_BYTES,
      );
      const fate = mayFail ? random.pick(['stored', 'refused', 'unacknowledged', 'late']) : 'stored';
      if (bytes > this.#bytesMax) failure = 'MESSAGE_TOO_LARGE';
      else if (fate === 'late') audit.world.scheduler.after(random.below(500_000), () => log.push(...batch));
      else if (fate !== 'refused') log.push(...batch);
      if (fate !== 'stored') failure ??= fate === 'refused' ? 'NOT_ENOUGH_REPLICAS' : 'REQUEST_TIMED_OUT';
    }
    yield* waits.pause(random.below(mayFail ? 200 : 2));
    if (failure !== null) throw new KafkaFailure(failure, [failure]);
  }
}

function payloadOf(bytes: Buffer | undefined) {
  const json = JSON.parse(`${bytes ?? '{}'}`);
  return json.payload ?? json;
}

function isPartial({ value }: KafkaMessage): boolean {
  const { op, after, source } = payloadOf(value);
  return source?.continues === true || (op === 'u' && after.value === null);
}

/** Null for a drop, which is not sent. */
function laneOf(event: StreamEvent): string | null {
  if (event.key !== null) return `${event.bucket} ${textOf(event.key)}`;
  return event.op === 'drop' ? null : `${event.op}: ${event.bucket} ${'name' in event && event.name}`;
}
