/**
 * Tests how one node fetches and installs raft snapshots, with a real store, log and applier over a fake group. Snapshots
 * are offered at any time, even needlessly. Entries keep arriving during the fetch and the install, chunks arrive late, and
 * the power fails.
 *
 * The store must always match the model at its applied index, which never falls. So must a copy kept through the change
 * feed. After the faults end, every entry must be applied.
 */
import type { Outcome } from '../../../../src/base/errors.ts';
import { fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import { encodeWrite } from '../../../../src/kv/operations/write_codec.ts';
import type { Write } from '../../../../src/kv/requests/request.ts';
import { StateMachine } from '../../../../src/kv/state_machine.ts';
import { EntryKind, type Index, type Term } from '../../../../src/log/entry.ts';
import type { GroupLog } from '../../../../src/log/group_log.ts';
import { Log } from '../../../../src/log/log.ts';
import { Store, type StoreOptions } from '../../../../src/lsm/store.ts';
import { Applier } from '../../../../src/replica/applier.ts';
import { Proposals } from '../../../../src/replica/proposals.ts';
import {
  checkLogContinuesTables,
  dropFlushedDamagedEntries,
} from '../../../../src/replica/repair/log_damage.ts';
import { RangeSource } from '../../../../src/replica/transfer/range_source.ts';
import { readSnapshotIdentity } from '../../../../src/replica/transfer/snapshot_file.ts';
import { finishInstall, Snapshots, snapshotPath } from '../../../../src/replica/transfer/snapshots.ts';
import type { SimRandom } from '../../../env/random.ts';
import { FeedCopy } from '../storage/feed_copy.ts';
import { type Seams, StoreMachine } from '../storage/store_machine.ts';
import { type Mark, runTrial } from '../trial.ts';
import '../../../../src/kinds/index.ts';

/** A trial runs several nodes in turn, because each is cheap and these bugs are rare. */
const NODES = 3;
const LIVES_MAX = 4;
const ROUNDS_MAX = 40;
/** The longest that one round of the trial lasts, as a multiple of a sync's duration. */
const ROUND_SYNCS_MAX = 2;
const BATCH_MAX = 4;
const KEYS = 6;
/** A slow sync takes longer than a network round trip. */
const SYNC_MIN_US = 50;
const SYNC_US_MAX = [2000, 20_000];
const STRIKE_PERMILLE = 30;
const WORST_STRIKE_PERMILLE = 500;
const STRIKE_US_MAX = 1000;
/** The time to catch up after the faults end. An install may wait half a second, and each entry adds a round. */
const CALM_US = 3_000_000;
const MESSAGE_US_MAX = 2000;
const NODE = '/node';
const SOURCE = '/source';
const BUCKET = 'b';
const GROUP = 1;
/** All entries come from one leader. */
const TERM: Term = 1;
const LEADER = 2;
const FOLLOWER = 1;
const CHUNK_BYTES = [64, 1024];
const LIMITS = { logTailEntries: 4, bytesPerSecondMax: 10_000_000 };

export function tryInstalls(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, ['slow-install'], () => {
    for (let nodes = NODES; nodes > 0; nodes--) new InstallTrial(random).run();
  });
}

interface OpenComponents {
  readonly store: Store;
  readonly log: Log;
  readonly group: GroupLog;
  readonly machine: StateMachine;
  readonly snapshots: Snapshots;
  readonly applier: Applier;
  readonly raft: { commitIndex: Index };
  /** The store of the node that sends snapshots. */
  readonly source: Store;
  readonly sourceMachine: StateMachine;
  readonly copy: FeedCopy;
}

class InstallTrial {
  readonly #random: SimRandom;
  readonly #machine: StoreMachine;
  readonly #tuning: Partial<StoreOptions>;
  readonly #offerPermille: number;
  readonly #appendPermille: number;
  readonly #roundUsMax: number;
  readonly #chunkBytes: number;
  /** The committed entries, with entry `i` at `i - 1`. `#states[i]` is the state after entry `i`. */
  readonly #entries: Write[] = [];
  readonly #states: ReadonlyMap<string, string>[] = [new Map()];
  #applied: Index = 0;
  #offered: Index = 0;
  #isTurnPlanned = false;
  /** A snapshot was installed since the last check. */
  #isRestored = false;
  /** The time of the next power loss. */
  #powerFailsAtUs = Number.POSITIVE_INFINITY;

