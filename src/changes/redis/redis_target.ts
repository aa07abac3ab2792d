/**
 * Keeps a plain Redis in step. No event is applied twice (`redis_mark.ts`).
 *
 * Redis shows only whole transactions. A MULTI with a part of one across shards ends at a moment, and has the parts that are still
 * lacking then. They are skipped when their shards have executed them.
 *
 * Redis expires keys by itself. It lags, so a later event may change a collection that it has let expire. That key is **owed**: its
 * events are skipped, and it is written whole at the next moment.
 *
 * After a restart with owed keys, or if the events up to the next moment are too many for one MULTI, the transactions across shards
 * are **deferred**: their keys are owed, and so are those of each later transaction that writes an owed key.
 */

import { size } from '../../base/sizes.ts';
import { bytesOfText } from '../../codec/byte_text.ts';
import { equalBytes } from '../../codec/bytes.ts';
import type { Random } from '../../io/random.ts';
import type { Steps } from '../../io/steps.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { DATABASES_MAX, databaseOfBucket } from '../../protocol/databases.ts';
import { integerOf } from '../../protocol/kind_exchange.ts';
import { bulkOf } from '../../tools/exchange/record.ts';
import { describeKey } from '../describe_key.ts';
import { Handled } from '../handled.ts';
import type { Definitions } from '../stream/definitions.ts';
import { isOfWalk, type KeyEvent, type StreamEvent } from '../stream/event.ts';
import { isAcrossShards } from '../stream/event_id.ts';
import type { MomentView } from '../stream/moment_view.ts';
import type { StreamDirectory } from '../stream_directory.ts';
import { retrying, type Target, type TargetContext } from '../target.ts';
import { defer } from './deferred.ts';
import { isPartial, Multi, nameOf, type Omission, type Write, writeOf } from './multi.ts';
import { type LinkOptions, RedisLink } from './redis_link.ts';
import { MARK, type Mark, MarkKeeper, type MarkOptions, partOf, progressOf, select } from './redis_mark.ts';
import { releaseExpiries } from './release_expiries.ts';

export type RedisOptions = LinkOptions & MarkOptions;

/** Once `finished`, Redis gets no event. Only 2.0.0 has stored `ending`, when it began to finish. */
type Stage = 'following' | 'ending' | 'finished';

/** What the stream's directory remembers: the confirmed mark, and more. */
interface Saved extends Pick<Mark, 'stream' | 'last' | 'databases'> {
  /** The first key of each type and command that Redis has refused. */
  readonly omissions: Readonly<Record<string, string>>;
  readonly stage: Stage;
  /** The names of the keys that the next run must write whole. Null as long as Redis has the shifted expiries of 2.0.0. */
  readonly owed: readonly string[] | null;
  readonly defers?: boolean;
}

/** What a MULTI that ends at a moment has besides its writes. */
interface Ending {
  readonly progress: string;
  /** All parts that their shards still lack. */
  readonly lacking: readonly string[];
  /** Null if they have not changed. */
  readonly libraries: Definitions | null;
}

/** A MULTI ends with the first transaction that takes it past this size. Redis serves nobody else while it executes one. */
const MULTI_BYTES = 1024 * 1024;
/** A transaction is cut only beyond this size. */
const MULTI_BYTES_MAX = size('redis-multi-bytes', 64 * 1024 * 1024, 2000);
/** More keys do not fit into one MULTI anyway. */
const DEFERRED_KEYS_MAX = 500_000;
const NO_KEYS: ReadonlySet<string> = new Set();
const OMISSIONS_SHOWN = 100;
/** What PTTL answers for a key without an expiry. */
const LASTING = -1;

export class RedisTarget implements Target {
  readonly showsState = true;
  /** How many commands Redis has refused in this run. */
  refusals = 0;
  readonly #options: RedisOptions;
  readonly #context: TargetContext;
  readonly #link: RedisLink;
  readonly #marks: MarkKeeper;
  #saved: Saved;
  readonly #omissions: Map<string, string>;
  #pending: Write[] = [];
  #pendingBytes = 0;
  /** `#pendingBytes` when the last transaction began. */
  #transactionAt = 0;
  #hasPendingHalf = false;
  #defers: boolean;
  #showsParts = false;
  /** Both have the names of keys. */
  readonly #owed: Set<string>;
  #early = { history: '', keys: new Set<string>() };
  #librariesVersion = '';

