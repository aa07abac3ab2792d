/**
 * Applies a log to the state machine alone, on a store with tiny memtables, through kills and crashes. Entries carry the
 * times of leaders whose clocks disagree. Every answer is compared with the reference model. There are two workloads:
 *
 * - `commands`: the key commands of `sim/spec`, alone, in transactions and repeated in sessions, with a change feed.
 * - `time`: up to 400 expiring keys in two buckets, which are sometimes dropped.
 *
 * A key that has expired by the reader's clock may be read only after a tick. The final sweep must remove every expired or
 * dropped key. Sometimes a read fails in the middle of an entry, which is then rolled back and applied again. The digests
 * must still equal those of a replica that applies the whole log without failures.
 */
import { CorruptionError } from '../../../src/base/errors.ts';
import { equalBytes } from '../../../src/codec/bytes.ts';
import { DEFAULT_JOURNAL_LIMITS, type JournalLimits } from '../../../src/kv/journal.ts';
import { bucketRange, isExpiryKey, isUserKey, timeKey } from '../../../src/kv/key_space.ts';
import type { PointRead, Write } from '../../../src/kv/request.ts';
import type { Result } from '../../../src/kv/result.ts';
import { StateDigest } from '../../../src/kv/state_digest.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import { encodeWrite } from '../../../src/kv/write_codec.ts';
import type { Store, StoreOptions } from '../../../src/lsm/store.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Answer, answerOfResult, describeAnswer, sameAnswer } from '../../spec/answer.ts';
import { feedProblem } from '../../spec/feed.ts';
import { isRead } from '../../spec/meaning.ts';
import { ReferenceModel } from '../../spec/model.ts';
import { CommandWorkload, TimeWorkload, type Workload } from './command_workloads.ts';
import { DigestWatch, FailingReads } from './digest_watch.ts';
import { StoreMachine, SYNC_US } from './store_machine.ts';

const LIVES_MAX = 4;
const ROUNDS_MAX = 10;
const START_MS = 1_700_000_000_000;
/** The offsets of leaders' clocks, in milliseconds. */
const CLOCKS = [-40, 0, 25, 300] as const;
const ROUND_MS_MAX = 40;
/** The most clock entries ("ticks") that the final sweep may need. Each deletes up to 256 expired keys. */
const FINAL_TICKS_MAX = 20;
const FAILING_PERMILLE = 100;
const READS_BEFORE_MAX = 4;
const EMPTY = new Uint8Array(0);

export function tryCommands(random: SimRandom): string | null {
  return new CommandTrial(random, new CommandWorkload(random)).run();
}

export function tryTime(random: SimRandom): string | null {
  return new CommandTrial(random, new TimeWorkload(random)).run();
}

interface OpenComponents {
  readonly store: Store;
  /** The store as the state machine sees it. */
  readonly reads: FailingReads;
  readonly machine: StateMachine;
  readonly digest: StateDigest;
}

class CommandTrial {
  readonly #random: SimRandom;
  readonly #workload: Workload;
  readonly #machine: StoreMachine;
  readonly #tuning: Partial<StoreOptions>;
  readonly #journal: JournalLimits;
  readonly #windowEntries: number;
  /** The log: entry `i` is at position `i - 1`. */
  readonly #entries: Uint8Array[] = [];
  readonly #model = new ReferenceModel();
  readonly #digests = new DigestWatch();
  #elapsedMs = 0;
  /** The offset of the current leader's clock. */
  #offsetMs = 0;
  /** The revision at which the last feed page ended. */
  #since = 0;

