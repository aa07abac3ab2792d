/**
 * Applies a log to the state machine alone, on a store with tiny memtables, through kills and crashes. Entries carry the
 * times of leaders whose clocks disagree. Every answer, and a copy made from the change feed, is compared with the reference model. There are two workloads:
 *
 * - `commands`: the generator's commands, alone, in transactions and repeated in sessions.
 * - `time`: up to 400 expiring keys in two databases, which are sometimes dropped.
 *
 * A key that has expired by the reader's clock may be read only after a tick. The final sweep must remove every expired or
 * dropped key. Sometimes a read fails in the middle of an entry, which is then rolled back and applied again. The digests
 * must still equal those of a replica that applies the whole log without failures.
 */
import { CorruptionError } from '../../../../src/base/errors.ts';
import { DEFAULT_JOURNAL_LIMITS, type JournalLimits } from '../../../../src/kv/changes/journal.ts';
import { SWEPT_EXPIRED_KEYS } from '../../../../src/kv/expiry/sweep.ts';
import { isOnceWrite, isPoint, isWrite } from '../../../../src/kv/operations/operation.ts';
import { encodeWrite } from '../../../../src/kv/operations/write_codec.ts';
import { keysIn } from '../../../../src/kv/records/collections.ts';
import { bucketRange, sessionRange } from '../../../../src/kv/records/key_space.ts';
import type { OnceWrite, PointRead, Write } from '../../../../src/kv/requests/request.ts';
import { isEvaluated } from '../../../../src/kv/requests/request.ts';
import type { Result } from '../../../../src/kv/requests/result.ts';
import { StateDigest } from '../../../../src/kv/state_digest.ts';
import { StateMachine } from '../../../../src/kv/state_machine.ts';
import type { Store, StoreOptions } from '../../../../src/lsm/store.ts';
import type { SimRandom } from '../../../env/random.ts';
import { DATABASES } from '../../model/command.ts';
import type { Stored } from '../../model/database.ts';
import { isLive, nameOf } from '../../model/database.ts';
import { ANY_ERROR } from '../../model/execute.ts';
import { ErrorReply } from '../../model/reply.ts';
import { keysIn as keysNamedIn, type Request } from '../../model/request.ts';
import { dumpOf } from '../../model/table.ts';
import { isVersion } from '../../world/audit/feed_reader.ts';
import { problemOfRecords } from '../../world/audit/records.ts';
import { type Mark, runWithTinySizes } from '../trial.ts';
import { answerAgain, askOf, CommandModel, compare, replyTo, type Session } from './command_model.ts';
import { commandWorkload, timeWorkload, type Workload } from './command_workloads.ts';
import { DigestWatch, FailingReads } from './digest_watch.ts';
import { StoreMachine, SYNC_US } from './store_machine.ts';

const COMMAND_RUNS = 3;
const LIVES_MAX = 4;
const ROUNDS_MAX = 10;
const START_MS = 1_700_000_000_000;
/** The offsets of leaders' clocks, in milliseconds. */
const CLOCKS = [-40, 0, 25, 300] as const;
const ROUND_MS_MAX = 40;
/** The most clock entries ("ticks") that the final sweep may need, in addition to one for each full batch of expired keys. */
const FINAL_TICKS_MAX = 20;
const FAILING_PERMILLE = 100;
const READS_BEFORE_MAX = 4;
/** Long enough that no session expires. */
const IDLE_MS = 1_000_000;
const [FED_DATABASE] = DATABASES;
const EMPTY = new Uint8Array(0);

export function tryCommands(random: SimRandom, mark?: Mark): string | null {
  // Each run draws its own few commands.
  for (let run = 0; run < COMMAND_RUNS; run++) {
    const own = random.fork(`${run}`);
    const failure = runWithTinySizes(own, mark, () => new CommandTrial(own, commandWorkload).run());
    if (failure !== null) return failure;
  }
  return null;
}

