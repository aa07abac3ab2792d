/**
 * One attempt to copy a store. In some attempts a disk operation fails or the caller cancels. The attempt must end exactly
 * once, and its error must name that cause.
 */
import { CorruptionError, DiskError, EnvelopeError, type Outcome } from '../../../../src/base/errors.ts';
import { INCOMPLETE } from '../../../../src/directory/paths.ts';
import { Target } from '../../../../src/directory/target.ts';
import type { CopyProgress } from '../../../../src/embedded/live_copy.ts';
import type { Disk } from '../../../../src/io/disk.ts';
import { runSteps, type Steps } from '../../../../src/io/steps.ts';
import { TaskDisk } from '../../../env/disk/task_disk.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { StoreMachine } from '../storage/store_machine.ts';

/** With `reads`, every later read of one file fails. With `occupied`, a foreign file has a name that the copy needs. */
const FAULTS = ['failure', 'failure', 'reads', 'no-space', 'no-links', 'stop', 'stop', 'occupied'] as const;
export type CopyFault = 'none' | (typeof FAULTS)[number];

const FAULT_PERMILLE = 600;
/** The share of faults that strike after the copy is renamed, just before its name becomes durable. */
const LATE_PERMILLE = 350;
/** The share of copies whose target directory already exists, as a mount point does. */
const MOUNTED_PERMILLE = 400;
const FOREIGN = 'notes.txt';
/** Roughly the number of disk operations in one attempt. */
const OPERATIONS_MAX = 90;
/** A copy must yield regularly. One event may read and write only a few pieces of up to 1 MiB. */
const EVENT_BYTES_MAX = 5 * 1024 * 1024;

export class CopyAttempt<T> {
  readonly path: string;
  readonly fault: CopyFault;
  /** Null until the attempt ends. */
  outcome: Outcome<T> | null = null;
  /** The operation at which the fault struck, or null. */
  faultAt: string | null = null;
  /** A source file that is corrupt or missing. The error must name it. */
  damaged: string | null = null;
  /** The source store is closed, so verifying the copy in one turn blocks no client. */
  isOffline = false;
  /** Whether the attempt has created a directory. Before that it cleans nothing up. */
  hasBegun = false;
  /** The target directory existed when the attempt began. */
  isInPlace = false;
  /** The last progress report. */
  progress: CopyProgress | null = null;
  readonly #machine: StoreMachine;
  readonly #disk: TaskDisk;
  readonly #isMounted: boolean;
  /** The fault strikes at the operation with this number. 0 means the first sync of the copy's final name. */
  readonly #strikesAt: number;
  /** The copy has its final name. */
  #isNamed = false;
  /** A file in the way that does not belong to the copy. */
  #foreign: string | null = null;
  /** The paths at which a foreign file may be placed. */
  readonly #places: readonly string[];
  /** The target path as the caller spells it. */
  readonly #spelled: string;
  #reason: Error | null = null;
  #unreadable = '';
  #operations = 0;
  #bytesInEvent = 0;
  /** The current event has already used the disk. */
  #isInEvent = false;
  /** Counts the events that used the disk after the cancellation. */
  #eventsSinceStop = 0;

