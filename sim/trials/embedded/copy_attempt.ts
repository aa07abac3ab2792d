/**
 * One attempt to copy a store, as a task in steps. In some of them an operation on the disk fails, or somebody asks for a
 * stop; what the attempt says at its end must be the reason, and it is said once.
 */

import { CorruptionError, DiskError, EnvelopeError, type Outcome } from '../../../src/base/errors.ts';
import type { CopyProgress } from '../../../src/embedded/backup/live_copy.ts';
import { INCOMPLETE } from '../../../src/embedded/backup/paths.ts';
import { runSteps, type Steps } from '../../../src/embedded/backup/steps.ts';
import { Target } from '../../../src/embedded/backup/target.ts';
import type { Disk } from '../../../src/io/disk.ts';
import { TaskDisk } from '../../env/disk/task_disk.ts';
import type { SimRandom } from '../../env/random.ts';
import type { LoneMachine } from '../storage/lone_machine.ts';

/** `reads`: from then on no read of that file succeeds. `occupied`: something else has a name that the copy needs. */
const TROUBLES = ['failure', 'failure', 'reads', 'no-space', 'no-links', 'stop', 'stop', 'occupied'] as const;
export type Trouble = 'none' | (typeof TROUBLES)[number];

const TROUBLED_PERMILLE = 600;
/** How many of them meet it when the copy has got its name, and that is about to become durable. */
const LATE_PERMILLE = 350;
/** How many go into a directory that exists, as a mount point does. */
const MOUNTED_PERMILLE = 400;
const FOREIGN = 'notes.txt';
/** Operations on the disk of one attempt, more or less. */
const OPERATIONS_MAX = 90;
/** A copy goes piece by piece: an event of it reads and writes no more than some pieces of up to a mebibyte. */
const EVENT_BYTES_MAX = 5 * 1024 * 1024;

export class CopyAttempt<T> {
  readonly path: string;
  readonly trouble: Trouble;
  /** Null: it has not ended. */
  outcome: Outcome<T> | null = null;
  /** What it has done that it must not do; null: nothing so far. */
  problem: string | null = null;
  /** The operation that has met the trouble; null: none has. */
  struck: string | null = null;
  /** A file of what is copied that is damaged, or missing: it is named. */
  damaged: string | null = null;
  /** The source store is closed, so verifying the copy in one turn blocks no client. */
  isOffline = false;
  /** It has made a directory. Before that it removes nothing. */
  hasBegun = false;
  /** Its directory existed when it began. */
  isInPlace = false;
  /** What it has told last. */
  progress: CopyProgress | null = null;
  readonly #machine: LoneMachine;
  readonly #disk: TaskDisk;
  readonly #isMounted: boolean;
  /** Number of the operation; 0: the first that syncs the name of the copy. */
  readonly #strikesAt: number;
  /** The copy has been given its name. */
  #isNamed = false;
  /** A file that is not the copy's. */
  #foreign: string | null = null;
  /** Where there may be something foreign. */
  readonly #places: readonly string[];
  /** The path as it is given to the task. */
  readonly #spelled: string;
  #reason: Error | null = null;
  #unreadable = '';
  #operations = 0;
  #bytesInEvent = 0;
  /** An operation has taken place in this event. */
  #isInEvent = false;
  /** Events with an operation that began after the stop was asked for. */
  #eventsSinceStop = 0;