export function tryTime(random: SimRandom): string | null {
  return new CommandTrial(random, timeWorkload).run();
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
  readonly #model = new CommandModel();
  readonly #sessions: Session[] = [];
  /** The revisions of the keys, by the feed. */
  #copy = new Map<string, number>();
  readonly #digests = new DigestWatch();
  #elapsedMs = 0;
  /** The offset of the current leader's clock. */
  #offsetMs = 0;
  /** The revision at which the last feed page ended. */
  #since = 0;

  constructor(random: SimRandom, makeWorkload: typeof commandWorkload) {
    this.#random = random;
    this.#workload = makeWorkload(random, this.#model.latest);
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
    // A tick starts the state machine's clock.
    if (this.#entries.length === 0) this.#append(live, { type: 'tick' });
    this.#checkDigests(live);
    this.#readAll(live);
  }

  #round(live: OpenComponents): void {
    const random = this.#random;
    this.#elapsedMs += random.below(ROUND_MS_MAX);
    const [since, before] = [live.machine.appliedIndex, this.#model.latest().all()];
    if (random.chance(200)) this.#offsetMs = random.pick(CLOCKS);
    for (let count = random.between(0, this.#workload.batchMax); count > 0 && live.store.writable; count--)
      this.#send(live, this.#workload.draw());
    this.#readChecked(live, since, before);
    for (let count = random.between(0, 3); count > 0; count--) this.#readAsLeader(live);
    if (random.chance(300) && live.machine.isTickDue(this.#wallMs)) this.#append(live, { type: 'tick' });
    if (random.chance(100) && live.store.writable)
      this.#append(live, { type: 'tick', pruneFrom: EMPTY, keepsExpired: true });
    if (random.chance(200)) this.#readAll(live);
    if (random.chance(600)) this.#readFeed(live);
    this.#checkDigests(live);
    if (random.chance(200)) live.store.flush(() => {});
  }

  #send(live: OpenComponents, request: Request): void {
    const random = this.#random;
    const asked = askOf(request)?.request;
    if (random.chance(30)) {
      this.#append(live, { type: 'session-open', idleMs: IDLE_MS });
      this.#sessions.push({ id: this.#model.revision, writes: [] });
    } else if (asked === undefined || isEvaluated(asked)) return;
    else if (!isWrite(asked)) {
      if (isPoint(asked)) this.#read(live, request, 0);
    } else if (isOnceWrite(asked) && this.#sessions.length > 0 && random.chance(500)) {
      this.#sendOnce(live, random.pick(this.#sessions), request);
    } else {
      const { failures } = live.reads;
      const result = this.#append(live, asked as Write);
      const right = this.#model.execute(request, result);
      // A delete whose read has failed does not know its count.
      if (asked.type !== 'delete' || live.reads.failures === failures) compare(request, result, right);
    }
  }

  /** A client that got no reply repeats an earlier write instead. Numbers may jump to the edge of the session's window. */
  #sendOnce(live: OpenComponents, session: Session, next: Request): void {
    const [random, { id, writes }] = [this.#random, session];
    const earlier = writes.length > 0 && random.chance(400) ? random.pick(writes.slice(-4)) : undefined;
    const number = earlier?.number ?? (writes.at(-1)?.number ?? 0) + random.pick([1, 1, 1, 1, 63, 64]);
    const request = earlier?.request ?? next;
    const write = askOf(request)?.request as OnceWrite;
    const result = this.#append(live, { type: 'session-write', session: id, number, write });
    const answer = earlier ? answerAgain(session, earlier) : this.#model.execute(request, result);
    if (earlier === undefined) writes.push({ number, request, answer });
    compare(request, result, answer);
  }

  #append(live: OpenComponents, write: Write): Result {
    const index = this.#entries.push(encodeWrite(write, this.#wallMs));
    const result = this.#apply(live, index, 'wanted');
    this.#model.onEntry(this.#wallMs);
    if (result === null) throw new Error(`entry ${index} has no result`);
    return result;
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

  /** @param wallMs The reader's clock, or 0 for a stale read. */
  #read({ machine, reads }: OpenComponents, request: Request, wallMs: number): void {
    const { failures } = reads;
    if (this.#random.chance(FAILING_PERMILLE)) reads.failSoon(this.#random.below(READS_BEFORE_MAX));
    const result = machine.read(askOf(request)?.request as PointRead, wallMs);
    reads.failNoMore();
    // A hash with an expired field asks for a tick, even if the read does not depend on that field.
    const isHash = (key: string) => this.#model.latest().find(nameOf(request.database, key))?.type === 'hash';
    if (result === 'due' && keysNamedIn(request.action).some(isHash)) return;
    const right = this.#model.execute(request, { type: 'ok' });
    compare(request, result, reads.failures > failures ? ANY_ERROR : right);
  }

  /** A read across shards must fail on each key that has changed, gone or expired since the round began. */
  #readChecked({ machine }: OpenComponents, since: number, before: readonly Stored[]): void {
    const latest = this.#model.latest();
    for (const { database, key, revision } of before) {
      if (latest.find(nameOf(database, key))?.revision === revision) continue;
      const point = askOf({ database, action: ['EXISTS', key] })?.request as PointRead;
      const result = machine.read(
        { type: 'txn-read', bucket: point.bucket, keys: [], since, points: [point] },
        0,
      );
      if (result !== 'due' && result.type === 'transaction' && result.branch === 'success')
        throw new Error(`${key} has changed after entry ${since}, but a checked read does not notice`);
    }
  }

  #readAsLeader(live: OpenComponents): void {
    const [database, key] = [this.#random.pick(DATABASES), this.#random.pick(this.#workload.keys)];
    const request = { database, action: ['EXISTS', key] };
    const stored = this.#model.latest().find(nameOf(database, key));
    if (stored !== undefined && !isLive(stored, this.#wallMs)) {
      compare(request, live.machine.read(askOf(request)?.request as PointRead, this.#wallMs), 'due');
      this.#append(live, { type: 'tick' });
    }
    this.#read(live, request, this.#wallMs);
  }

  #readAll(live: OpenComponents): void {
    const { keys } = this.#workload;
    for (const database of DATABASES) this.#read(live, { database, action: ['EXISTS', ...keys] }, 0);
    for (const stored of this.#model.latest().all())
      for (const action of [['PEXPIRETIME', stored.key], ...dumpOf(stored)])
        this.#read(live, { database: stored.database, action }, 0);
  }

  /** Reads a page. Once the feed has caught up, the copy must be the database. */
  #readFeed({ machine }: OpenComponents): void {
    const [since, { revision, records }, limit] = [
      this.#since,
      this.#model,
      this.#random.pick([1, 3, 100, 100]),
    ];
    const page = machine.readLong(
      { type: 'feed', bucket: `db${FED_DATABASE}`, since, prefix: EMPTY, limit },
      0,
    );
    if (page === 'due' || 'step' in page) throw new Error('a feed page was not returned at once');
    const stored = this.#model
      .latest()
      .all()
      .filter(({ database }) => database === FED_DATABASE);
    const reply = replyTo(page);
    // The feed forgets changes when the state machine restarts or its buffer overflows.
    if (reply instanceof ErrorReply) {
      if (Number(/only those after (\d+):/.exec(reply.text)?.[1] ?? 0) <= since) throw new Error(reply.text);
      this.#since = revision;
      this.#copy = new Map(stored.map((one) => [one.key, one.revision]));
      return;
    }
    const [through, changes] = reply as [number, [number, string, string][]];
    for (const [at, type, key] of changes) {
      if (at <= since || at > through) throw new Error(`the feed from ${since} to ${through} reports ${at}`);
      if (type === 'drop') this.#copy.clear();
      else if (type === 'set') this.#copy.set(key, at);
      else this.#copy.delete(key);
    }
    this.#since = through;
    if (through < revision) {
      if (through === since || changes.length < limit)
        throw new Error(`the feed stops at ${through} of ${revision}`);
      return;
    }
    // An expired key stays in the copy until it is swept.
    const wrong =
      stored.find((one): boolean => !isVersion(one, this.#copy.get(one.key) ?? 0))?.key ??
      [...this.#copy].find(([key, at]) => !isVersion(records.get(nameOf(FED_DATABASE, key)), at))?.[0];
    if (wrong !== undefined) throw new Error(`the feed has ${wrong} at revision ${this.#copy.get(wrong)}`);
  }

  /** Closes the sessions and sweeps. The store must then hold no dead key and no session. */
  #checkLeftovers(live: OpenComponents): void {
    const { store, machine } = live;
    for (const { id } of this.#sessions) {
      if (!store.writable) return;
      this.#append(live, { type: 'session-close', session: id });
    }
    if (keysIn(store, sessionRange).length > 0)
      throw new Error('all sessions are closed, but the store has one');
    const ticksMax = FINAL_TICKS_MAX + Math.floor(keysIn(store, {}).length / SWEPT_EXPIRED_KEYS.value);
    for (let ticks = 0; machine.hasBacklog; ticks++) {
      if (!store.writable) return;
      if (ticks === ticksMax) throw new Error(`${ticks} ticks did not finish the sweep`);
      this.#append(live, { type: 'tick' });
    }
    this.#readAll(live);
    const count = DATABASES.flatMap((database) => keysIn(store, bucketRange(`db${database}`))).length;
    const right = this.#model.latest().all().length;
    const problem =
      count === right ? problemOfRecords(store) : `there are ${right} keys, but the store holds ${count}`;
    if (problem !== null) throw new Error(problem);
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
