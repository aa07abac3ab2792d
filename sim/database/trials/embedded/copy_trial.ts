/**
 * Tests checkpoints and backups of an embedded store under writes, flushes and compactions. The process may crash inside any
 * disk operation, and a copy may fail or be cancelled (`copy_attempt.ts`). Finally the closed store is backed up and restored,
 * and damaged copies of it are repaired (`salvage_check.ts`).
 *
 * A copy that reports success must durably hold the state at the time of its request (`copy_check.ts`). A failed copy must
 * report why and must not block the next. The source must keep its acknowledged writes, and no file that it does not need.
 */

import { INCOMPLETE } from '../../../../src/directory/paths.ts';
import { Engine } from '../../../../src/embedded/engine.ts';
import type { EngineOptions } from '../../../../src/embedded/engine_options.ts';
import { copyLive, type LiveCopy } from '../../../../src/embedded/live_copy.ts';
import type { Write } from '../../../../src/kv/requests/request.ts';
import { copyStore, type StoreCopy } from '../../../../src/tools/inspect/store_copy.ts';
import type { SimRandom } from '../../../env/random.ts';
import { bytesOf, expectEqual, put, WriteHistory } from '../storage/ordered_model.ts';
import { StoreMachine, SYNC_US } from '../storage/store_machine.ts';
import { type Mark, runWithTinySizes } from '../trial.ts';
import { CopyAttempt } from './copy_attempt.ts';
import { type ExpectedCopy, problemOfCopy, type State, stateOf, summaryOf } from './copy_check.ts';
import { checkNoUselessFiles } from './file_checks.ts';
import { problemOfSalvage } from './salvage_check.ts';

const SOURCE = '/source';
const KEYS = 12;
/** Copies, flushes and removals finish within this time. */
const SETTLING_US = 3_000_000;
/** Roughly the number of disk operations between two restarts. */
const OPERATIONS_MAX = 120;
const SMALL = { valueBytesMax: 60, writesMax: 8, roundsMax: 12 };
/** Values this large make tables and log segments take several reads to copy. */
const LARGE = { valueBytesMax: 600_000, writesMax: 1, roundsMax: 6 };

export function tryCopy(random: SimRandom, mark?: Mark): string | null {
  return runWithTinySizes(random, mark, () => new CopyTrial(random).run(), ['short-piece']);
}

interface Copy {
  readonly attempt: CopyAttempt<LiveCopy>;
  readonly contents: State;
  readonly hasList: boolean;
}

class CopyTrial {
  readonly #random: SimRandom;
  readonly #machine: StoreMachine;
  readonly #history = new WriteHistory();
  readonly #scale: typeof SMALL;
  readonly #options: Partial<EngineOptions> & Pick<EngineOptions, 'bufferedMs'>;
  /** The parent directory of the copies. Empty for the root. */
  readonly #parent: string;
  /** The copies attempted since the last restart. */
  #copies: Copy[] = [];
  /** How many copies have finished. It also names the next copy, so the name of a failed attempt is reused. */
  #copied = 0;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#machine = new StoreMachine(random);
    this.#parent = random.pick(['/copies', '/copies', '']);
    this.#scale = random.chance(40) ? LARGE : SMALL;
    this.#options = {
      segmentBytes: 1 << (this.#scale === LARGE ? 20 : random.between(9, 12)),
      bufferedMs: random.pick([1, 20]),
      store: {
        memtableBytes: 1 << (this.#scale === LARGE ? 23 : random.between(8, 11)),
        blockBytes: 1 << random.between(6, 9),
        largeValueBytes: random.pick([33, 8192]),
        mergeAtTables: random.between(2, 4),
        tableBytes: 1 << random.between(8, 11),
        levelBytes: 1 << random.between(9, 12),
      },
    };
  }