  constructor(machine: LoneMachine, random: SimRandom, path: string) {
    this.path = path;
    this.#machine = machine;
    this.trouble = random.chance(TROUBLED_PERMILLE) ? random.pick(TROUBLES) : 'none';
    this.#strikesAt = random.chance(LATE_PERMILLE) ? 0 : random.between(1, OPERATIONS_MAX);
    const disk = machine.disk.attach(machine.process);
    this.#disk = new TaskDisk(disk, machine.clock, (operation, at, bytes) =>
      this.#onOperation(operation, at, bytes),
    );
    if (this.trouble === 'stop' && this.#strikesAt > 0 && random.chance(400)) this.#stop('the start');
    this.#places = [
      path,
      `${path}/${FOREIGN}`,
      `${path}.partial/${FOREIGN}`,
      `${path}.partial/log/${FOREIGN}`,
    ];
    if (this.trouble === 'occupied') this.#foreign = random.pick(this.#places);
    this.#spelled = random.pick([path, path, `${path}/`, path.slice(1)]);
    this.#isMounted = random.fork(`mounted ${path}`).chance(MOUNTED_PERMILLE);
  }

  /** In the process. `onEnd` is called when it ends. */
  run(make: (disk: Disk, target: Target) => Steps<T>, onEnd: () => void): void {
    const disk = this.#machine.disk.attach(this.#machine.process);
    this.clear();
    if (this.#isMounted) disk.makeDirectory(this.path);
    this.isInPlace = disk.exists(this.path);
    if (this.isInPlace) this.#foreign &&= this.#foreign.replace('.partial', '');
    // An earlier attempt may have been refused by what was in a directory of that name.
    if (this.#foreign === this.path && disk.exists(this.path)) this.#foreign = `${this.path}/${FOREIGN}`;
    if (this.#foreign !== null) occupy(disk, this.#foreign);
    const steps = make(this.#disk, new Target(this.#disk, this.#spelled));
    const whyStop = (): Error | null => (this.trouble === 'stop' ? this.#reason : null);
    runSteps(steps, this.#machine.clock, whyStop, (outcome) => {
      if (this.outcome !== null) this.#fail('has ended twice');
      this.outcome = outcome;
      if (this.#foreign === null) this.#judge(outcome);
      else this.#judgeRefusal(disk, this.#foreign, outcome);
      onEnd();
    });
  }

  /** Removes what is foreign, so that no crash brings it back. */
  clear(): void {
    const { disk } = this.#machine;
    for (const path of [...this.#places, `${this.path}/log/${FOREIGN}`])
      if (disk.files().includes(path)) disk.loseName(path);
  }

  /** How far it says that it is. */
  readonly onProgress = (progress: CopyProgress): void => {
    const { copiedBytes, checkedBytes, totalBytes } = progress;
    const before = this.progress ?? { copiedBytes: 0, checkedBytes: 0, totalBytes };
    this.progress = progress;
    const isForward = copiedBytes >= before.copiedBytes && checkedBytes >= before.checkedBytes;
    if (!isForward || totalBytes !== before.totalBytes || Math.max(copiedBytes, checkedBytes) > totalBytes)
      this.#fail(`tells ${JSON.stringify(progress)} after ${JSON.stringify(before)}`);
  };

  /** When it has ended, and the time has passed that files take to be closed. */
  get leak(): string | null {
    return this.#disk.openFiles === 0 ? null : `${this.#disk.openFiles} files that it has opened stay open`;
  }

  /** What is not the copy's stays as it is, until somebody else removes it. */
  #judgeRefusal(disk: Disk, foreign: string, outcome: Outcome<T>): void {
    if (outcome.ok || !(outcome.error instanceof EnvelopeError) || outcome.error.code !== 'EXISTS')
      this.#fail(`is not refused by ${foreign}: ${outcome.ok ? 'it is made' : outcome.error.stack}`);
    if (disk.exists(foreign)) this.clear();
    else this.#fail(`has removed ${foreign}`);
  }

  #judge(outcome: Outcome<T>): void {
    if (outcome.ok) {
      if (this.#reason !== null && this.trouble === 'stop' && this.#eventsSinceStop > 0)
        this.#fail(`has gone on after a stop was asked for at ${this.struck}`);
      return;
    }
    const { error } = outcome;
    if (error.name === 'SimCrash') return;
    if (this.damaged !== null && error instanceof CorruptionError && error.path === this.damaged) return;
    if (this.#reason === null) this.#fail(`has failed: ${error.stack ?? error.message}`);
    else if (!error.message.includes(this.#reason.message))
      this.#fail(`has failed by '${this.#reason.message}', and says: ${error.stack}`);
  }

  #onOperation(operation: string, path: string, bytes: number): void {
    this.#countInEvent(this.isOffline && operation === 'view' ? 0 : bytes);
    this.#operations++;
    if (operation === 'makeDirectory') this.hasBegun = true;
    if (operation === 'renameDirectory' || (operation === 'remove' && path.endsWith(INCOMPLETE)))
      this.#isNamed = true;
    const isRead = operation === 'open' || operation === 'view';
    if (this.trouble === 'no-links' && operation === 'link') this.#throw(operation, path, 'EXDEV');
    if (isRead && path === this.#unreadable) this.#throw(operation, path, 'EIO');
    const isLate = this.#strikesAt === 0;
    if (this.#reason !== null || this.#operations < this.#strikesAt) return;
    if (isLate && (!this.#isNamed || operation !== 'syncDirectory')) return;
    if (this.trouble === 'stop') this.#stop(`${operation} ${path}`);
    if (this.trouble === 'failure') this.#throw(operation, path, 'EIO');
    if (this.trouble === 'no-space' && operation === 'append') this.#throw(operation, path, 'ENOSPC');
    if (this.trouble === 'reads' && isRead) {
      this.#unreadable = path;
      this.#throw(operation, path, 'EIO');
    }
  }

  #countInEvent(bytes: number): void {
    if (!this.#isInEvent) {
      this.#isInEvent = true;
      this.#bytesInEvent = 0;
      if (this.#reason !== null) this.#eventsSinceStop++;
      this.#machine.scheduler.atEndOfEvent(() => {
        this.#isInEvent = false;
      });
    }
    this.#bytesInEvent += bytes;
    if (this.#bytesInEvent > EVENT_BYTES_MAX)
      this.#fail(`reads and writes ${this.#bytesInEvent} bytes without giving way`);
  }

  #stop(where: string): void {
    this.struck = where;
    this.#reason = new EnvelopeError('ABORTED', 'nobody wants this copy any more');
  }

  #throw(operation: string, path: string, errno: string): never {
    this.struck ??= `${operation} ${path}`;
    const error = new DiskError(operation, path, errno, 'this one fails');
    this.#reason ??= error;
    throw error;
  }

  #fail(what: string): void {
    this.problem ??= `the copy ${this.path} ${what}`;
  }
}

function occupy(disk: Disk, path: string): void {
  const directory = path.slice(0, path.lastIndexOf('/'));
  if (directory !== '') disk.makeDirectory(directory);
  disk.create(path).close();
}
