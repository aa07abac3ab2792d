/**
 * Copies of an embedded store that goes on being written, on a simulated disk: checkpoints and backups that are begun at any
 * moment, beside flushes and compactions that replace the tables under them, with kills and crashes, also inside of any
 * operation on the disk; with operations of the copy alone that fail, and stops that are asked for in the midst of it
 * (`copy_attempt.ts`). At the end a backup is made of the store that nobody has open any more, and a store of the backup.
 *
 * A copy that is told to be there holds the state of the moment in which it was asked for, whatever the power does from
 * then on (`copy_check.ts`). One that is not says why, and is not in the way of the next. The store keeps what it has
 * acknowledged, and of its files only those that it needs.
 */

import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import { copyLive, type LiveCopy } from '../../../src/embedded/backup/live_copy.ts';
import { INCOMPLETE } from '../../../src/embedded/backup/paths.ts';
import { Engine, type EngineOptions } from '../../../src/embedded/engine.ts';
import type { Disk } from '../../../src/io/disk.ts';
import type { Write } from '../../../src/kv/request.ts';
import { copyStore, type StoreCopy } from '../../../src/tools/inspect/store_copy.ts';
import type { SimRandom } from '../../env/random.ts';
import { uselessSegments, uselessTables } from '../../world/checks/leftovers.ts';
import { LoneMachine } from '../storage/lone_machine.ts';
import { type Mark, runTrial } from '../trial.ts';
import { CopyAttempt } from './copy_attempt.ts';
import { type Contents, contentsOf, faultOfCopy, isSame, told } from './copy_check.ts';

const LIVES_MAX = 3;
const ROUNDS_MAX = 12;
const BATCH_MAX = 8;
const KEYS = 12;
const VALUE_BYTES_MAX = 60;
const BUCKET = 'b';
const SOURCE = '/source';
const SYNC_US = { min: 50, max: 2000 };
const OPENING_US = 10_000_000;
/** Whatever was begun has ended by then, but merges of tables. */
const SETTLING_US = 3_000_000;
/** Of a thousand copies, after how many the power fails as soon as they are told to be there. */
const ENDS_AT_COPY_PERMILLE = 100;
/** Of a thousand trials, in how many a table rots before the last backup of the open store. */
const DAMAGE_PERMILLE = 250;
const CRASH_INSIDE_PERMILLE = 400;
/** Operations on the disk of a life, more or less. */
const OPERATIONS_MAX = 120;
/** Of a thousand trials, how many have values so large that tables and logs are copied in several pieces. */
const LARGE_PERMILLE = 40;
const LARGE = { valueBytesMax: 600_000, roundsMax: 6, memtableBytes: 1 << 23, segmentBytes: 1 << 20 };

/** Runs a trial; what went wrong, or null. */
export function tryCopy(random: SimRandom, mark?: Mark): string | null {
  let failure: string | null = null;
  const problem = runTrial(
    random,
    mark,
    [],
    () => {
      failure = new CopyTrial(random).run();
    },
    ['short-piece'],
  );
  return failure ?? problem;
}

interface Copy {
  readonly attempt: CopyAttempt<LiveCopy>;
  readonly contents: Contents;
  readonly hasList: boolean;
}