  constructor(random: SimRandom, workload: Workload) {
    this.#random = random;
    this.#workload = workload;
    this.#machine = new StoreMachine(random);
    this.#journal = random.pick([DEFAULT_JOURNAL_LIMITS, { changes: 12, keyBytes: 1000 }]);
    this.#windowEntries = random.between(1, 6);
    this.#tuning = {
      memtableBytes: 1 << random.between(8, 12),
      blockBytes: 1 << random.between(6, 10),
      largeValueBytes: random.pick([33, 33, 8192]),
      immutableMemtablesMax: random.pick([1, 2, 4]),
      mergeAtTables: random.between(2, 5),
      compaction: random.pick(['levelled', 'size-tiered']),
      tableBytes: 1 << random.between(8, 12),
      levelBytes: 1 << random.between(9, 12),
      stepBytes: 1 << random.between(8, 12),
      reclaimAfterMs: random.pick([1, 5, 5000]),
    };
  }

  run(): string | null {
    const [random, machine] = [this.#random, this.#machine];
    for (let lives = random.between(2, LIVES_MAX); lives > 0 && machine.failure === null; lives--) {
      const store = machine.openSoundStore('/store', this.#tuning);
      if (store === null) break;
      const live = this.#liveOn(store);
      machine.guarded(() => this.#replay(live));
      for (let rounds = random.between(1, ROUNDS_MAX); rounds > 0 && machine.failure === null; rounds--) {
        machine.guarded(() => this.#round(live));
        machine.scheduler.runUntil(machine.scheduler.nowUs + random.below(4 * SYNC_US.max));
      }
      if (lives === 1) machine.guarded(() => this.#checkLeftovers(live));
      machine.endLife(random);
    }
    if (machine.failure === null) this.#compareDigests();
    return machine.failure;
  }

  /** The leader's wall clock. */
  get #wallMs(): number {
    return START_MS + this.#elapsedMs + this.#offsetMs;
  }

  #liveOn(store: Store): OpenComponents {
    const reads = new FailingReads(store);
    const digest = new StateDigest(this.#windowEntries);
    return { store, reads, digest, machine: new StateMachine(reads, this.#journal, 'throw', digest) };
  }

  /** Applies the entries that the tables do not cover. */
  #replay(live: OpenComponents): void {
    for (let index = live.store.flushedIndex + 1; index <= this.#entries.length; index++)
      this.#apply(live, index, 'not-wanted');
    this.#checkDigests(live);
    this.#readAll(live);
  }

  #round(live: OpenComponents): void {
    const random = this.#random;
    this.#elapsedMs += random.below(ROUND_MS_MAX);
    if (random.chance(200)) this.#offsetMs = random.pick(CLOCKS);
    for (let count = random.between(0, this.#workload.batchMax); count > 0 && live.store.writable; count--) {
      const request = this.#workload.draw(this.#model, this.#wallMs);
      if (isRead(request)) this.#read(live, request as PointRead, 0);
      else this.#append(live, request);
    }
    for (let count = random.between(0, 3); count > 0; count--) this.#readAsLeader(live);
    if (random.chance(300) && live.machine.isTickDue(this.#wallMs)) this.#append(live, { type: 'tick' });
    if (random.chance(100) && live.store.writable) this.#append(live, { type: 'tick', pruneFrom: EMPTY });
    if (random.chance(200)) this.#readAll(live);
    if (this.#workload.type === 'commands' && random.chance(600)) this.#readFeed(live);
    this.#checkDigests(live);
    if (random.chance(200)) live.store.flush(() => {});
  }

  #append(live: OpenComponents, write: Write): void {
    // From protocol revision 6 on, drops and ticks may erase ranges.
    const revision = this.#random.pick([5, 6]);
    const index = this.#entries.push(encodeWrite(write, this.#wallMs, () => revision).slice());
    const failures = live.reads.failures;
    const result = this.#apply(live, index, 'wanted');
    const expected = this.#model.apply(index, this.#wallMs, write);
    // Skip two results that the model cannot predict: where a tick stopped pruning, and the count of a delete whose read
    // failed.
    if (write.type === 'tick' || (write.type === 'delete' && live.reads.failures > failures)) return;
    this.#compare(write.type, result, expected);
  }

  /** Rolls back a failed entry in the same order as `src/replica/applier.ts`. */
  #apply(
    { store, reads, machine }: OpenComponents,
    index: number,
    result: 'wanted' | 'not-wanted',
  ): Result | null {
    if (this.#random.chance(FAILING_PERMILLE)) reads.failNext(this.#random.below(READS_BEFORE_MAX));
    try {
      return machine.apply(index, this.#entries[index - 1].slice(), result);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      store.abandonEntry();
      machine.abandonEntry();
      return machine.apply(index, this.#entries[index - 1].slice(), result);
    } finally {
      reads.failNoMore();
    }
  }

  #compare(what: string, result: Result | 'due' | null, expected: Answer): void {
    const answer = result === null || result === 'due' ? result : answerOfResult(result);
    if (sameAnswer(answer, expected)) return;
    const [actual, right] = [answer, expected].map(describeAnswer);
    throw new Error(`${what} at entry ${this.#entries.length} returned ${actual}, expected ${right}`);
  }

  /** @param wallMs The reader's clock, or 0 for a stale read. */
  #read({ machine }: OpenComponents, read: PointRead, wallMs: number): void {
    this.#compare(read.type, machine.read(read, wallMs), this.#model.read(read));
  }

  #readAsLeader(live: OpenComponents): void {
    const { buckets, keys } = this.#workload;
    const get = { type: 'get', bucket: this.#random.pick(buckets), key: this.#random.pick(keys) } as const;
    const held = this.#model.find(get);
    if (held !== null && held.expiresAtMs <= this.#wallMs) {
      this.#compare('get of a key that is due to expire', live.machine.read(get, this.#wallMs), 'due');
      this.#append(live, { type: 'tick' });
    }
    this.#read(live, get, this.#wallMs);
  }

  #readAll(live: OpenComponents): void {
    for (const bucket of this.#workload.buckets) {
      for (const key of this.#workload.keys) {
        this.#read(live, { type: 'get', bucket, key }, 0);
        if (this.#model.find({ bucket, key }) !== null)
          this.#read(live, { type: 'expiry', bucket, key, from: 'epoch', unit: 'ms' }, 0);
      }
    }
  }

  #readFeed({ machine }: OpenComponents): void {
    const [since, revision, limit] = [this.#since, this.#entries.length, this.#random.pick([1, 3, 100])];
    const read = { type: 'feed', bucket: this.#workload.buckets[0], since, prefix: EMPTY, limit } as const;
    const page = machine.readLong(read, 0);
    if (page === 'due' || 'step' in page) throw new Error('a feed page was not returned at once');
    this.#since = revision;
    // The feed may refuse the request: it forgets changes when the state machine restarts or its buffer overflows.
    if (page.type === 'error' && page.code === 'invalid') return;
    const answer = answerOfResult(page);
    const window = { askedAt: revision, answeredAt: revision, atMs: this.#model.nowMs };
    const problem = feedProblem(this.#model, read, answer, window);
    if (problem !== null) throw new Error(`the feed from ${since} ${problem}: ${describeAnswer(answer)}`);
    this.#since = Number((answer as Answer[])[0]);
    if (this.#since === since && since < revision)
      throw new Error(`the feed is stuck at ${since} of ${revision}`);
  }

  /** Closes the sessions and sweeps. The store must then hold no dead key and no session. */
  #checkLeftovers(live: OpenComponents): void {
    const { store, machine } = live;
    for (const { id } of this.#workload.sessions) {
      if (!store.writable) return;
      this.#append(live, { type: 'session-close', session: id });
    }
    if (this.#workload.type === 'commands') {
      const left = keysIn(store).find(
        (key) => !isUserKey(key) && !isExpiryKey(key) && !equalBytes(key, timeKey),
      );
      if (left !== undefined)
        throw new Error(`all sessions are closed, but the store has the key ${left.join(' ')}`);
    }
    for (let ticks = 0; machine.hasBacklog; ticks++) {
      if (!store.writable) return;
      if (ticks === FINAL_TICKS_MAX) throw new Error(`${ticks} ticks did not finish the sweep`);
      this.#append(live, { type: 'tick' });
    }
    this.#readAll(live);
    for (const bucket of this.#workload.buckets) {
      const [count, expected] = [keysIn(store, bucket).length, this.#model.keysOf(bucket).length];
      if (count !== expected)
        throw new Error(`bucket ${bucket} has ${expected} keys, but the store holds ${count}`);
    }
  }

  #checkDigests({ digest }: OpenComponents): void {
    const problem = this.#digests.review(digest);
    if (problem !== null) throw new Error(problem);
  }

  /** Applies the whole log to a second store, without failures. */
  #compareDigests(): void {
    const store = this.#machine.openSoundStore('/another', {});
    if (store === null) return;
    const live = this.#liveOn(store);
    this.#machine.guarded(() => {
      for (const [at, entry] of this.#entries.entries()) {
        live.machine.apply(at + 1, entry.slice(), 'not-wanted');
        this.#checkDigests(live);
      }
    });
  }
}

/** The raw keys of one bucket, or of the whole store. */
function keysIn(store: Store, bucket?: string): Uint8Array[] {
  const iterator = store.iterator(bucket === undefined ? {} : bucketRange(bucket));
  const keys: Uint8Array[] = [];
  while (iterator.next()) keys.push(iterator.key().slice());
  iterator.close();
  return keys;
}