  private constructor(options: RedisOptions, context: TargetContext) {
    this.#options = options;
    this.#context = context;
    this.#link = new RedisLink(options);
    context.signal.addEventListener('abort', () => this.#link.close());
    const fresh: Saved = {
      stream: newStreamId(context.random),
      last: {},
      databases: [],
      omissions: {},
      stage: 'following',
      owed: [],
    };
    const saved = context.directory.state as Saved | null;
    this.#saved = saved === null ? fresh : { ...saved, owed: saved.owed ?? null };
    const { stream, last, databases, omissions, owed } = this.#saved;
    this.#marks = new MarkKeeper(this.#link, options, { stream, last, databases });
    this.#omissions = new Map(Object.entries(omissions));
    this.#owed = new Set(owed);
    // Otherwise a transaction would show in its other keys before the owed ones are written.
    this.#defers = this.#saved.defers === true || this.#owed.size > 0;
  }

  /** @throws EnvelopeError `TARGET` */
  static *open(options: RedisOptions, context: TargetContext): Steps<RedisTarget> {
    const target = new RedisTarget(options, context);
    try {
      if (target.#saved.stage !== 'finished') {
        yield* context.directory.save(target.#saved);
        yield* target.#flush();
      }
      if (target.#saved.owed === null) {
        yield* retrying(context, () => target.#releaseExpiries());
        yield* target.#save({ owed: [] });
      }
      return target;
    } catch (error) {
      target.close();
      throw error;
    }
  }

  /** As the directory has it, before the target is open. Null if no stream to Redis has begun there. */
  static stageIn({ state }: StreamDirectory): Stage | null {
    return (state as Saved | null)?.stage ?? null;
  }

  /** One line for each type and command that Redis has refused, in any run. */
  get omissions(): string[] {
    return [...this.#omissions.values()];
  }

  *write(events: readonly StreamEvent[]): Steps<void> {
    for (const event of events) {
      if (event.key === null) continue;
      // The event has the key as it was before the part that Redis has got early.
      if (event.cause === 'clock' && this.#early.keys.has(nameOf(event))) this.#owed.add(nameOf(event));
      const isBetween = isOfWalk(event) || event.transaction !== this.#pending.at(-1)?.event.transaction;
      if (isBetween) this.#transactionAt = this.#pendingBytes;
      const bytes = this.#pendingBytes - (isBetween ? 0 : this.#transactionAt);
      if (bytes >= (isBetween && !this.#hasPendingHalf ? MULTI_BYTES : MULTI_BYTES_MAX.value)) {
        this.#defers ||= isBetween && this.#hasPendingHalf;
        if (!isBetween) this.#warnOfParts('a transaction');
        yield* this.#flush();
      }
      this.#add(event, 'stream');
      this.#hasPendingHalf ||= isAcrossShards(event);
    }
  }

  *onMoment(view: MomentView): Steps<void> {
    // The successor may lack a transaction that Redis has got early.
    if (view.history !== this.#early.history) for (const name of this.#early.keys) this.#owed.add(name);
    if (this.#isAheadOf(view)) return yield* this.#flush();
    const isWhole = yield* this.#addEarlyParts(view);
    if (!isWhole) this.#warnOfParts('a transaction');
    const version = view.librariesVersion;
    yield* this.#flush({
      progress: String(view.progress),
      lacking: view.lackingParts.map(({ shard, transaction }) => partOf(shard, transaction)),
      libraries: version === this.#librariesVersion ? null : view.libraries(),
    });
    this.#librariesVersion = version;
    if (!isWhole) return;
    if (this.#owed.size > 0) yield* this.#writeOwed(view);
    if (this.#showsParts) this.#context.warn('Redis shows only whole transactions again');
    this.#defers = this.#showsParts = false;
  }

  *confirm(): Steps<void> {
    this.#defers ||= this.#hasPendingHalf;
    if (this.#pending.length > 0) yield* this.#flush();
    const { last, databases } = this.#marks.mark;
    const omissions = Object.fromEntries(this.#omissions);
    const owed = [...this.#owed.union(this.#early.keys)];
    yield* this.#save({ last, databases, omissions, owed, defers: this.#defers });
    this.#marks.confirmed = last;
  }

  /** Leaves Redis to its clients, without the marks. It may be repeated. */
  *finish(): Steps<void> {
    yield* this.confirm();
    yield* this.#save({ stage: 'finished' });
    yield* retrying(this.#context, () => this.#removeMarks());
  }

  close(): void {
    this.#link.close();
  }

  *#save(change: Partial<Saved>): Steps<void> {
    const saved = { ...this.#saved, ...change };
    if (JSON.stringify(saved) !== JSON.stringify(this.#saved)) yield* this.#context.directory.save(saved);
    this.#saved = saved;
  }

  *#removeMarks(): Steps<void> {
    yield* this.#link.connect();
    yield* this.#link.ask(this.#saved.databases.flatMap((database) => [select(database), ['DEL', MARK]]));
  }

  *#releaseExpiries(): Steps<void> {
    yield* this.#link.connect();
    // Clients may use a database without a mark, and none of its expiries is shifted.
    const all = this.#marks.mark.databases;
    const marks = yield* this.#link.ask(all.flatMap((database) => [select(database), ['GET', MARK]]));
    const databases = all.filter((_database, at) => bulkOf(marks[2 * at + 1]) !== null);
    yield* releaseExpiries(this.#link, databases, this.#context.onProgress);
  }

  /** After a restart, the stream repeats moments that Redis has. */
  #isAheadOf({ history, progress, positions }: MomentView): boolean {
    const { mark } = this.#marks;
    if (this.#saved.stage === 'ending') return false;
    return progress < progressOf(mark) || new Handled(mark.last).isBeyond(history, positions);
  }

  /** Returns false if they are too large. They then come when their shards execute them. */
  *#addEarlyParts(view: MomentView): Steps<boolean> {
    const [count, bytes] = [this.#pending.length, this.#pendingBytes];
    const keys = new Set<string>();
    for (const events of view.earlyEvents()) {
      for (const event of events) {
        this.#add(event, 'early');
        keys.add(nameOf(event));
      }
      if (this.#pendingBytes > bytes + MULTI_BYTES_MAX.value) {
        [this.#pending.length, this.#pendingBytes] = [count, bytes];
        return false;
      }
      if (events.length > 0) yield null;
    }
    this.#early = { history: view.history, keys };
    return true;
  }

  *#writeOwed(view: MomentView): Steps<void> {
    const keys = [...this.#owed].map(keyOfName);
    yield* this.#save({ owed: [...this.#owed.union(this.#early.keys)] });
    for (const events of view.wholeKeys(keys)) {
      for (const event of events) this.#add(event, 'whole');
      const bytesMax = this.#defers ? MULTI_BYTES_MAX.value : MULTI_BYTES;
      const isFull = this.#pendingBytes >= bytesMax;
      if (isFull && this.#defers) this.#warnOfParts('the backlog');
      if (isFull) yield* this.#flush();
      else yield null;
    }
    yield* this.#flush();
    this.#owed.clear();
  }

  #warnOfParts(what: 'a transaction' | 'the backlog'): void {
    if (!this.#showsParts)
      this.#context.warn(
        `${what} is too large for one MULTI: Redis may show parts of transactions until it has caught up`,
      );
    this.#showsParts = true;
  }

  #add(event: KeyEvent, origin: Write['origin']): void {
    // The source has such a key if it was imported from a Redis with a mark.
    if (equalBytes(event.key, MARK)) return;
    const write = writeOf(event, this.#databaseOf(event), origin);
    this.#pending.push(write);
    this.#pendingBytes += write.bytes;
  }

  #databaseOf(event: KeyEvent): number {
    const database = this.#options.database ?? databaseOfBucket(event.bucket, DATABASES_MAX);
    if (database !== null) return database;
    throw this.#link.error(
      `no database has a number for ${describeKey(event)}. Choose buckets such as default and db1 with --bucket, or one bucket and its database: --bucket ${event.bucket} --to redis://HOST/0`,
    );
  }

  /** Without writes, this only checks the mark. */
  *#flush(ending: Ending | null = null): Steps<void> {
    const defers = this.#defers && this.#owed.size < DEFERRED_KEYS_MAX;
    if (this.#defers && !defers) this.#warnOfParts('the backlog');
    const { writes, keys } = defers
      ? defer(this.#pending, this.#owed)
      : { writes: this.#pending, keys: NO_KEYS };
    this.#pending = [];
    this.#pendingBytes = this.#transactionAt = 0;
    this.#hasPendingHalf = false;
    if (keys.size > 0) yield* this.#save({ owed: [...keys.union(new Set(this.#saved.owed))], defers });
    yield* retrying(this.#context, () => this.#send(writes, ending));
    for (const name of keys) this.#owed.add(name);
  }

  *#send(writes: readonly Write[], ending: Ending | null): Steps<void> {
    const { clock, signal } = this.#context;
    yield* this.#link.connect();
    const lacking = new Map<string, string>();
    for (const startMs = clock.monotonicMs(); ; signal.throwIfAborted())
      if (yield* this.#attempt(writes, ending, new Multi(lacking), clock.monotonicMs() - startMs)) return;
  }

  /** Returns false if Redis has executed nothing, and another attempt is due at once. @param spentMs On the earlier ones. */
  *#attempt(all: readonly Write[], ending: Ending | null, multi: Multi, spentMs: number): Steps<boolean> {
    const databases = yield* this.#marks.watch(new Set(all.map(({ database }) => database)));
    const before = this.#marks.mark;
    const [handled, applied] = [new Handled(before.last), new Set(before.early)];
    const early = new Set(ending === null ? applied : ending.lacking.filter((part) => applied.has(part)));
    let hasNews = false;
    const writes = all.filter(({ event, origin }) => {
      if (origin === 'whole') return true;
      if (handled.has(event)) return false;
      const part =
        origin === 'early' || applied.size > 0 ? partOf(event.position.shard, event.transaction) : '';
      hasNews ||= origin === 'stream';
      if (origin === 'stream') handled.add(event);
      else early.add(part);
      return !applied.has(part);
    });
    const libraries = this.#addLibraries(multi, before.libraries ?? [], ending?.libraries ?? null);
    if (!hasNews && writes.length === 0 && libraries === null) return true;

    yield* this.#findOwed(writes, spentMs);
    for (const write of writes)
      if (
        !write.isDeferred &&
        (this.#owed.size === 0 || write.origin === 'whole' || !this.#owed.has(nameOf(write.event)))
      )
        multi.add(write);
    const mark: Mark = {
      ...before,
      last: handled.ids,
      databases,
      early: [...early],
      ...(ending && { progress: ending.progress }),
      ...(libraries && { libraries }),
    };
    const omissions = yield* multi.send(this.#link, this.#marks.commandsOf(mark));
    if (omissions === null) return false;
    this.#marks.mark = mark;
    for (const omission of omissions) this.#omit(omission);
    return true;
  }

  /** Returns the names that Redis has afterwards, or null if there is nothing to do. */
  #addLibraries(multi: Multi, loaded: readonly string[], libraries: Definitions | null): string[] | null {
    if (libraries === null || libraries.size + loaded.length === 0) return null;
    // A function may have moved from one library to another.
    for (const name of loaded) multi.addToLibrary(name, ['FUNCTION', 'DELETE', name]);
    for (const { name, commands } of libraries.values())
      for (const words of commands.values()) multi.addToLibrary(name, ['FUNCTION', ...words.slice(1)]);
    return [...libraries.values()].map(({ name }) => name);
  }

  /**
   * Looks for the collections that these writes change, and that Redis has let expire. One that expires before the EXEC makes that
   * fail. So does one after another, unless a key that would not last for `marginMs` counts as expired.
   */
  *#findOwed(writes: readonly Write[], marginMs: number): Steps<void> {
    const doubtful = new Map<string, Write | null>();
    if (!writes.some(({ event }) => isPartial(event) && event.expiresBeforeMs !== null)) return;
    for (const write of writes) {
      const { event, origin } = write;
      const mayBeGone = isPartial(event) && event.expiresBeforeMs !== null && origin !== 'whole';
      doubtful.getOrInsert(nameOf(event), mayBeGone ? write : null);
    }
    const asked = [...doubtful].flatMap(([name, write]) =>
      write === null || this.#owed.has(name) ? [] : write,
    );
    const replies = yield* this.#link.ask(
      asked.flatMap(({ database, event: { key } }) => [select(database), ['WATCH', key], ['PTTL', key]]),
    );
    const gone = asked.filter((_write, at) => {
      const leftMs = integerOf(replies[3 * at + 2]);
      return leftMs !== LASTING && leftMs <= marginMs;
    });
    if (gone.length === 0) return;
    for (const { event } of gone) this.#owed.add(nameOf(event));
    // The mark is about to pass their events.
    yield* this.#save({ owed: [...this.#owed.union(new Set(this.#saved.owed))] });
  }

  #omit({ sort, line }: Omission): void {
    const isFirst = !this.#omissions.has(sort);
    if (isFirst) this.#omissions.set(sort, line);
    if (++this.refusals <= OMISSIONS_SHOWN || isFirst) this.#context.warn(line);
  }
}

function newStreamId(random: Random): string {
  return Array.from({ length: 4 }, () => random.below(2 ** 32).toString(16)).join('-');
}

/** No bucket of a client has a blank in its name. */
function keyOfName(name: string): OfKey {
  const blank = name.indexOf(' ');
  return { bucket: name.slice(0, blank), key: new Uint8Array(bytesOfText(name.slice(blank + 1))) };
}
