/** The conformance agent of the TypeScript driver. `clients/conformance/README.md` describes its input and output. */
import { createInterface } from 'node:readline';
import {
  type Bucket,
  type CallOptions,
  type Cluster,
  connect,
  DriverError,
  type Encoding,
  EnvelopeError,
  type Feed,
  type If,
  type Lock,
  type Message,
  type ReadOptions,
  type Reply,
  type Scan,
  type Transaction,
} from '../../src/client/index.ts';

/** The arguments of all operations. Each operation uses a few, and the runner supplies those that it needs. */
interface Input extends Record<Text, string>, Record<Count, number> {
  readonly bucket?: string;
  readonly level?: 'lease' | 'stale';
  readonly ifExists?: boolean;
  readonly json: unknown;
  readonly attributes?: object;
  readonly vector: number[];
  readonly keys: string[];
  readonly channels: string[];
  readonly patterns?: boolean;
  readonly words: string[];
  readonly exact?: boolean;
  readonly reverse?: boolean;
  readonly keysOnly?: boolean;
  readonly checks?: Input[];
  readonly writes?: Input[];
  readonly steps: Input[];
  readonly isRead?: boolean;
  readonly args?: unknown[];
  readonly collection: 'Hash' | 'List' | 'Set' | 'SortedSet' | 'Stream';
}
type Text =
  | 'op'
  | 'call'
  | 'client'
  | 'url'
  | 'key'
  | 'value'
  | 'ifValue'
  | 'by'
  | 'path'
  | 'element'
  | 'index'
  | 'filter'
  | 'start'
  | 'end'
  | 'prefix'
  | 'position'
  | 'feed'
  | 'subscription'
  | 'lock'
  | 'name'
  | 'observer';
type Count =
  | 'id'
  | 'timeoutMs'
  | 'cancelAfterMs'
  | 'sessionIdleMs'
  | 'maxAgeMs'
  | 'minRevision'
  | 'ttlMs'
  | 'repeat'
  | 'revision'
  | 'ifRevision'
  | 'count'
  | 'limit'
  | 'take';

class CallbackError extends Error {}

/** The agent's strings have one character for each byte. */
const LATIN1: Encoding<string> = {
  encode: (text) => Buffer.from(text, 'latin1'),
  decode: (bytes) => Buffer.from(bytes).toString('latin1'),
};

const clients = new Map<string, Cluster>();
const feeds = new Map<string, Feed<string, string>>();
const subscriptions = new Map<string, Scan<Message>>();
const locks = new Map<string, Lock>();
const observers = new Map<
  string,
  { leaders: AsyncGenerator<string | undefined, void>; stop: AbortController }
>();
/** A `next` that outlived its cancelled call, for the following call to take over. */
const unfinished = new WeakMap<object, Promise<unknown>>();

function named<T>(things: Map<string, T>, name: string): T {
  const thing = things.get(name);
  if (thing === undefined) throw new Error(`nothing is named ${name}`);
  return thing;
}

/** One line of input, with the driver's view of its arguments. */
class Task {
  readonly input: Input;
  readonly call: CallOptions;

  constructor(input: Input, signal: AbortSignal | undefined) {
    this.input = input;
    this.call = { signal, timeoutMs: input.timeoutMs };
  }

  get db(): Cluster {
    return named(clients, this.input.client);
  }

  get bucket(): Bucket<string, string> {
    return this.bucketOf(this.input);
  }

  get read(): ReadOptions {
    const { level, maxAgeMs, minRevision } = this.input;
    return { ...this.call, consistency: level, maxAgeMs, minRevision };
  }

  get write(): CallOptions & { ttlMs: number } {
    return { ...this.call, ttlMs: this.input.ttlMs };
  }

  get value(): string {
    return this.input.value.repeat(this.input.repeat ?? 1);
  }

  get name(): Uint8Array {
    return LATIN1.encode(this.input.name);
  }

