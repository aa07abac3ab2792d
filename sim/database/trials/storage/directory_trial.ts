/**
 * Creates files in new, nested directories while other syncs of these directories are in flight, fail, or run out of space or
 * descriptors. Every sync must call back once. A file whose sync succeeded must survive the worst power loss, and after a
 * shortage that lost nothing, new files must succeed again.
 */
import { DiskError } from '../../../../src/base/errors.ts';
import { DirectorySync } from '../../../../src/io/directory_sync.ts';
import { replaceFile } from '../../../../src/io/replace_file.ts';
import { SimRandom } from '../../../env/random.ts';
import { StoreMachine, SYNC_US } from './store_machine.ts';

const TRIALS = 10;
const STEPS = 12;
/** No directory contains another: a failed sync of a parent may lose a child that another `DirectorySync` looks after. */
const DIRECTORIES = ['/a/b/c', '/a/b/d', '/a/e', '/f/g'];
const REPLACED = '/h/i';
const FAULTS = ['none', 'failed sync', 'space-at-sync', 'descriptors'] as const;

export function tryDirectories(random: SimRandom): string | null {
  for (let trial = 0; trial < TRIALS; trial++) {
    const problem = new DirectoryTrial(random.fork(`trial ${trial}`)).run();
    if (problem !== null) return problem;
  }
  return null;
}

class DirectoryTrial {
  readonly #random: SimRandom;
  readonly #machine: StoreMachine;
  readonly #disk;
  readonly #syncs = new Map<string, DirectorySync>();
  /** How each file's sync ended. Undefined while it is in flight. */
  readonly #outcomes = new Map<string, Error | null | undefined>();

  constructor(random: SimRandom) {
    this.#random = random;
    this.#machine = new StoreMachine(random);
    this.#disk = this.#machine.seams.disk;
  }

  run(): string | null {
    const [random, machine] = [this.#random, this.#machine];
    const fault = random.pick(FAULTS);
    const faultStep = random.below(STEPS);
    for (let step = 0; step < STEPS; step++) {
      machine.guarded(() => this.#create(random.pick(DIRECTORIES), `file-${step}`));
      if (step === faultStep && fault === 'failed sync')
        machine.disk.failSync({ after: random.between(1, 4), seen: 'at-crash' });
      else if (step === faultStep && fault !== 'none' && fault !== 'failed sync') machine.disk.lack(fault);
      machine.pass(random.below(2 * SYNC_US.max));
      if (random.chance(500)) machine.disk.restoreSpace();
    }
    machine.disk.restoreSpace();
    this.#settle();
    if (fault === 'none' || fault === 'descriptors') this.#checkRecovered(fault === 'none');
    return machine.failure;
  }

  #create(directory: string, name: string): void {
    const disk = this.#disk;
    const path = `${directory}/${name}`;
    const sync = this.#syncs.get(directory) ?? new DirectorySync(disk, directory);
    this.#syncs.set(directory, sync);
    const { losses } = sync;
    try {
      disk.makeDirectory(directory);
      disk.create(path).close();
    } catch (error) {
      if (error instanceof DiskError) return;
      throw error;
    }
    const done = this.#expect(path);
    // Writers sync a file's contents first, so its directory's sync may come much later.
    this.#machine.clock.after(this.#random.below(4), () => sync.sync(done, losses));
  }

  /** Returns the callback for a file's sync. */
  #expect(path: string): (error: Error | null) => void {
    this.#outcomes.set(path, undefined);
    return (error) => {
      if (this.#outcomes.get(path) !== undefined) this.#machine.fail(`the sync of ${path} called back twice`);
      this.#outcomes.set(path, error);
      if (error !== null) return;
      const survivor = new StoreMachine(new SimRandom('survivor'), this.#machine);
      if (!survivor.disk.files().includes(path)) this.#machine.fail(`${path} was synced, but is not durable`);
    };
  }

  #settle(): void {
    this.#machine.waitFor('all syncs', () => ![...this.#outcomes.values()].includes(undefined));
  }

  #checkRecovered(hadNoFault: boolean): void {
    const machine = this.#machine;
    if (!hadNoFault) this.#outcomes.clear();
    machine.guarded(() => {
      for (const directory of DIRECTORIES) this.#create(directory, 'last');
      this.#disk.makeDirectory(REPLACED);
      replaceFile(this.#disk, REPLACED, 'small', Uint8Array.of(1), this.#expect(`${REPLACED}/small`));
    });
    this.#settle();
    for (const [path, error] of this.#outcomes)
      if (error instanceof Error)
        machine.fail(`the sync of ${path} failed on a healthy disk: ${error.message}`);
  }
}