  /** @param fault Drawn at random, unless given. */
  constructor(machine: StoreMachine, random: SimRandom, path: string, fault?: CopyFault) {
    this.path = path;
    this.#machine = machine;
    this.fault = fault ?? (random.chance(FAULT_PERMILLE) ? random.pick(FAULTS) : 'none');
    this.#strikesAt = random.chance(LATE_PERMILLE) ? 0 : random.between(1, OPERATIONS_MAX);
    const disk = machine.disk.attach(machine.process);
    this.#disk = new TaskDisk(disk, machine.clock, (operation, at, bytes) =>
      this.#onOperation(operation, at, bytes),
    );
    if (this.fault === 'stop' && this.#strikesAt > 0 && random.chance(400)) this.#stop('the start');
    this.#places = [
      path,
      `${path}/${FOREIGN}`,
      `${path}.partial/${FOREIGN}`,
      `${path}.partial/log/${FOREIGN}`,
    ];
    if (this.fault === 'occupied') this.#foreign = random.pick(this.#places);
    this.#spelled = random.pick([path, path, `${path}/`, path.slice(1)]);
    this.#isMounted = random.fork(`mounted ${path}`).chance(MOUNTED_PERMILLE);
  }

  /** Starts the attempt. Call this inside the process. */
  run(make: (disk: Disk, target: Target) => Steps<T>, onEnd: () => void = () => {}): void {
    const disk = this.#machine.disk.attach(this.#machine.process);
    this.removeForeignFiles();
    if (this.#isMounted) disk.makeDirectory(this.path);
    this.isInPlace = disk.exists(this.path);
    if (this.isInPlace) this.#foreign &&= this.#foreign.replace('.partial', '');
    // An earlier, refused attempt may have left a directory at this path.
    if (this.#foreign === this.path && disk.exists(this.path)) this.#foreign = `${this.path}/${FOREIGN}`;
    if (this.#foreign !== null) occupy(disk, this.#foreign);
    const steps = make(this.#disk, new Target(this.#disk, this.#spelled));
    const whyStop = (): Error | null => (this.fault === 'stop' ? this.#reason : null);
    runSteps(steps, this.#machine.clock, whyStop, (outcome) => {
      if (this.outcome !== null) this.#fail('has ended twice');
      this.outcome = outcome;
      if (this.#foreign === null) this.#judge(outcome);
      else this.#judgeRefusal(disk, this.#foreign, outcome);
      onEnd();
    });
  }

  /** Removes the foreign files durably, so that no crash brings them back. */
  removeForeignFiles(): void {
    const { disk } = this.#machine;
    for (const path of [...this.#places, `${this.path}/log/${FOREIGN}`])
      if (disk.files().includes(path)) disk.loseName(path);
  }

  readonly onProgress = (progress: CopyProgress): void => {
    const { copiedBytes, checkedBytes, totalBytes } = progress;
    const before = this.progress ?? { copiedBytes: 0, checkedBytes: 0, totalBytes };
    this.progress = progress;
    const isForward = copiedBytes >= before.copiedBytes && checkedBytes >= before.checkedBytes;
    if (!isForward || totalBytes !== before.totalBytes || Math.max(copiedBytes, checkedBytes) > totalBytes)
      this.#fail(`reports ${JSON.stringify(progress)} after ${JSON.stringify(before)}`);
  };

  /** Call this once the attempt has had time to finish and to close its files. */
  checkEnded(): void {
    if (this.#machine.isStopped) return;
    if (this.outcome === null) this.#fail(`never ends; its fault struck at ${this.faultAt}`);
    if (this.#disk.openFiles > 0)
      this.#fail(`leaves ${this.#disk.openFiles} files open; its fault struck at ${this.faultAt}`);
  }

  /** The copy must be refused, and must leave the foreign file alone. */
  #judgeRefusal(disk: Disk, foreign: string, outcome: Outcome<T>): void {
    if (outcome.ok || !(outcome.error instanceof EnvelopeError) || outcome.error.code !== 'EXISTS')
      this.#fail(`is not refused by ${foreign}: ${outcome.ok ? 'it is made' : outcome.error.stack}`);
    if (disk.exists(foreign)) this.removeForeignFiles();
    else this.#fail(`has removed ${foreign}`);
  }

  #judge(outcome: Outcome<T>): void {
    if (outcome.ok) {
      if (this.#reason !== null && this.fault === 'stop' && this.#eventsSinceStop > 0)
        this.#fail(`continued after its cancellation at ${this.faultAt}`);
      return;
    }
    const { error } = outcome;
    if (error.name === 'SimCrash') return;
    if (this.damaged !== null && error instanceof CorruptionError && error.path === this.damaged) return;
    if (this.#reason === null) this.#fail(`has failed: ${error.stack ?? error.message}`);
    else if (!error.message.includes(this.#reason.message))
      this.#fail(`failed with '${this.#reason.message}', but reports ${error.stack}`);
  }

  #onOperation(operation: string, path: string, bytes: number): void {
    this.#countInEvent(this.isOffline && operation === 'view' ? 0 : bytes);
    this.#operations++;
    if (operation === 'makeDirectory') this.hasBegun = true;
    if (operation === 'renameDirectory' || (operation === 'remove' && path.endsWith(INCOMPLETE)))
      this.#isNamed = true;
    const isRead = operation === 'open' || operation === 'view';
    if (this.fault === 'no-links' && operation === 'link') this.#throw(operation, path, 'EXDEV');
    if (isRead && path === this.#unreadable) this.#throw(operation, path, 'EIO');
    const isLate = this.#strikesAt === 0;
    if (this.#reason !== null || this.#operations < this.#strikesAt) return;
    if (isLate && (!this.#isNamed || operation !== 'syncDirectory')) return;
    if (this.fault === 'stop') this.#stop(`${operation} ${path}`);
    if (this.fault === 'failure') this.#throw(operation, path, 'EIO');
    if (this.fault === 'no-space' && operation === 'append') this.#throw(operation, path, 'ENOSPC');
    if (this.fault === 'reads' && isRead) {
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
      this.#fail(`reads and writes ${this.#bytesInEvent} bytes without yielding`);
  }

  #stop(where: string): void {
    this.faultAt = where;
    this.#reason = new EnvelopeError('ABORTED', 'the copy was cancelled');
  }

  #throw(operation: string, path: string, errno: string): never {
    this.faultAt ??= `${operation} ${path}`;
    const error = new DiskError(operation, path, errno, 'injected');
    this.#reason ??= error;
    throw error;
  }

  #fail(what: string): void {
    this.#machine.fail(`the copy ${this.path} ${what}`);
  }
}

function occupy(disk: Disk, path: string): void {
  const directory = path.slice(0, path.lastIndexOf('/'));
  if (directory !== '') disk.makeDirectory(directory);
  disk.create(path).close();
}