  get locking(): CallOptions & Pick<Input, 'bucket' | 'ttlMs'> {
    return { ...this.write, ...this.place };
  }

  get place(): Pick<Input, 'bucket'> {
    return this.input.bucket === undefined ? {} : { bucket: this.input.bucket };
  }

  bucketOf({ bucket = this.input.bucket }: Input): Bucket<string, string> {
    return this.db.bucket(bucket, { keys: LATIN1, values: LATIN1 });
  }

  hold(lock: Lock | undefined): number | undefined {
    if (lock !== undefined) locks.set(this.input.lock, lock);
    return lock?.token;
  }

  /** Waits for a promise that takes no options, within the call's limits. */
  within<T>(promise: Promise<T>): Promise<T> {
    const { signal, timeoutMs } = this.call;
    let timer: NodeJS.Timeout | undefined;
    return new Promise<T>((resolve, reject) => {
      if (timeoutMs !== undefined)
        timer = setTimeout(reject, timeoutMs, new DriverError('TIMEOUT', 'nothing came'));
      signal?.addEventListener('abort', () => reject(signal.reason));
      promise.then(resolve, reject);
    }).finally(() => clearTimeout(timer));
  }

  async next<T>(iterator: AsyncIterator<T, unknown>): Promise<T> {
    const next = (unfinished.get(iterator) as Promise<IteratorResult<T>> | undefined) ?? iterator.next();
    unfinished.set(iterator, next);
    const result = await this.within(next);
    unfinished.delete(iterator);
    if (result.done) throw new DriverError('CLOSED', 'the iterator has ended');
    return result.value;
  }
}