  constructor(random: SimRandom) {
    this.#random = random;
    const syncUsMax = random.pick(SYNC_US_MAX);
    this.#roundUsMax = ROUND_SYNCS_MAX * syncUsMax;
    this.#machine = new StoreMachine(random, { syncUs: { min: SYNC_MIN_US, max: syncUsMax } });
    // An exception ends the trial at once.
    this.#machine.process.onPanic = null;
    this.#tuning = { memtableBytes: 1 << random.between(8, 11), mergeAtTables: random.between(2, 5) };
    this.#offerPermille = random.pick([100, 400]);
    this.#chunkBytes = random.pick(CHUNK_BYTES);
    this.#appendPermille = random.pick([10, 100, 400, 900]);
  }

  run(): void {
    const random = this.#random;
    const { process, disk, scheduler } = this.#machine;
    process.run(() => disk.attach(process).makeDirectory(NODE));
    for (let lives = random.between(1, LIVES_MAX); lives > 0; lives--) {
      const live = this.#open();
      for (let rounds = random.between(1, ROUNDS_MAX); rounds > 0 && this.#hasPower; rounds--) {
        process.run(() => this.#round(live));
        this.#runUntil(scheduler.nowUs + random.below(this.#roundUsMax));
        process.run(() => this.#check(live));
      }
      if (lives === 1 && this.#hasPower) this.#settle(live);
      else lives = Math.max(lives, 2);
      this.#powerFailsAtUs = Number.POSITIVE_INFINITY;
      live.snapshots.stop();
      process.crash();
      disk.crash();
      process.restart();
      this.#isTurnPlanned = false;
    }
  }

  #runUntil(untilUs: number): void {
    const { scheduler } = this.#machine;
    while (this.#hasPower && scheduler.stepUntil(Math.min(untilUs, this.#powerFailsAtUs))) {
      // Each step runs one event.
    }
  }

  get #hasPower(): boolean {
    return this.#machine.scheduler.nowUs < this.#powerFailsAtUs;
  }

  #openStore(directory: string): Store {
    const store = this.#mustOpen<Store>((seams, done) =>
      Store.open({ ...seams, directory, ...this.#tuning }, done),
    );
    store.onFailure = (error) => {
      throw error;
    };
    return store;
  }

  #mustOpen<T>(open: (seams: Seams, done: (outcome: Outcome<T>) => void) => void): T {
    const opened = this.#machine.mustOpen(open);
    if (opened === null) throw new Error(`${this.#machine.failure}`);
    return opened;
  }

  /** Starts the components in the same order as a real node. */
  #open(): OpenComponents {
    const { process, disk } = this.#machine;
    const source = this.#openStore(SOURCE);
    const store = this.#openStore(`${NODE}/store`);
    const options = { directory: `${NODE}/log`, segmentBytes: 1 << 12, cacheBytes: 1 << 12 };
    const log = this.#mustOpen<Log>((seams, done) => Log.open({ ...seams, ...options }, done));
    const group = log.group(GROUP);
    let live: OpenComponents | null = null;
    process.run(() => {
      finishInstall(disk.attach(process), NODE, store, group);
      dropFlushedDamagedEntries(group, store);
      log.flush();
      checkLogContinuesTables(group, store);
      const raft = { commitIndex: store.appliedIndex };
      const snapshots = this.#makeSnapshots(store, group, source, () => live);
      const machine = new StateMachine(store);
      const applier = new Applier({
        log: group,
        store,
        stateMachine: machine,
        raft,
        proposals: new Proposals(),
        ownEntries: { onApplied: () => {} },
        recent: { add: () => {} },
        executed: { find: () => null },
        outbox: { isHoldingBack: false },
        snapshots,
        tableRepair: { applyLimit: Number.POSITIVE_INFINITY, block: () => {} },
        isAlone: () => false,
        onConfiguration: () => {},
        onSuspended: () => {},
        planTurn: () => this.#planTurn(live),
      });
      group.onDurable = () => this.#planTurn(live);
      store.onWritable = () => this.#planTurn(live);
      const sourceMachine = new StateMachine(source);
      const { appliedIndex } = store;
      const state = this.#states[appliedIndex] ?? new Map();
      const copy = new FeedCopy(machine, BUCKET, this.#random, appliedIndex, state);
      live = { store, log, group, machine, snapshots, applier, raft, source, sourceMachine, copy };
      this.#applied = appliedIndex;
      this.#offered = 0;
      this.#isRestored = false;
      this.#applyAtSource(live);
      this.#check(live);
    });
    if (live === null) throw new Error('a process that runs does what it is asked to');
    return live;
  }