class CopyTrial {
  readonly #random: SimRandom;
  readonly #fates: SimRandom;
  readonly #machine: LoneMachine;
  readonly #tuning: Partial<EngineOptions>;
  readonly #isLarge: boolean;
  /** The directory that copies are made in; empty: the root. */
  readonly #place: string;
  /** In order; some of the last may be lost by a crash, and are then taken out. */
  #writes: Write[] = [];
  /** So many of them are known to be durable. */
  #acknowledged = 0;
  /** Of this life. */
  #copies: Copy[] = [];
  /** How many have been made: a name is used again where an attempt has failed or was cut short. */
  #copied = 0;
  /** One has ended in this event. */
  #ended: Copy | null = null;
  /** The life ends now. */
  #endsHere = false;
  #failure: string | null = null;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#fates = random.fork('fates');
    this.#machine = new LoneMachine({
      random,
      name: 'embedded',
      faults: { syncUs: SYNC_US },
      onPanic: (error) => this.#fail(error.stack ?? error.message),
    });
    this.#place = this.#fates.pick(['/copies', '/copies', '']);
    this.#isLarge = this.#fates.chance(LARGE_PERMILLE);
    this.#tuning = {
      segmentBytes: this.#isLarge ? LARGE.segmentBytes : 1 << random.between(9, 12),
      bufferedMs: random.pick([1, 20]),
      store: {
        memtableBytes: this.#isLarge ? LARGE.memtableBytes : 1 << random.between(8, 11),
        blockBytes: 1 << random.between(6, 9),
        mergeAtTables: random.between(2, 4),
        tableBytes: 1 << random.between(8, 11),
        levelBytes: 1 << random.between(9, 12),
      },
    };
  }

  run(): string | null {
    const random = this.#random;
    this.#machine.process.run(() => this.#disk().makeDirectory('/copies'));
    for (let lives = random.between(1, LIVES_MAX); lives > 0 && this.#failure === null; lives--) {
      const engine = this.#open(SOURCE);
      if (engine === null) break;
      this.#checkSource(engine);
      this.#live(engine);
      this.#endLife();
    }
    if (this.#failure === null) this.#rest();
    return this.#failure;
  }

  #disk(): Disk {
    return this.#machine.disk.attach(this.#machine.process);
  }

  /** Null: it does not open, or its process has crashed. */
  #open(directory: string): Engine | null {
    let opened: Engine | Error | null = null;
    this.#machine.process.run(() =>
      Engine.open(
        {
          disk: this.#disk(),
          directory,
          clock: this.#machine.clock,
          logger: { log: () => {} },
          bufferedMs: 20,
          ...this.#tuning,
        },
        (outcome) => {
          opened = outcome.ok ? outcome.value : outcome.error;
        },
      ),
    );
    this.#runUntil(() => opened !== null, OPENING_US);
    const engine = opened as Engine | Error | null;
    if (engine === null) this.#fail(`${directory} does not open in time`);
    if (engine instanceof Error) this.#fail(`${directory} does not open: ${engine.stack ?? engine.message}`);
    return engine instanceof Error ? null : engine;
  }

  #live(engine: Engine): void {
    const random = this.#random;
    const { generation } = this.#machine.process;
    const isOver = (): boolean =>
      this.#endsHere || this.#failure !== null || this.#machine.process.generation !== generation;
    const crashes = random.chance(CRASH_INSIDE_PERMILLE);
    const crashRound = random.between(0, ROUNDS_MAX);
    for (let rounds = random.between(1, this.#isLarge ? LARGE.roundsMax : ROUNDS_MAX); rounds > 0; rounds--) {
      if (crashes && rounds === crashRound)
        this.#machine.disk.crashInsideAfter(random.between(1, OPERATIONS_MAX));
      this.#machine.process.run(() => {
        const most = this.#isLarge ? 1 : BATCH_MAX;
        for (let count = random.between(0, most); count > 0; count--) this.#write(engine);
        if (random.chance(150)) engine.flush(() => {});
        if (random.chance(80)) engine.compact(() => {});
        if (random.chance(400)) this.#copy(engine);
        // What a copy that has just been begun must not hold.
        if (random.chance(500)) this.#write(engine);
      });
      this.#runUntil(isOver, random.below(8 * SYNC_US.max));
      if (isOver()) return;
    }
    // Half of the lives go on until nothing is under way.
    if (random.chance(500)) this.#settle(engine, isOver);
  }

  #settle(engine: Engine, isOver: () => boolean): void {
    this.#runUntil(isOver, SETTLING_US);
    if (isOver()) return;
    for (const { attempt } of this.#copies) {
      const { outcome, path, leak } = attempt;
      if (outcome === null) this.#fail(`${path} is neither made nor given up; it met ${attempt.struck}`);
      else if (leak !== null) this.#fail(`${path}: ${leak}; it met ${attempt.struck}`);
    }
    if (this.#copies.length > 0) this.#flush(engine, isOver);
  }

  /** All is in tables: no copy holds on to anything any more. */
  #flush(engine: Engine, isOver: () => boolean): void {
    let isFlushed = false;
    this.#machine.process.run(() => {
      // A log is shortened when tables have come to cover more of it.
      this.#write(engine);
      engine.flush((error) => {
        if (error !== null && this.#machine.process.alive) this.#fail(`a flush fails: ${error.stack}`);
        isFlushed = true;
      });
    });
    this.#runUntil(isOver, SETTLING_US);
    if (isOver()) return;
    if (!isFlushed) this.#fail('a flush does not end');
    this.#checkFiles(engine, true);
  }

  #endLife(): void {
    const { process, disk } = this.#machine;
    process.crash();
    // The machine may live on, and write all that it was given in its own time.
    if (this.#random.chance(800)) disk.crash();
    else disk.crash({ content: 'keep-all', names: 'keep-all' });
    disk.heal();
    process.restart();
    process.run(() => {
      for (const { attempt } of this.#copies) attempt.clear();
    });
    for (const path of new Set(this.#copies.map(({ attempt }) => attempt.path))) this.#checkLeft(path);
    this.#copies = [];
    this.#ended = null;
    this.#endsHere = false;
  }

  /** Until then, or for so long. */
  #runUntil(isOver: () => boolean, us: number): void {
    const { scheduler } = this.#machine;
    const end = scheduler.nowUs + us;
    while (this.#failure === null && !isOver() && scheduler.stepUntil(end)) {
      if (this.#ended !== null) this.#onEnded(this.#ended);
    }
  }

  #write(engine: Engine): void {
    const random = this.#random;
    const key = utf8(`k${random.below(KEYS)}`);
    const number = this.#writes.length + 1;
    const most = this.#isLarge ? LARGE.valueBytesMax : VALUE_BYTES_MAX;
    const value = utf8(`${number}`.padEnd(random.below(most), '.'));
    const write: Write = random.chance(250)
      ? { type: 'delete', bucket: BUCKET, keys: [key] }
      : { type: 'set', bucket: BUCKET, key, value };
    this.#writes.push(write);
    engine.write(write, random.chance(700) ? 'sync' : 'buffered', (outcome) => {
      if (!outcome.ok) return;
      if (engine.failure !== null) this.#fail(`a write was acknowledged after ${engine.failure.message}`);
    });
    // Some writes are the last in the log.
    if (this.#fates.chance(500)) return;
    // Durable is what was acknowledged by a sync that covers it: asked for behind all others.
    engine.write({ type: 'delete', bucket: BUCKET, keys: [utf8('none')] }, 'sync', (outcome) => {
      if (outcome.ok) this.#acknowledged = Math.max(this.#acknowledged, number);
    });
  }

  /** @param damaged A table of the store, which no reader has come across yet. */
  #copy(engine: Engine, damaged: string | null = null): void {
    if (this.#copies.some(({ attempt }) => attempt.outcome === null)) return;
    const tables = damaged === null ? this.#random.pick(['link', 'copy'] as const) : 'copy';
    const attempt = new CopyAttempt<LiveCopy>(this.#machine, this.#fates, `${this.#place}/${this.#copied}`);
    attempt.damaged = damaged;
    const contents = damaged === null ? this.#carriedOut(engine) : new Map();
    const copy: Copy = { attempt, contents, hasList: tables === 'copy' };
    this.#copies.push(copy);
    const { clock } = this.#machine;
    const logger = { log: () => {} };
    attempt.run(
      (disk, target) => {
        const { onProgress } = attempt;
        return copyLive(engine.hold(), target, { disk, clock, logger, tables, compressions: [], onProgress });
      },
      () => {
        this.#ended = copy;
      },
    );
  }

  /** The power might fail now. */
  #onEnded({ attempt, contents, hasList }: Copy): void {
    this.#ended = null;
    const { outcome, path, problem, trouble, progress } = attempt;
    if (problem !== null) this.#fail(problem);
    if (outcome?.ok !== true) {
      if (this.#machine.process.alive) this.#checkGone(attempt);
      return;
    }
    this.#copied++;
    const { tables, revision, linked, whyCopied, copiedBytes } = outcome.value;
    const isLinked = linked > 0;
    const said = { tables, revision, copiedBytes, isLinked };
    const fault = faultOfCopy(this.#machine.disk, { path, contents, hasList, ...said });
    if (fault !== null && (linked === 0 || linked === tables)) this.#fail(fault);
    const linkable = hasList || trouble === 'no-links' ? 0 : tables;
    if (
      trouble !== 'failure' &&
      (linked !== linkable || (whyCopied === null) !== (hasList || linked === tables))
    )
      this.#fail(`${path}: of ${tables} tables ${linked} are links: ${whyCopied}`);
    const { copiedBytes: copied = 0, checkedBytes = 0, totalBytes = -1 } = progress ?? {};
    if (hasList && tables > 0 && (copied !== totalBytes || checkedBytes !== totalBytes))
      this.#fail(`${path} is made, and has told ${JSON.stringify(progress)} last`);
    this.#endsHere = this.#fates.chance(ENDS_AT_COPY_PERMILLE);
  }

  /**
   * After a crash: whole, or not there; one that was made is there. One whose name could not be made durable has lost it, and a
   * crash may give it back.
   */
  #checkLeft(path: string): void {
    const attempts = this.#copies.filter(({ attempt }) => attempt.path === path);
    const made = attempts.filter(({ attempt }) => attempt.outcome?.ok === true);
    if (this.#storeFileIn(path) === undefined && made.length === 0) return;
    const faults = (made.length > 0 ? made : attempts).map(({ contents, hasList }) =>
      faultOfCopy(this.#machine.disk, { path, contents, hasList }),
    );
    if (!faults.includes(null)) this.#fail(faults.at(-1) ?? 'there is no copy');
    if (made.length === 0) this.#copied++;
  }

  /** One of the files that an opener would take for a store. */
  #storeFileIn(path: string): string | undefined {
    const files = this.#machine.disk.files();
    if (files.includes(`${path}/${INCOMPLETE}`)) return undefined;
    return files.find((file) => file.startsWith(`${path}/`) && file !== `${path}/${INCOMPLETE}.new`);
  }

  /** Writes that wait for room are in no copy. Up to two entries each: the write, and the one that asks for its sync. */
  #carriedOut(engine: Engine): Contents {
    const contents = contentsOf(engine);
    for (let count = this.#writes.length; count >= 0; count--) {
      if (isSame(contents, this.#stateAfter(count))) return contents;
    }
    this.#fail('the store holds what was never written');
    return contents;
  }

  #stateAfter(count: number): Map<string, string> {
    const state = new Map<string, string>();
    for (const write of this.#writes.slice(0, count)) {
      if (write.type === 'set') state.set(fromUtf8(write.key), told(write.value));
      else if (write.type === 'delete') for (const key of write.keys) state.delete(fromUtf8(key));
    }
    return state;
  }

  /** What was acknowledged is there; what is lost is the end. */
  #checkSource(engine: Engine): void {
    this.#machine.process.run(() => {
      const contents = contentsOf(engine);
      for (let count = this.#writes.length; count >= this.#acknowledged; count--) {
        if (!isSame(contents, this.#stateAfter(count))) continue;
        this.#writes = this.#writes.slice(0, count);
        this.#acknowledged = count;
        return;
      }
      this.#fail(`the store holds none of the states since write ${this.#acknowledged}`);
    });
  }

  /** The files of an attempt that has failed. Those under the passing name the next attempt removes. */
  #checkGone({ path, struck, trouble, hasBegun, isInPlace }: CopyAttempt<unknown>): void {
    const files = this.#machine.disk.files();
    const named = this.#storeFileIn(path);
    if (named !== undefined) this.#fail(`${named} is there, of a copy that has failed at ${struck}`);
    const partial = files.find((file) => file.startsWith(isInPlace ? `${path}/` : `${path}.partial/`));
    if (partial !== undefined && trouble === 'stop' && hasBegun)
      this.#fail(`${partial} is left of a copy that was stopped at ${struck}`);
  }

  /** All is flushed, and nothing else happens: then the store is closed, and copied as it lies there. */
  #rest(): void {
    const engine = this.#open(SOURCE);
    if (engine === null) return;
    this.#checkSource(engine);
    this.#flush(engine, () => this.#failure !== null);
    if (this.#failure !== null) return;
    if (this.#fates.chance(DAMAGE_PERMILLE)) {
      this.#copyDamaged(engine);
      return;
    }
    let isClosed = false;
    this.#machine.process.run(() =>
      engine.close((error) => {
        if (error !== null) this.#fail(`the store does not close: ${error.stack}`);
        isClosed = true;
      }),
    );
    this.#runUntil(() => isClosed, SETTLING_US);
    if (!isClosed) this.#fail('the store does not close');
    this.#checkFiles(engine, false);
    const { files } = this.#machine.process.holdings;
    if (files > 0) this.#fail(`the store is closed, and ${files} files are open`);
    if (this.#failure === null) this.#copyClosed();
  }

  /** There is no backup of a table that is damaged, and the error names it. */
  #copyDamaged(engine: Engine): void {
    const { disk, process } = this.#machine;
    const tables = disk.files().filter((path) => path.startsWith(`${SOURCE}/tables/table-`));
    if (tables.length === 0) return;
    const damaged = this.#fates.pick(tables);
    disk.flipByte(damaged, this.#fates.below(disk.sizeOf(damaged)));
    process.run(() => this.#copy(engine, damaged));
    this.#runUntil(() => false, SETTLING_US);
    const attempt = this.#copies.at(-1)?.attempt;
    if (attempt?.outcome?.ok !== false) this.#fail(`${damaged} is damaged, and there is a backup of it`);
  }

  #checkFiles(engine: Engine, isOpen: boolean): void {
    if (this.#failure !== null) return;
    const { disk } = this.#machine;
    const needed = engine.store.flushedIndex;
    const useless = [
      ...uselessTables(disk, `${SOURCE}/tables`),
      ...uselessSegments(disk, `${SOURCE}/log`, { needed, isOpen }),
    ];
    if (useless.length > 0)
      this.#fail(`${useless.join(', ')}: not needed, and there at rest; entry ${needed} is the last`);
  }

  /** There and back again. */
  #copyClosed(): void {
    const contents = this.#stateAfter(this.#writes.length);
    const backup = this.#copyDirectory('backup', SOURCE, `${this.#place}/${this.#copied}`);
    if (backup === null) return;
    const made = faultOfCopy(this.#machine.disk, { path: backup, contents, hasList: true });
    if (made !== null) this.#fail(made);
    const damaged = this.#fates.chance(500) ? this.#damage(backup) : null;
    const restored = this.#copyDirectory('restore', backup, `${this.#place}/restored`, damaged);
    if (restored === null) return;
    if (damaged !== null) this.#fail(`${damaged} has changed since the backup, and it is restored`);
    const fault = faultOfCopy(this.#machine.disk, { path: restored, contents, hasList: false });
    if (fault !== null) this.#fail(fault);
  }

  /** A byte of one of its files changes, or a file is lost; returns its path. */
  #damage(directory: string): string {
    const { disk } = this.#machine;
    const paths = disk.files().filter((path) => path.startsWith(`${directory}/`) && disk.sizeOf(path) > 0);
    const path = this.#fates.pick(paths);
    if (this.#fates.chance(300) && !path.endsWith('BACKUP')) disk.loseName(path);
    else disk.flipByte(path, this.#fates.below(disk.sizeOf(path)));
    return path;
  }

  /** Where it is; null: it was not made, and rightly so. */
  #copyDirectory(
    purpose: 'backup' | 'restore',
    from: string,
    to: string,
    damaged: string | null = null,
  ): string | null {
    const options = { purpose, compressions: [], onProgress: () => {} };
    const attempt = new CopyAttempt<StoreCopy>(this.#machine, this.#fates, to);
    attempt.damaged = damaged;
    attempt.isOffline = true;
    this.#machine.process.run(() =>
      attempt.run(
        (disk, target) => copyStore(disk, from, target, options),
        () => {},
      ),
    );
    this.#runUntil(() => attempt.outcome !== null, SETTLING_US);
    if (attempt.problem !== null) this.#fail(attempt.problem);
    if (attempt.leak !== null) this.#fail(`${to}: ${attempt.leak}`);
    if (attempt.outcome === null) this.#fail(`${to} is neither made nor given up`);
    if (attempt.outcome?.ok === true) return to;
    this.#checkGone(attempt);
    return null;
  }

  #fail(what: string): void {
    this.#failure ??= what;
  }
}
