/**
 * Executes the commands of the generated collections. They go through the server's parsers and state machine, so a
 * collection is stored as on a server.
 */
import { assert } from '../base/assert.ts';
import { EnvelopeError, LimitError } from '../base/errors.ts';
import { PeerRevision } from '../base/peer_revision.ts';
import { type Encodings, type Item, Replies, Words } from '../codec/collection_values.ts';
import type { Encoding } from '../codec/encoding.ts';
import { setImmediate } from '../io/node/timers.ts';
import { COMMAND_TABLE } from '../kinds/index.ts';
import { type Reading, SteppedReading, type Steps } from '../kv/reads/reading.ts';
import { scanCollection } from '../kv/reads/stepped_reads.ts';
import { isCollectionScan, isPoint, isPointWrite, runPoint } from '../kv/requests/operation.ts';
import { type PointWrite, type Request, VALUE_BYTES_MAX } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { isWork } from '../kv/slices.ts';
import { plainAnswer } from '../protocol/answer.ts';
import { tooManyWords, WORDS_MAX } from '../protocol/arguments.ts';
import { DEFAULT_LIMITS } from '../protocol/command.ts';
import { makeCommand } from '../protocol/command_table.ts';
import { inResp3, type Reply } from '../protocol/reply.ts';
import { checkOptions } from './checks.ts';
import type { Engine } from './engine.ts';
import type { Durability } from './engine_options.ts';

const STEP_RECORDS = 1024;
/** Room for the longest value beside a key, a field and the verb. */
const COMMAND_BYTES_MAX = VALUE_BYTES_MAX + 3 * DEFAULT_LIMITS.keyBytes;

const CONTEXT = {
  ...DEFAULT_LIMITS,
  commands: COMMAND_TABLE,
  commonRevision: () => PeerRevision.SecondVersions,
};

export interface CollectionWriteOptions {
  readonly durability?: Durability;
}

/** The bucket that holds a collection. */
export interface CollectionPlace<K, V> extends Encodings<K, V> {
  readonly engine: Engine;
  readonly bucket: string;
  write(request: PointWrite, options: CollectionWriteOptions): Promise<Result>;
}

export class CollectionKey<K, V> {
  readonly replies: Replies<K, V>;
  readonly #place: CollectionPlace<K, V>;
  readonly #encodings: Encodings<K, V>;
  readonly #key: Uint8Array;

  constructor(place: CollectionPlace<K, V>, key: Uint8Array) {
    this.replies = new Replies(place);
    this.#place = place;
    this.#encodings = { keys: copying(place.keys), values: copying(place.values) };
    this.#key = new Uint8Array(key);
  }

  words(): Words<K, V> {
    return new Words(this.#encodings, this.#key);
  }

  /** Reads the state at the time of the call. A long read gives way to other work. */
  async read(words: Words<K, V>): Promise<Item> {
    const { engine } = this.#place;
    const request = this.#parse(words);
    const reading = engine.reading();
    // The state machine's time stands still between writes.
    reading.keys.state.nowMs = Math.max(reading.keys.state.nowMs, engine.timeMs);
    const read = new SteppedReading(reading, stepsOf(reading, request));
    for (;;) {
      const result = read.step(STEP_RECORDS);
      if (result?.type === 'error') throw new EnvelopeError('REFUSED', result.message);
      if (result !== null) return itemOf(plainAnswer(result));
      await new Promise((resolve) => setImmediate(resolve));
      try {
        engine.assertOpen();
      } catch (error) {
        read.cancel();
        throw error;
      }
    }
  }

  async write(words: Words<K, V>, options: CollectionWriteOptions = {}): Promise<Item> {
    checkOptions('write', options);
    const request = this.#parse(words);
    assert(isPointWrite(request), 'a write to a collection names its keys', { type: request.type });
    return itemOf(plainAnswer(await this.#place.write(request, options)));
  }

  #parse({ list }: Words<K, V>): Request {
    if (list.length > WORDS_MAX)
      throw new EnvelopeError('INVALID', tooManyWords(String(list.length)).message);
    if (list.some(({ length }) => length > VALUE_BYTES_MAX))
      throw new LimitError('valueBytes', `a value has ${VALUE_BYTES_MAX} bytes at most`);
    if (list.reduce((sum, { length }) => sum + length, 0) > COMMAND_BYTES_MAX)
      throw new LimitError('batchBytes', `the arguments of a call have ${COMMAND_BYTES_MAX} bytes at most`);
    const context = { ...CONTEXT, bucket: this.#place.bucket, used: [] };
    const command = makeCommand(list[0], list.slice(1), context);
    if (command.verb === 'invalid') throw new EnvelopeError('INVALID', command.message);
    assert(command.verb === 'ask', 'a call on a collection is a request', { verb: command.verb });
    return command.request;
  }
}

/** An encoding may return the caller's buffer, or reuse its own. */
function copying<T>(encoding: Encoding<T>): Encoding<T> {
  return {
    encode: (value) => new Uint8Array(encoding.encode(value)),
    decode: (bytes) => encoding.decode(bytes),
  };
}

function* stepsOf(reading: Reading, request: Request): Steps<Result> {
  if (isCollectionScan(request)) return yield* scanCollection(reading, request);
  assert(isPoint(request), 'a read of a collection names its keys', { type: request.type });
  const started = runPoint(reading.keys, request);
  return isWork(started) ? yield* reading.run(started) : started;
}

function itemOf(reply: Reply): Item {
  if (reply.type === 'by-protocol') return itemOf(reply[3]);
  if ('items' in reply) return inResp3(reply).items.map(itemOf);
  if ('value' in reply) return reply.value;
  return reply.type === 'simple' ? reply.text : null;
}
