/**
 * One or two archivers keep the cluster's history in an object store that is slow, fails calls and has outages.
 *
 * - Each stored moment is one instant (`entry_order.ts`), between the beginning and the end of its cut.
 * - Drawn moments are restored, during the storm and after it, and must have the model's keys (`restored_keys.ts`).
 * - No object changes, and no deletion loses a moment of the kept time (`stored_history.ts`).
 * - The moments are one line of writes, so a restore never has to ask for a history.
 * - In the calm the archivers catch up without a restart, and a verification finds nothing wrong.
 */

import type { ArchiverEvent, Following } from '../../../../../src/backup/archiver/archiver.ts';
import { LOG_DIVERGED } from '../../../../../src/backup/archiver/log_shipper.ts';
import { chooseMoment, momentNamed } from '../../../../../src/backup/history/choose_moment.ts';
import { decodeContent, type LogObject } from '../../../../../src/backup/history/contents.ts';
import { HistoryStore } from '../../../../../src/backup/history/history_store.ts';
import { logName, parseLogName, parsePieceName, stampText } from '../../../../../src/backup/history/names.ts';
import { type Outline, readOutline } from '../../../../../src/backup/history/outline.ts';
import { GRACE_MS } from '../../../../../src/backup/history/pieces.ts';
import { verifyHistory } from '../../../../../src/backup/history/verify_history.ts';
import { restoreMoment } from '../../../../../src/backup/restore/restore_moment.ts';
import { Waits } from '../../../../../src/backup/waits.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { compareBytes } from '../../../../../src/codec/bytes.ts';
import type { Disk } from '../../../../../src/io/disk.ts';
import { runSteps, type Steps } from '../../../../../src/io/steps.ts';
import { SimClock } from '../../../../env/clock.ts';
import { SimDisk } from '../../../../env/disk.ts';
import { SimObjectStore } from '../../../../env/object_store.ts';
import { SimProcess } from '../../../../env/process.ts';
import type { SimRandom } from '../../../../env/random.ts';
import { type Actor, repeat } from '../../profiles/profile.ts';
import type { Audited } from '../audited.ts';
import { advanceUntil } from '../wire.ts';
import { ArchiverMachine } from './archiver_machine.ts';
import { ENTRIES_MAX, EntryOrder } from './entry_order.ts';
import { differencesOf } from './restored_keys.ts';
import { endsOf, foundationMsOf, lossOf, type Moment, momentsOf, replaysSplit } from './stored_history.ts';

const NAME = 'history';
const US_PER_MS = 1000;
const STEP_MS = 100;
const RESTORES_IN_STORM = 3;
/** A base may wait a minute for a lost answer, and then pause for another. */
const PATIENCE_MS = 150_000;
const QUIET = { compressions: [], onProgress: () => {}, formatTime: String, formatBytes: String };

/** A view of the store as it was at one time. */
interface Reading {
  readonly copy: SimObjectStore;
  readonly store: HistoryStore;
  readonly outline: Outline;
  readonly moments: readonly Moment[];
}

export class ContinuousBackup implements Actor {
  readonly features = ['continuous backups'];
  /** The store's newest moment has all that was applied before this time of the calm. Null if it has not caught up. */
  caughtUpToUs: number | null = null;
  readonly #audit: Audited;
  readonly #random: SimRandom;
  readonly #order: EntryOrder;
  readonly #store: SimObjectStore;
  readonly #following: Required<Following>;
  readonly #skewMsMax: number;
  readonly #archivers: readonly ArchiverMachine[];
  /** The machine that restores. Its clock is right. */
  readonly #process: SimProcess;
  readonly #seams: { readonly disk: Disk; readonly clock: SimClock };
  readonly #stopStorm: () => void;
  #isReading = false;
  /** An archiver has built on an object that was older than the kept time, and that the other one may prune. */
  #isOutlived = false;
  /** The nodes' clocks have agreed with the archivers' so far, so later moments have later names. */
  #isOwnTime = true;
  #hasGap = false;
  /** The name of the moment that was stored last. */
  #lastMoment = '';