  run(): string | null {
    const machine = this.#machine;
    machine.guarded(() => machine.seams.disk.makeDirectory('/copies'));
    for (let left = this.#random.between(1, 3); left >= 0; left--) {
      const engine = machine.mustOpen<Engine>((seams, done) =>
        Engine.open({ ...seams, directory: SOURCE, ...this.#options }, done),
      );
      if (engine === null) break;
      machine.guarded(() => this.#history.recover(stateOf(engine), 0));
      if (left > 0) {
        this.#live(engine);
        this.#endLife();
      } else {
        this.#flushAndCheckFiles(engine);
        if (this.#random.chance(250)) this.#copyDamaged(engine);
        else this.#copyClosed(engine);
      }
    }
    return machine.failure;
  }

  #live(engine: Engine): void {
    const random = this.#random;
    const machine = this.#machine;
    const crashRound = random.chance(400) ? random.between(0, SMALL.roundsMax) : null;
    for (let rounds = random.between(1, this.#scale.roundsMax); rounds > 0; rounds--) {
      if (rounds === crashRound) machine.disk.crashInsideAfter(random.between(1, OPERATIONS_MAX));
      machine.guarded(() => {
        for (let count = random.between(0, this.#scale.writesMax); count > 0; count--) this.#write(engine);
        if (random.chance(150)) engine.flush(() => {});
        if (random.chance(80)) engine.compact(() => {});
        if (random.chance(400)) this.#copy(engine);
        // A copy that has just started must not include this write.
        if (random.chance(500)) this.#write(engine);
      });
      machine.pass(random.below(8 * SYNC_US.max));
    }
    if (random.chance(500) || this.#copies.length === 0) return;
    machine.pass(SETTLING_US);
    for (const { attempt } of this.#copies) attempt.checkEnded();
    this.#flushAndCheckFiles(engine);
  }

  /** No finished copy may still pin a table or a segment. */
  #flushAndCheckFiles(engine: Engine): void {
    const machine = this.#machine;
    let isFlushed = false;
    machine.guarded(() => {
      // Write before flushing, because the log only shrinks when the tables cover more of it.
      this.#write(engine);
      engine.flush((error) => {
        if (error !== null) throw error;
        isFlushed = true;
      });
    });
    machine.pass(SETTLING_US);
    machine.guarded(() => {
      if (!isFlushed) throw new Error('a flush does not finish');
      checkNoUselessFiles(machine, engine, 'open');
    });
  }

  #endLife(): void {
    const machine = this.#machine;
    // Sometimes only the process dies, and the disk writes everything that it was given.
    machine.restart('power loss', this.#random.chance(800) ? {} : { content: 'keep-all', names: 'keep-all' });
    for (const { attempt } of this.#copies) attempt.removeForeignFiles();
    for (const path of new Set(this.#copies.map(({ attempt }) => attempt.path))) this.#checkAfterCrash(path);
    this.#copies = [];
  }

  #write(engine: Engine): void {
    const random = this.#random;
    const history = this.#history;
    const key = `k${random.below(KEYS)}`;
    const value = bytesOf(`${history.writes.length}`.padEnd(random.below(this.#scale.valueBytesMax), '.'));
    const isDelete = random.chance(250);
    const number = history.append([isDelete ? { type: 'delete', key } : put(key, summaryOf(value))]);
    const write: Write = isDelete
      ? { type: 'delete', bucket: 'b', keys: [bytesOf(key)] }
      : { type: 'set', bucket: 'b', key: bytesOf(key), value };
    const durability = random.chance(700) ? 'sync' : 'buffered';
    engine.write(write, durability, ({ ok }) => {
      if (ok && engine.failure !== null)
        this.#machine.fail(`a write was acknowledged after ${engine.failure.message}`);
      if (ok && durability === 'sync') history.markDurable(number);
    });
  }

  /** @param damaged The path of a corrupt table that no reader has noticed yet. */
  #copy(engine: Engine, damaged: string | null = null): void {
    if (this.#copies.some(({ attempt }) => attempt.outcome === null)) return;
    const machine = this.#machine;
    const tables = damaged === null ? this.#random.pick(['link', 'copy'] as const) : 'copy';
    const attempt = new CopyAttempt<LiveCopy>(machine, this.#random, `${this.#parent}/${this.#copied}`);
    attempt.damaged = damaged;
    // A copy excludes writes that are still waiting, so it may match any prefix of the history.
    const contents = damaged === null ? stateOf(engine) : this.#history.current.entries;
    this.#history.match(contents, 0);
    const copy: Copy = { attempt, contents, hasList: tables === 'copy' };
    this.#copies.push(copy);
    const options = { ...machine.seams, tables, compressions: [], onProgress: attempt.onProgress };
    attempt.run(
      (disk, target) => copyLive(engine.hold(), target, { ...options, disk }),
      () => machine.scheduler.atEndOfEvent(() => this.#onEnded(copy)),
    );
  }

  #onEnded({ attempt, contents, hasList }: Copy): void {
    const machine = this.#machine;
    const { outcome, path, fault, progress } = attempt;
    if (outcome?.ok !== true) {
      if (machine.process.alive) this.#checkRemoved(attempt);
      return;
    }
    this.#copied++;
    const { tables, revision, linked, whyCopied, copiedBytes } = outcome.value;
    if (linked === 0 || linked === tables)
      this.#checkCopy({ path, contents, hasList, tables, revision, copiedBytes, isLinked: linked > 0 });
    const linkable = hasList || fault === 'no-links' ? 0 : tables;
    if (
      fault !== 'failure' &&
      (linked !== linkable || (whyCopied === null) !== (hasList || linked === tables))
    )
      machine.fail(`${path} links ${linked} of ${tables} tables, with the reason ${whyCopied}`);
    const { copiedBytes: copied = 0, checkedBytes = 0, totalBytes = -1 } = progress ?? {};
    if (hasList && tables > 0 && (copied !== totalBytes || checkedBytes !== totalBytes))
      machine.fail(`${path} is finished, but its last progress was ${JSON.stringify(progress)}`);
    machine.isHalted = this.#random.chance(100);
  }

  #checkCopy(expected: ExpectedCopy): void {
    this.#machine.failure ??= problemOfCopy(this.#machine, expected);
  }

  /**
   * A copy must be complete or absent, and a finished one must be present. A crash may bring back a failed copy that had
   * already been renamed.
   */
  #checkAfterCrash(path: string): void {
    const attempts = this.#copies.filter(({ attempt }) => attempt.path === path);
    const finished = attempts.filter(({ attempt }) => attempt.outcome?.ok === true);
    if (this.#storeFileIn(path) === undefined && finished.length === 0) return;
    const problems = (finished.length > 0 ? finished : attempts).map(({ contents, hasList }) =>
      problemOfCopy(this.#machine, { path, contents, hasList }),
    );
    if (!problems.includes(null)) this.#machine.fail(problems.join('\n'));
    if (finished.length === 0) this.#copied++;
  }

  /** A file that would make `path` look like a store. */
  #storeFileIn(path: string): string | undefined {
    const files = this.#machine.disk.files();
    if (files.includes(`${path}/${INCOMPLETE}`)) return undefined;
    return files.find((file) => file.startsWith(`${path}/`) && file !== `${path}/${INCOMPLETE}.new`);
  }

  /**
   * A cancelled attempt must leave no files. A failed one may leave some under its temporary name, for the next attempt to
   * remove.
   */
  #checkRemoved({ path, faultAt, fault, hasBegun, isInPlace }: CopyAttempt<unknown>): void {
    const prefix = isInPlace ? `${path}/` : `${path}.partial/`;
    const partial =
      fault === 'stop' && hasBegun
        ? this.#machine.disk.files().find((file) => file.startsWith(prefix))
        : undefined;
    const left = this.#storeFileIn(path) ?? partial;
    if (left !== undefined) this.#machine.fail(`${left} remains of a copy that ended at ${faultAt}`);
  }

  /** A backup of a corrupt table must fail. */
  #copyDamaged(engine: Engine): void {
    const machine = this.#machine;
    const tables = machine.files(`${SOURCE}/tables/table-`);
    if (tables.length === 0) return;
    const damaged = this.#random.pick(tables);
    machine.corrupt(damaged, this.#random);
    machine.guarded(() => this.#copy(engine, damaged));
    machine.pass(SETTLING_US);
    if (this.#copies.at(-1)?.attempt.outcome?.ok !== false)
      machine.fail(`the corrupt table ${damaged} was backed up`);
  }

  /** Closes the store, backs it up, and restores the backup, which is sometimes damaged first. */
  #copyClosed(engine: Engine): void {
    const machine = this.#machine;
    const random = this.#random;
    let isClosed = false;
    // Unflushed writes give the copies and the repair a log to handle, but closing may then leave files behind.
    const writes = random.chance(500) ? random.between(1, this.#scale.writesMax) : 0;
    machine.guarded(() => {
      for (let count = 0; count < writes; count++) this.#write(engine);
    });
    machine.pass(SETTLING_US);
    machine.guarded(() => {
      engine.close((error) => {
        if (error !== null) throw error;
        isClosed = true;
      });
      // The last flush would cover them.
      engine.store.close();
    });
    machine.waitFor('close', () => isClosed);
    if (writes === 0) machine.guarded(() => checkNoUselessFiles(machine, engine, 'closed'));
    machine.checkReleased(0);
    const contents = this.#history.current.entries;
    if (this.#scale === SMALL)
      machine.failure ??= problemOfSalvage(machine, SOURCE, contents, random.fork('salvage'));
    const [backup, restored] = [`${this.#parent}/${this.#copied}`, `${this.#parent}/restored`];
    if (!this.#copyDirectory('backup', SOURCE, backup, null)) return;
    this.#checkCopy({ path: backup, contents, hasList: true });
    const damaged = random.chance(500) ? random.pick(machine.files(`${backup}/`)) : null;
    if (damaged?.endsWith('BACKUP') === false && random.chance(300)) machine.disk.loseName(damaged);
    else if (damaged !== null) machine.corrupt(damaged, random);
    if (!this.#copyDirectory('restore', backup, restored, damaged)) return;
    if (damaged !== null) machine.fail(`a backup was restored although ${damaged} is damaged`);
    this.#checkCopy({ path: restored, contents, hasList: false });
  }

  /** Returns whether the copy succeeded. */
  #copyDirectory(purpose: 'backup' | 'restore', from: string, to: string, damaged: string | null): boolean {
    const machine = this.#machine;
    const attempt = new CopyAttempt<StoreCopy>(machine, this.#random, to);
    attempt.damaged = damaged;
    attempt.isOffline = true;
    const progress = { copying: 0, checking: 0 };
    const onProgress = (what: keyof typeof progress, bytes: number, total: number): void => {
      if (bytes < progress[what] || bytes > total) machine.fail(`${what} reports ${bytes} of ${total} bytes`);
      progress[what] = bytes;
    };
    const options = { purpose, compressions: [], onProgress };
    machine.guarded(() => attempt.run((disk, target) => copyStore(disk, from, target, options)));
    machine.pass(SETTLING_US, () => attempt.outcome !== null);
    attempt.checkEnded();
    if (attempt.outcome?.ok === false) this.#checkRemoved(attempt);
    if (attempt.outcome?.ok !== true) return false;
    const files = machine.disk
      .files()
      .filter((path) => path.startsWith(`${to}/`) && !path.endsWith('/BACKUP'));
    const bytes = files.reduce((sum, path) => sum + machine.disk.sizeOf(path), 0);
    const { logRecords, ...reported } = attempt.outcome.value;
    const tables = files.filter((path) => path.includes('/table-')).length;
    const hasList = purpose === 'restore';
    machine.guarded(() => {
      const expected = { files: files.length, bytes, tables, hasList, isNode: false, unknown: [] };
      expectEqual(`the report of the ${purpose}`, reported, expected);
      expectEqual('its last progress', progress.copying, bytes);
    });
    return true;
  }
}
