/**
 * The real Kafka target writes to a simulated topic, which takes the library's place. Its producers are slow, give up after some
 * partitions have their messages, and let others arrive late. The topic may be small, be compacted, or keep its settings to itself.
 *
 * - Each key's messages tell its events, in order and without a gap, and a tombstone follows each delete.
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
import type { Target, TargetContext } from '../../../../../src/changes/target.ts';
import { crc32 } from '../../../../../src/codec/crc32.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { describe, type Reply, textOf } from '../../../model/reply.ts';
import type { Life } from '../follower/outside_machine.ts';
import type { End, EndParts } from './end.ts';
import { bytesIn, factsOf, type JsonObject } from './given_events.ts';

const OPS: JsonObject = { r: 'snapshot', c: 'create', u: 'update', d: 'delete' };
/** The header of a batch, and the framing of each record. */
const [BATCH_BYTES, RECORD_BYTES] = [61, 12];
/** With the tiny size, a producer that has sent so many messages stands for one at the end of its sequence numbers. */
const TINY_PRODUCER_MESSAGES = 2;

export class KafkaEnd implements End {
  readonly filter = { buckets: [], prefixes: [] };
  readonly #parts: EndParts;
  readonly #partitionCount: number;
  readonly #tellsSettings: boolean;
  readonly #hasSchemas: boolean;
  /** The messages of all partitions. A key has only one, so this order is that of its partition. */
  #log: KafkaMessage[] = [];
  #bytesMax: number;
  #isCompacted: boolean;
  #failPermille: number;

  constructor(parts: EndParts) {
    const { random } = parts.following;
    this.#parts = parts;
    this.#partitionCount = random.pick([1, 3]);
    this.#tellsSettings = random.chance(700);
    this.#hasSchemas = random.chance(150);
    this.#bytesMax = random.pick([1500, 8000, 1 << 20]);
    this.#isCompacted = this.#tellsSettings && random.chance(300);
    this.#failPermille = random.pick([0, 50, 250]);
  }

  open(life: Life, context: TargetContext): Steps<Target> {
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
    for (const { key, value } of this.#log) {
      const name = textOf(key);
      if (value === undefined) {
        open.delete(name);
        continue;
      }
      const { id, op } = this.#read(key, value);
      ids.push(id);
      if (seen.has(id)) continue;
      seen.add(id);
      if (open.has(name)) following.fail(`has sent ${id} before the tombstone of ${open.get(name)}`);
      if (op === 'delete') open.set(name, id);
    }
    for (const id of open.values())
      if (given.confirmed.has(id)) following.fail(`has sent no tombstone for ${id}`);
    given.checkArrived(ids, ({ bucket, key }) => key && `${bucket} ${textOf(key)}`);
    if (ids.length > 0) sometimes('the messages of a topic are compared with their events');
  }

  clear(): void {
    this.#log = [];
  }

  #read(key: Buffer, value: Buffer): { readonly id: string; readonly op: unknown } {
    const { following, given } = this.#parts;
    const [names, envelope] = [key, value]
      .map((bytes) => JSON.parse(`${bytes}`))
      .map((json) => json.payload ?? json);
    const { before, after, source } = envelope;
    const [op, list] = [OPS[envelope.op], after?.members ?? []];
    const name =
      names.key_encoding === 'base64' ? bytesIn({ key_base64: names.key }, 'key') : bytesIn(names, 'key');
    const { length } = this.#hasSchemas && list.length > 0 ? JSON.parse(list) : list;
    const told = [
      names.bucket,
      name,
      (after ?? before).type,
      op,
      bytesIn(after, 'value'),
      length,
      after?.expires_at_ms ?? null,
    ] as Reply[];
    const event = given.all.get(source.id);
    if (event !== undefined && event.key !== null && JSON.stringify(told) !== JSON.stringify(factsOf(event)))
      following.fail(`has sent ${describe(told)} for ${describe(factsOf(event))}`);
    return { id: source.id, op };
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
    for (const batch of Map.groupBy(messages, ({ key }) => crc32(key) % this.#partitionCount).values()) {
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

function isPartial({ value }: KafkaMessage): boolean {
  const json = JSON.parse(`${value ?? '{}'}`);
  const { op, after, source } = json.payload ?? json;
  return source?.continues === true || (op === 'u' && bytesIn(after, 'value') === null);
}