  constructor(audit: Audited) {
    const { world, oracle } = audit;
    const { scheduler, trace } = world;
    const random = world.random.fork(NAME);
    this.#audit = audit;
    this.#random = random;
    this.#order = new EntryOrder(oracle.timeline, () => scheduler.nowUs);
    oracle.commitOrder.watchers.add(this.#order);
    this.#store = this.#drawStore();
    this.#process = new SimProcess(NAME, scheduler);
    this.#process.onPanic = (error) => this.#fail(`${error.stack}`);
    this.#seams = {
      disk: new SimDisk({ scheduler, trace, random: random.fork('disk'), faults: {} }).attach(this.#process),
      clock: new SimClock(scheduler, this.#process, { offsetMs: 0, driftPpm: 0 }),
    };
    const names = random.chance(350) ? ['archiver1', 'archiver2'] : ['archiver1'];
    this.#following = {
      intervalMs: Math.ceil(world.stormMs / random.pick([20, 60, 200])) + 5,
      baseEveryMs: Math.ceil(world.stormMs / random.pick([0.5, 3, 10])) + 100,
      keepMs: random.pick(names.length === 1 ? [0, 300, 1000, 3000] : [0, 1000, 3000]),
      // Two archivers rely on uploads that take less than half of the grace, and faults here can delay one for minutes.
      graceMs: random.pick(names.length === 1 ? [200, 2000] : [GRACE_MS]),
    };
    this.#skewMsMax = random.pick([0, 50, 500]);
    const parts = {
      world,
      store: this.#store,
      following: this.#following,
      skewMsMax: this.#skewMsMax,
      onEvent: (event: ArchiverEvent, clock: SimClock) => this.#onEvent(event, clock),
    };
    this.#archivers = names.map((name) => new ArchiverMachine(name, parts));
    const [faultPermille, outagePermille] = [random.pick([0, 100, 300]), random.pick([0, 0, 50])];
    this.#stopStorm = repeat(world, STEP_MS, () => {
      if (this.#order.size > ENTRIES_MAX) return this.#stop();
      for (const archiver of this.#archivers) if (random.chance(faultPermille)) archiver.disturb();
      this.#store.isDown = random.chance(this.#store.isDown ? 750 : outagePermille);
      if (!this.#isReading && random.below(world.stormMs + 1) < RESTORES_IN_STORM * STEP_MS)
        this.#read((reading) => this.#restoreAny(reading));
    });
  }

  get store(): SimObjectStore {
    return this.#store;
  }

  /** The store has one chain, and all of it. */
  get isWhole(): boolean {
    return this.#isOneChain && this.#following.keepMs === 0;
  }

  /** With skewed clocks, pruning may delete the log that shows two chains to be one line. */
  get isOneLine(): boolean {
    return this.#isOneChain || (this.#isOwnTime && this.#following.keepMs === 0);
  }

  get #isOneChain(): boolean {
    return this.#archivers.length === 1 && !this.#hasGap && this.#isOwnTime;
  }

  onCalm(): void {
    this.#stopStorm();
    this.#store.isDown = false;
    this.#store.failPermille = 0;
    // `finish` is not called if the cluster has lost its majority.
    if (this.#audit.world.options.damage === 'unrecoverable') this.#stop();
  }

  finish(): void {
    const { world, oracle } = this.#audit;
    if (!oracle.commitOrder.watchers.has(this.#order)) return;
    const fromUs = world.scheduler.nowUs;
    const problem = this.#catchUp(fromUs);
    if (problem === null) this.caughtUpToUs = fromUs;
    for (const archiver of this.#archivers) archiver.stop();
    if (problem !== null && !world.atlas.isAnyInjured)
      this.#fail(`${PATIENCE_MS} ms into the calm, ${problem}`);
    const hasRead = (): boolean => advanceUntil(world, PATIENCE_MS, () => !this.#isReading);
    if (hasRead()) this.#read((reading) => this.#checkAll(reading));
    if (!hasRead()) this.#fail('a restore does not end');
    this.#stop();
  }

  #stop(): void {
    this.#stopStorm();
    for (const archiver of this.#archivers) archiver.stop();
    this.#process.crash();
    this.#audit.oracle.commitOrder.watchers.delete(this.#order);
  }

  /** By the clock that may be furthest ahead. */
  get #keptFromMs(): number {
    return this.#seams.clock.wallMs() + this.#skewMsMax - this.#following.keepMs;
  }

  #drawStore(): SimObjectStore {
    const random = this.#random;
    const store = new SimObjectStore(random.fork('store'));
    store.latencyMsMax = random.pick([2, 2, 10, 40]);
    store.failPermille = random.pick([0, 0, 10, 50]);
    store.pageNames = random.pick([7, 1000, 1000]);
    store.onPut = (name, bytes) => {
      if (compareBytes(store.objects.get(name) ?? bytes, bytes) !== 0) this.#fail(`${name} is overwritten`);
      if (this.#archivers.length > 1 && this.#following.keepMs > 0 && !this.#isOutlived)
        this.#isOutlived =
          (foundationMsOf(store, name, bytes) ?? Number.POSITIVE_INFINITY) < this.#keptFromMs;
      if (parseLogName(name)?.isMoment !== true) return;
      this.#lastMoment = name;
      const problem = this.#order.problemOf(decodeContent<LogObject>(bytes, name).positions);
      if (problem !== null) this.#fail(`${name} ${problem}`);
    };
    store.onRemove = (names) => {
      const [fromMs, { keepMs, graceMs }] = [this.#keptFromMs, this.#following];
      const young = names.find((name) => (parsePieceName(name)?.timeMs ?? 0) > fromMs + keepMs - graceMs);
      if (young !== undefined) this.#fail(`${young} is deleted within its grace`);
      const loss = this.#isOutlived ? null : lossOf(store, names, fromMs);
      if (loss !== null)
        this.#fail(`the time from ${fromMs} on is kept, but deleting ${names} loses ${loss}`);
    };
    return store;
  }

  #onEvent(event: ArchiverEvent, clock: SimClock): void {
    this.#hasGap ||= event.type === 'gap';
    // No fault of this world takes a committed entry back.
    if (event.type === 'gap' && event.why === LOG_DIVERGED)
      this.#fail(`an archiver reports that ${event.why}`);
    if (event.type !== 'stored') return;
    const { cut, log } = event;
    // An archiver that differs much from the nodes names its moments by their clocks.
    this.#isOwnTime &&= this.#audit.world.machines.every(
      (machine) => Math.abs(machine.clock.wallMs() - clock.wallMs()) <= this.#skewMsMax + 1,
    );
    const endedAtMs = clock.monotonicMs() + (this.#isOwnTime ? log.timeMs - clock.wallMs() : 0);
    const problem = this.#order.problemOf(
      cut.entries,
      cut.beganAtMs * US_PER_MS - 1,
      endedAtMs * US_PER_MS + 1,
    );
    if (problem !== null) this.#fail(`the cut of ${logName(log)} ${problem}`);
  }

  /** Waits until all that has been applied can be restored, and no task fails. Returns what is still wrong then. */
  #catchUp(fromUs: number): string | null {
    const { world } = this.#audit;
    let problem: string | null = null;
    for (let waitedMs = 0; waitedMs < PATIENCE_MS && !world.failed; waitedMs += STEP_MS) {
      for (const archiver of this.#archivers) archiver.heal();
      world.advance(STEP_MS);
      const newest = momentsOf(this.#store.names()).findLast(
        ({ log }) => this.#isOwnTime || logName(log) === this.#lastMoment,
      );
      const lack = newest && this.#order.problemOf(endsOf(this.#store, newest), fromUs);
      const [trouble] = this.#archivers.flatMap(({ troubles }) => [...troubles]);
      if (trouble !== undefined) problem = `the task '${trouble[0]}' still fails: ${trouble[1].stack}`;
      else if (lack === null) return null;
      else problem = `the newest moment ${lack ?? 'has no base'}`;
    }
    return problem;
  }

  /** Runs the task on a copy of the store, from which no archiver prunes. */
  #read(task: (reading: Reading) => Steps<void>): void {
    const { clock } = this.#seams;
    const copy = new SimObjectStore(this.#random);
    copy.latencyMsMax = 2;
    for (const [name, bytes] of this.#store.objects) copy.objects.set(name, bytes);
    const store = new HistoryStore(copy.attach(clock), new Waits(clock));
    function* steps(): Steps<void> {
      yield* task({ copy, store, outline: yield* readOutline(store), moments: momentsOf(copy.names()) });
    }
    this.#isReading = true;
    this.#process.run(() =>
      runSteps(
        steps(),
        clock,
        () => null,
        (outcome) => {
          this.#isReading = false;
          if (!outcome.ok) this.#fail(`a restore fails: ${outcome.error.stack}`);
        },
      ),
    );
  }

  *#checkAll(reading: Reading): Steps<void> {
    const { store, outline, moments } = reading;
    const { damage } = yield* verifyHistory(store, outline, QUIET);
    // A chain may end before its first base, if another chain takes its place, or if damaged nodes give none.
    const hasBases = this.#isOneChain && (this.caughtUpToUs !== null || moments.length > 0);
    const lost = damage.filter((sentence) => hasBases || !sentence.includes(' has no base in '));
    if (lost.length > 0 && !this.#isOutlived) this.#fail(`a verification finds that ${lost.join(', and ')}`);
    if (this.isOneLine && moments.length > 0) yield* this.#checkChoice(reading);
    for (const newest of moments.slice(-1)) yield* this.#restore(reading, newest);
    for (const kind of this.#kindsOfMoments(reading)) yield* this.#restore(reading, this.#random.pick(kind));
  }

  *#checkChoice({ store, outline, moments }: Reading): Steps<void> {
    const { timeMs } = this.#random.pick(moments).log;
    const { log } = yield* chooseMoment(store, outline, {
      ...QUIET,
      timeMs,
      history: null,
      historyOption: '',
    });
    if (log.timeMs !== timeMs) this.#fail(`a restore of the time ${timeMs} chooses ${logName(log)}`);
  }

  *#restoreAny(reading: Reading): Steps<void> {
    const kinds = this.#kindsOfMoments(reading);
    if (kinds.length > 0) yield* this.#restore(reading, this.#random.pick(this.#random.pick(kinds)));
  }

  /** All moments, and those that are hard to restore. No list is empty. */
  #kindsOfMoments({ copy, moments }: Reading): (readonly Moment[])[] {
    return [
      moments,
      moments.filter(({ log, base }) => log.sequence === base.sequence),
      moments.filter((moment) => replaysSplit(copy, moment)),
      moments.filter((moment) => this.#order.dividesTransaction(endsOf(copy, moment))),
    ].filter(({ length }) => length > 0);
  }

  *#restore({ copy, store, outline }: Reading, moment: Moment): Steps<void> {
    const found = yield* momentNamed(store, outline, stampText(moment.log));
    if (found === null) return this.#fail(`the outline lacks ${logName(moment.log)}`);
    const memtableBytes = this.#random.pick([1 << 12, 1 << 16]);
    const options = { ...QUIET, ...this.#seams, store, scratch: '/restore', memtableBytes };
    const { directory } = yield* restoreMoment(found, options);
    const records = this.#order.recordsAt(endsOf(copy, moment));
    const differences = yield* differencesOf(this.#seams, directory, this.#audit, records);
    sometimes('a restored moment is compared with the oracle');
    if (differences.length > 0)
      this.#fail(`in the restored ${logName(moment.log)}, ${differences.join('; ')}`);
  }

  #fail(message: string): void {
    this.#audit.world.fail(NAME, message);
  }
}
