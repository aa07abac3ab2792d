/**
 * Executes the commands of the generated collections. They go through the server's parsers and state machine, so a
 * collection is stored as on a server.
 */
import { checkSignalAndProgress, describeValue } from '../base/arguments.ts';
import { assert } from '../base/assert.ts';
import { EnvelopeError, LimitError } from '../base/errors.ts';
import type { Signal } from '../base/node_types.ts';
import { PEER_REVISION } from '../base/peer_revision.ts';
import { type Encodings, type Item, Replies, Words } from '../codec/collection_values.ts';
import type { Encoding } from '../codec/encoding.ts';
import { DATA_COMMANDS } from '../kinds/index.ts';
import {
  isCollectionScan,
  isPoint,
  isPointWrite,
  operationOf,
  runPoint,
} from '../kv/operations/operation.ts';
import { scanCollection } from '../kv/reads/stepped_reads.ts';
import type { PinnedView } from '../kv/records/key_value_store.ts';
import { Reading, SteppedReading, type Steps } from '../kv/records/reading.ts';
import { type PointWrite, type Request, VALUE_BYTES_MAX } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { isWork } from '../kv/slices.ts';
import { plainAnswer } from '../protocol/answer.ts';
import { tooManyWords, WORDS_MAX } from '../protocol/arguments.ts';
import { DEFAULT_LIMITS } from '../protocol/command.ts';
import { makeCommand } from '../protocol/command_table.ts';
import { inResp3, type Reply } from '../protocol/reply.ts';
import { checkedDurability, checkOptions } from './checks.ts';
import type { Engine } from './engine.ts';
import type { Durability } from './engine_options.ts';
import type { Moment } from './moment.ts';
import { nextTurn } from './turns.ts';

const STEP_RECORDS = 1024;
/** Room for the longest value beside a key, a field and the verb. */
const COMMAND_BYTES_MAX = VALUE_BYTES_MAX + 3 * DEFAULT_LIMITS.keyBytes;

const CONTEXT = {
  ...DEFAULT_LIMITS,
  commands: DATA_COMMANDS,
  commonRevision: () => PEER_REVISION,
};

export interface CollectionWriteOptions {
  readonly durability?: Durability;
}

export interface WaitOptions extends CollectionWriteOptions {
  /** Ends the wait, which then throws the signal's reason. A call that has taken an element returns it all the same. */
  readonly signal?: Signal;
}

/** The bucket that holds a collection. */
export interface CollectionPlace<K, V> extends Encodings<K, V> {
  readonly engine: Engine;
  readonly bucket: string;
  /** The snapshot to read, or null for the current state. */
  readonly moment: Moment | null;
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

  /** Reads the state at the time of the call, or the snapshot. A long read gives way to other work. */
  async read(words: Words<K, V>): Promise<Item> {
    return itemOfResult(await this.#read(requestOf(words, this.#place.bucket)));
  }

  async write(words: Words<K, V>, options: CollectionWriteOptions = {}): Promise<Item> {
    checkOptions('write', options);
    const request = requestOf(words, this.#place.bucket);
    assert(isPointWrite(request), 'a write to a collection names its keys', { type: request.type });
    return itemOfResult(await this.#place.write(request, options));
  }

  async wait(words: Words<K, V>, waitMs: number, options: WaitOptions = {}): Promise<Item> {
    const { engine, bucket, moment, write } = this.#place;
    checkOptions('wait', options);
    checkSignalAndProgress(options);
    if (typeof waitMs !== 'number' || !(waitMs >= 0))
      throw new EnvelopeError('INVALID', `waitMs is 0 or more milliseconds, not ${describeValue(waitMs)}`);
    if (moment !== null) throw new EnvelopeError('INVALID', 'a snapshot never changes, so it has no waits');
    const request = requestOf(words, bucket);
    assert(isPoint(request), 'a wait names its keys', { type: request.type });
    // As in the drivers. Entries that arrive between two such waits would be skipped.
    if (operationOf(request).anchor(request) !== null)
      throw new EnvelopeError('INVALID', "a wait cannot begin after '$': give the id of the last entry");
    const { signal, durability = 'sync' } = options;
    checkedDurability(durability);
    const attempt = () => (isPointWrite(request) ? write(request, { durability }) : this.#read(request));
    return itemOfResult(
      await engine.waiters.wait({ bucket, key: this.#key, request, waitMs, signal, attempt }),
    );
  }

  async #read(request: Request): Promise<Result> {
    const { engine, moment } = this.#place;
    engine.assertOpen();
    // A pinned state has no resident records, so only a read that takes long gets one.
    if (moment === null && isPoint(request) && !isPointWrite(request)) {
      const result = engine.machine.readAt(request, engine.timeMs);
      if (result !== null) return result;
    }
    const reading = readingOf(engine, moment);
    const read = new SteppedReading(reading, stepsOf(reading, request));
    for (;;) {
      const result = read.step(STEP_RECORDS);
      if (result !== null) return result;
      await nextTurn(engine.clock);
      try {
        engine.assertOpen();
      } catch (error) {
        read.cancel();
        throw error;
      }
    }
  }
}

/** A collection in a transaction. */
export interface KeyInTransaction<K, V> extends Pick<CollectionKey<K, V>, 'replies' | 'words'> {
  call(words: Words<K, V>): Item;
}

/** @throws LimitError, EnvelopeError `INVALID` */
export function requestOf({ list }: { readonly list: readonly Uint8Array[] }, bucket: string): Request {
  if (list.length > WORDS_MAX) throw new EnvelopeError('INVALID', tooManyWords(String(list.length)).message);
  if (list.some(({ length }) => length > VALUE_BYTES_MAX))
    throw new LimitError('valueBytes', `a value has ${VALUE_BYTES_MAX} bytes at most`);
  if (list.reduce((sum, { length }) => sum + length, 0) > COMMAND_BYTES_MAX)
    throw new LimitError('batchBytes', `the arguments of a call have ${COMMAND_BYTES_MAX} bytes at most`);
  const command = makeCommand(list[0], list.slice(1), { ...CONTEXT, bucket, used: [] });
  if (command.verb === 'invalid') throw new EnvelopeError('INVALID', command.message);
  assert(command.verb === 'ask', 'a call on a collection is a request', { verb: command.verb });
  return command.request;
}

/** @throws EnvelopeError `REFUSED` for an error. */
export function itemOfResult(result: Result): Item {
  if (result.type === 'error') throw new EnvelopeError('REFUSED', result.message);
  return itemOf(plainAnswer(result));
}

function readingOf(engine: Engine, moment: Moment | null): Reading {
  if (moment === null) {
    const reading = engine.reading();
    // The state machine's time stands still between writes.
    reading.keys.state.nowMs = Math.max(reading.keys.state.nowMs, engine.timeMs);
    return reading;
  }
  // The closures hold the moment, since collecting it would release the snapshot.
  const get = (key: Uint8Array) => moment.view.get(key);
  const view: PinnedView = {
    get,
    peek: get,
    iterator: (range) => moment.view.iterator(range),
    release: () => {},
  };
  return new Reading({ ...view, pin: () => view }, { ...engine.machine.state, nowMs: moment.timeMs }, null);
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