  #makeSnapshots(
    store: Store,
    group: GroupLog,
    source: Store,
    liveOf: () => OpenComponents | null,
  ): Snapshots {
    const { process, disk, clock } = this.#machine;
    const given = new RangeSource({
      store: source,
      clock,
      termAt: () => TERM,
      isSound: () => true,
      isPeer: () => true,
      chunkBytes: this.#chunkBytes,
      idleMs: 1000,
    });
    const snapshots = new Snapshots({
      store,
      log: group,
      disk: disk.attach(process),
      clock,
      logger: { log: () => {} },
      directory: NODE,
      limits: { ...LIMITS, chunkBytes: this.#chunkBytes },
      send: (_to, message) => {
        this.#later(() => {
          const chunk = given.answer(FOLLOWER, message);
          this.#later(() => {
            snapshots.onChunk(LEADER, chunk);
            this.#checkFile(store, group);
            this.#strike(store, group);
          });
        });
      },
      random: this.#random,
      onInstall: () => {},
      onInstalled: (index, term) => this.#onInstalled(liveOf(), index, term),
      onKnown: () => {},
      onFailure: (error) => {
        throw error;
      },
    });
    return snapshots;
  }

  /** Delivers a message after a delay, unless the process ends first. */
  #later(task: () => void): void {
    const { process, scheduler } = this.#machine;
    const { generation } = process;
    scheduler.after(1 + this.#random.below(MESSAGE_US_MAX), () => {
      if (process.generation === generation) process.run(task);
    });
  }

  /** Mirrors `Raft.restore` and the steps that a replica takes with it. */
  #onInstalled(live: OpenComponents | null, index: Index, term: Term): void {
    if (live === null) return;
    const { group, log, machine, raft, store } = live;
    // Another leader may meanwhile have sent the entries that this one had compacted.
    if (index > group.lastIndex && this.#random.chance(300)) {
      this.#deliver(live, index - group.lastIndex + this.#random.between(0, BATCH_MAX));
    }
    if (index > group.lastIndex) group.reset(index, term);
    raft.commitIndex = Math.max(raft.commitIndex, index);
    machine.reload();
    this.#isRestored = true;
    dropFlushedDamagedEntries(group, store);
    log.flush();
    this.#planTurn(live);
    if (this.#random.chance(800)) this.#offer(live);
    else this.#strike(store, group);
  }

  /** Sometimes schedules a power loss, most often while the log lags behind the installed tables. */
  #strike(store: Store, group: GroupLog): void {
    const random = this.#random;
    const permille = isLogBehind(store, group) ? WORST_STRIKE_PERMILLE : STRIKE_PERMILLE;
    if (!this.#hasPower || !random.chance(permille)) return;
    this.#powerFailsAtUs = this.#machine.scheduler.nowUs + random.between(1, STRIKE_US_MAX);
  }

  #round(live: OpenComponents): void {
    const random = this.#random;
    for (let count = random.between(0, BATCH_MAX); count > 0; count--) this.#commit();
    this.#applyAtSource(live);
    if (random.chance(this.#appendPermilleOf(live))) this.#deliver(live, random.between(1, 2 * BATCH_MAX));
    if (random.chance(800)) live.source.flush(() => {});
    if (random.chance(100)) live.store.flush(() => dropFlushedDamagedEntries(live.group, live.store));
    if (random.chance(this.#offerPermille)) this.#offer(live);
    this.#turn(live);
  }

  /** A node that needs a snapshot gets no entries, unless a new leader with a longer log takes over. */
  #appendPermilleOf({ snapshots }: OpenComponents): number {
    if (snapshots.isInstalling) return 900;
    return snapshots.isBusy ? this.#appendPermille / 8 : this.#appendPermille;
  }

  #commit(): void {
    const random = this.#random;
    const key = utf8(`k${random.below(KEYS)}`);
    const value = utf8(`${this.#entries.length + 1}`);
    const write: Write = random.chance(250)
      ? { type: 'delete', bucket: BUCKET, keys: [key] }
      : { type: 'append', bucket: BUCKET, key, value };
    this.#entries.push(write);
    const state = new Map(this.#states[this.#states.length - 1]);
    const name = fromUtf8(key);
    if (write.type === 'delete') state.delete(name);
    else state.set(name, (state.get(name) ?? '') + fromUtf8(value));
    this.#states.push(state);
  }

  #applyAtSource({ source, sourceMachine }: OpenComponents): void {
    while (source.appliedIndex < this.#entries.length && source.writable) {
      const index = source.appliedIndex + 1;
      sourceMachine.apply(index, encodeWrite(this.#entries[index - 1], index), 'not-wanted');
    }
  }

  /** Appends more entries and advances the commit index. */
  #deliver({ group, log, raft }: OpenComponents, count: number): void {
    const last = Math.min(group.lastIndex + count, this.#entries.length);
    for (let index = group.lastIndex + 1; index <= last; index++) {
      const payload = encodeWrite(this.#entries[index - 1], index);
      group.append({ index, term: TERM, kind: EntryKind.Command, payload });
    }
    log.flush();
    raft.commitIndex = Math.max(raft.commitIndex, this.#random.between(raft.commitIndex, group.lastIndex));
  }

  #offer({ source, snapshots, raft }: OpenComponents): void {
    if (source.flushedIndex <= raft.commitIndex) return;
    this.#offered = source.flushedIndex;
    snapshots.onOffer(LEADER, source.flushedIndex);
  }

  #planTurn(live: OpenComponents | null): void {
    if (this.#isTurnPlanned || live === null) return;
    this.#isTurnPlanned = true;
    this.#machine.clock.later(() => {
      this.#isTurnPlanned = false;
      this.#turn(live);
    });
  }

  #turn({ snapshots, raft, applier }: OpenComponents): void {
    snapshots.onCommitted(raft.commitIndex, this.#offered);
    applier.apply();
  }

  #check({ store, machine, copy }: OpenComponents): void {
    const { appliedIndex } = store;
    if (appliedIndex < this.#applied)
      throw new Error(`entry ${this.#applied} was applied, and now it is ${appliedIndex}`);
    this.#applied = appliedIndex;
    const state = this.#states[appliedIndex];
    for (let at = 0; at < KEYS; at++) {
      const name = `k${at}`;
      const found = machine.read({ type: 'get', bucket: BUCKET, key: utf8(name) }, 0);
      if (found === 'due' || found.type !== 'value')
        throw new Error(`a read is answered ${JSON.stringify(found)}`);
      const text = found.value === null ? undefined : fromUtf8(found.value);
      if (text !== state?.get(name))
        throw new Error(`${name} is ${state?.get(name)} at entry ${appliedIndex}; read: ${text}`);
    }
    copy.follow(appliedIndex, state ?? new Map(), this.#isRestored);
    this.#isRestored = false;
  }

  /** A crash may leave installed tables with a log that ends before them. The snapshot file must then still exist. */
  #checkFile(store: Store, group: GroupLog): void {
    if (!isLogBehind(store, group)) return;
    const { disk, process } = this.#machine;
    const identity = readSnapshotIdentity(disk.attach(process), snapshotPath(NODE));
    if (identity?.index !== store.flushedIndex)
      throw new Error(`only the file could tell where a log begins behind entry ${store.flushedIndex}`);
  }

  #settle(live: OpenComponents): void {
    const { process, scheduler } = this.#machine;
    const left = this.#entries.length - live.store.appliedIndex;
    const end = scheduler.nowUs + CALM_US + left * this.#roundUsMax;
    while (live.store.appliedIndex < this.#entries.length) {
      if (scheduler.nowUs >= end)
        throw new Error(`entry ${live.store.appliedIndex} of ${this.#entries.length} is applied at last`);
      process.run(() => {
        this.#applyAtSource(live);
        this.#deliver(live, this.#entries.length);
        live.raft.commitIndex = Math.max(live.raft.commitIndex, live.group.lastIndex);
        this.#turn(live);
      });
      scheduler.runUntil(scheduler.nowUs + this.#roundUsMax);
      process.run(() => this.#check(live));
    }
    if (live.snapshots.isBusy) return;
    process.run(() => this.#turn(live));
    if (this.#machine.disk.files().includes(snapshotPath(NODE)))
      throw new Error('a fetched snapshot is kept that nobody needs any more');
  }
}

/** True if the durable log ends before the tables. */
function isLogBehind({ flushedIndex }: Store, { isResetDurable, durableIndex }: GroupLog): boolean {
  return !isResetDurable || durableIndex < flushedIndex;
}