const OPERATIONS: Record<string, (task: Task, input: Input) => unknown> = {
  connect: async ({ call }, { client, url, sessionIdleMs }) => {
    clients.set(client, await connect(url, { signal: call.signal, sessionIdleMs }));
  },
  close: ({ db }) => db.close(),
  get: ({ bucket, read }, { key }) => bucket.get(key, read),
  entry: ({ bucket, read }, { key }) => bucket.entry(key, read),
  has: ({ bucket, read }, { key }) => bucket.has(key, read),
  getMany: ({ bucket, read }, { keys }) => bucket.getMany(keys, read),
  put: ({ bucket, value, write }, { key }) => bucket.put(key, value, write),
  putIf: ({ bucket, value, write }, input) => bucket.putIf(input.key, value, conditionOf(input), write),
  delete: ({ bucket, call }, { key }) => bucket.delete(key, call),
  length: async ({ bucket, read }, { key }) => (await bucket.get(key, read))?.length,
  increment: async ({ bucket, call }, { key, by }) => String(await bucket.increment(key, BigInt(by), call)),
  expire: ({ bucket, call }, { key, ttlMs }) => bucket.expire(key, ttlMs, call),
  persist: ({ bucket, call }, { key }) => bucket.persist(key, call),
  ttl: async ({ bucket, read }, { key }) => {
    const ms = await bucket.ttl(key, read);
    return ms === Number.POSITIVE_INFINITY ? -1 : ms;
  },
  jsonGet: async ({ bucket, read }, { key, path }) => {
    const json = await bucket.jsonGet(key, path, read);
    return json === undefined ? null : { json };
  },
  jsonSet: ({ bucket, call }, { key, path, json }) => bucket.jsonSet(key, path, json, call),
  jsonDelete: ({ bucket, call }, { key, path }) => bucket.jsonDelete(key, path, call),
  vectorAdd: ({ bucket, call }, { key, element, vector, attributes }) =>
    bucket.vectorAdd(key, { id: element, vector, attributes }, call),
  vectorRemove: ({ bucket, call }, { key, element }) => bucket.vectorRemove(key, element, call),
  vectorSearch: async ({ bucket, read }, { key, index, vector, count, filter, exact }) => {
    const matches = await bucket.vectorSearch(index === undefined ? { key } : { index }, vector, {
      ...read,
      count,
      filter,
      exact,
    });
    return matches.map(({ id, score, value = '' }) => ({ name: id, score, value }));
  },
  command: async ({ db, read, place }, { words }) =>
    shapeOf(await db.command(words.map(LATIN1.encode), { ...read, ...place, values: 'view' })),
  collection: ({ bucket, call, read }, input) =>
    callOn(bucket[OPENERS[input.collection]](input.key), input, input.level === undefined ? call : read),
  scan: async ({ bucket, read }, { start, end, prefix, limit, reverse = false, keysOnly, take }) => {
    const range = { ...read, gte: start, lt: end, prefix, limit, reverse };
    const items: unknown[] = [];
    for await (const item of keysOnly ? bucket.keys(range) : bucket.entries(range)) {
      if (items.push(item) === take) break;
    }
    return items;
  },
  batch: (task, { checks = [], writes = [] }) => {
    const batch = task.db.batch();
    for (const check of checks) {
      const { key, revision, value } = check;
      batch.check(
        task.bucketOf(check),
        key,
        revision === undefined ? { type: 'value', value } : { type: 'revision', revision },
      );
    }
    for (const write of writes) {
      if (write.value === null) batch.delete(task.bucketOf(write), write.key);
      else batch.put(task.bucketOf(write), write.key, write.value, { ttlMs: write.ttlMs ?? undefined });
    }
    return batch.writeIf(task.call);
  },
  transaction: (task, { lock }) =>
    task.db.transaction((txn) => runSteps(task, txn), {
      ...task.call,
      lock: lock === undefined ? undefined : named(locks, lock),
    }),
  feedOpen: async ({ bucket, call }, { feed, prefix, position }) => {
    feeds.set(feed, await bucket.feed({ ...call, prefix, position }));
    return named(feeds, feed).position;
  },
  feedNext: async (task, { feed }) => {
    const { key = '', value = null, ...change } = await task.next(named(feeds, feed));
    return { ...change, key, value };
  },
  feedClose: (_task, { feed }) => named(feeds, feed).close(),
  publish: ({ db, name, value, call }) => db.publish(name, LATIN1.encode(value), call),
  subscribe: async ({ db, call }, { subscription, channels, patterns }) => {
    subscriptions.set(subscription, await db.subscribe(channels, { ...call, patterns, values: LATIN1 }));
  },
  messageNext: async (task, { subscription }) => {
    const { type, channel, payload } = await task.next(named(subscriptions, subscription));
    return type === 'gap' ? type : [channel, payload];
  },
  unsubscribe: (_task, { subscription }) => named(subscriptions, subscription).close(),
  lock: async (task) => task.hold(await task.db.lock(task.name, task.locking)),
  tryLock: async (task) => task.hold(await task.db.tryLock(task.name, task.locking)),
  campaign: async (task, { value }) =>
    task.hold(await task.db.campaign(task.name, LATIN1.encode(value), task.locking)),
  isHeld: (_task, { lock }) => named(locks, lock).isHeld,
  awaitLost: async (task, { lock }) => {
    const { signal } = named(locks, lock);
    if (!signal.aborted)
      await task.within(new Promise((resolve) => signal.addEventListener('abort', resolve)));
  },
  unlock: ({ call }, { lock }) => named(locks, lock).release(call),
  leader: ({ db, name, read, place }) => db.leader(name, { ...read, ...place, values: LATIN1 }),
  observeOpen: ({ db, name, place }, { observer }) => {
    const stop = new AbortController();
    observers.set(observer, {
      leaders: db.observe(name, { ...place, values: LATIN1, signal: stop.signal }),
      stop,
    });
  },
  observeNext: (task, { observer }) => task.next(named(observers, observer).leaders),
  observeClose: (_task, { observer }) =>
    named(observers, observer).stop.abort(new DriverError('CLOSED', 'the observer is closed')),
};

const OPENERS = { Hash: 'hash', List: 'list', Set: 'set', SortedSet: 'sortedSet', Stream: 'stream' } as const;

/** Returns undefined for a write that a transaction has buffered. */
function callOn(
  collection: object,
  { call, args = [] }: Input,
  options?: object,
): Promise<unknown> | undefined {
  const result = Reflect.get(collection, call).call(collection, ...args.map(argumentOf), options);
  return result === collection ? undefined : result.then(plain);
}

function argumentOf(given: unknown): unknown {
  if (Array.isArray(given)) return given.map(argumentOf);
  return given === 'Infinity' || given === '-Infinity'
    ? Number(given)
    : ((given as { ms?: number }).ms ?? given);
}

function plain(result: unknown): unknown {
  const replace = (_name: string, part: unknown): unknown => {
    if (part instanceof Map) return Object.fromEntries(part);
    return typeof part === 'number' && !Number.isFinite(part) ? String(part) : part;
  };
  return JSON.parse(JSON.stringify(result ?? null, replace));
}

function conditionOf({ ifRevision, ifValue, ifExists }: Input): If<string> {
  if (ifRevision !== undefined) return { type: 'revision', revision: ifRevision };
  if (ifValue !== undefined) return { type: 'value', value: ifValue };
  return { type: ifExists ? 'present' : 'absent' };
}

async function runSteps(task: Task, txn: Transaction): Promise<unknown[]> {
  const reads: unknown[] = [];
  for (const step of task.input.steps) {
    const { op, key, value, by } = step;
    const bucket = task.bucketOf(step);
    if (op === 'get') reads.push(await txn.get(bucket, key));
    else if (op === 'put') txn.put(bucket, key, value);
    else if (op === 'delete') txn.delete(bucket, key);
    else if (op === 'add')
      txn.put(bucket, key, String(BigInt((await txn.get(bucket, key)) ?? 0) + BigInt(by)));
    else if (op === 'collection') {
      const result = await callOn(txn[OPENERS[step.collection]](bucket, key), step);
      if (step.isRead) reads.push(result);
    } else throw new CallbackError('the callback failed');
  }
  return reads;
}

function shapeOf(reply: Reply<Uint8Array>): unknown {
  if (reply instanceof Uint8Array) return { data: LATIN1.decode(reply) };
  if (reply instanceof Map) return { map: [...reply].map((pair) => pair.map(shapeOf)) };
  if (reply instanceof DriverError) return { error: describe(reply) };
  if (Array.isArray(reply)) return { list: reply.map(shapeOf) };
  if (typeof reply === 'string') return { text: reply };
  if (typeof reply === 'bigint') return { integer: String(reply) };
  return typeof reply === 'number' ? { real: reply } : reply;
}

function describe(error: unknown): object {
  const mayHaveApplied = error instanceof DriverError && error.mayHaveApplied;
  const message = error instanceof Error ? error.message : String(error);
  if (error instanceof EnvelopeError) return { code: error.code, mayHaveApplied, message };
  if (error instanceof CallbackError) return { code: 'CALLBACK', mayHaveApplied, message };
  const isCancelled = error instanceof DOMException && error.name === 'AbortError';
  return { code: isCancelled ? 'CANCELLED' : 'AGENT', mayHaveApplied, message };
}

async function answer(input: Input): Promise<object> {
  const cancel = input.cancelAfterMs === undefined ? undefined : new AbortController();
  const timer = cancel && setTimeout(() => cancel.abort(), input.cancelAfterMs);
  try {
    return {
      id: input.id,
      result: (await OPERATIONS[input.op](new Task(input, cancel?.signal), input)) ?? null,
    };
  } catch (error) {
    return { id: input.id, error: describe(error) };
  } finally {
    clearTimeout(timer);
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  void answer(JSON.parse(line) as Input).then((output) => console.log(JSON.stringify(output)));
}
// The process must now end by itself, which shows that a closed client holds no timer or socket.
await Promise.all([...clients.values()].map((client) => client.close()));
