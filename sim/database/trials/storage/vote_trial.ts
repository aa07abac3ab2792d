/**
 * Tests the file that stores the term and vote, over many short lives with failed syncs, kills and power losses. A start must
 * never find an older state than was durable, or than an earlier start returned. Finally the copies are corrupted. With one
 * corrupt copy nothing may be lost. With two, the start must either be refused or lose nothing.
 */
import { CorruptionError, DiskError } from '../../../../src/base/errors.ts';
import { OLDEST_PEER_REVISION, PEER_REVISION } from '../../../../src/base/peer_revision.ts';
import type { HardState } from '../../../../src/raft/output.ts';
import { HardStateFile } from '../../../../src/replica/hard_state_file.ts';
import type { SimRandom } from '../../../env/random.ts';
import { StoreMachine } from './store_machine.ts';

const TRIALS = 60;
const LIVES_MAX = 6;
const SAVES_MAX = 2;
const FAILED_SYNC_PERMILLE = 200;
const FAILED_START_PERMILLE = 100;
const NODES = 5;
const SYNC_US = { min: 100, max: 3000 };
const COPIES = ['/data/vote-a', '/data/vote-b'] as const;
const OTHER_FIELD_PERMILLE = 400;

type Saved = (error: Error | null) => void;

const OTHER_FIELDS: readonly ((file: HardStateFile, done: Saved) => void)[] = [
  (file, done) => file.saveHold(OLDEST_PEER_REVISION, done),
  (file, done) => file.saveMark(PEER_REVISION, done),
];

export function tryVotes(random: SimRandom): string | null {
  for (let trial = 0; trial < TRIALS; trial++) {
    const problem = new VoteTrial(random.fork(`trial ${trial}`)).run();
    if (problem !== null) return problem;
  }
  return null;
}

class VoteTrial {
  readonly #random: SimRandom;
  readonly #machine: StoreMachine;
  #term = 0;
  /** The newest state whose save has succeeded. */
  #saved: HardState = { term: 0, vote: null };
  #savesInFlight = 0;
  /** The process stopped during a save or after a failed one, so one of the two stored copies may be torn. */
  #isInterrupted = false;
  #saveHasFailed = false;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#machine = new StoreMachine(random, { syncUs: SYNC_US });
  }

  run(): string | null {
    let durable: HardState = { term: 0, vote: null };
    for (let lives = this.#random.between(1, LIVES_MAX); lives > 0; lives--) {
      if (this.#random.chance(FAILED_START_PERMILLE)) this.#failStart();
      const file = this.#open();
      if (file instanceof Error) return `the vote does not open: ${file.message}`;
      if (isOlder(file.initial, durable))
        return `${show(durable)} was durable; a start finds ${show(file.initial)}`;
      this.#live(file);
      durable = isOlder(file.durable, this.#saved) ? this.#saved : file.durable;
      this.#end();
    }
    return this.#checkDamaged(durable);
  }

  #open(): HardStateFile | Error {
    const opened = this.#machine.open<HardStateFile>((seams, done) =>
      HardStateFile.open({ ...seams, directory: '/data', group: 1, node: 1 }, done),
    );
    if (opened === null) throw new Error(this.#machine.failure ?? 'the machine has stopped');
    return opened;
  }

  #failStart(): void {
    const seen = this.#random.pick(['at-crash', 'at-once'] as const);
    this.#machine.disk.failSync({ after: this.#random.between(1, 5), seen });
    const file = this.#open();
    if (file instanceof Error && !(file instanceof DiskError)) throw file;
    this.#end();
  }

  #live(file: HardStateFile): void {
    const random = this.#random;
    this.#term = Math.max(this.#term, file.initial.term);
    // Sometimes save nothing before the next crash. Opening the file must then have made its state durable.
    if (random.chance(300)) return;
    if (random.chance(FAILED_SYNC_PERMILLE)) {
      this.#machine.disk.failSync({ kind: 'vote', after: random.between(1, 3), seen: 'at-crash' });
    }
    for (let saves = random.between(0, SAVES_MAX); saves > 0 && !this.#saveHasFailed; saves--) {
      this.#term++;
      const vote = random.chance(300) ? null : random.between(1, NODES);
      const state = { term: this.#term, vote };
      this.#save((done) => file.save(state, done), state);
      // The file's other fields change at any moment.
      if (random.chance(OTHER_FIELD_PERMILLE) && !this.#saveHasFailed)
        this.#save((done) => random.pick(OTHER_FIELDS)(file, done), state);
    }
  }

  /** @param state Is durable once the save has succeeded. */
  #save(begin: (done: Saved) => void, state: HardState): void {
    const { process, scheduler } = this.#machine;
    this.#savesInFlight++;
    process.run(() =>
      begin((error) => {
        this.#savesInFlight--;
        if (error !== null) this.#saveHasFailed = true;
        else if (isOlder(this.#saved, state)) this.#saved = state;
      }),
    );
    scheduler.runUntil(scheduler.nowUs + this.#random.below(2 * SYNC_US.max));
  }

  #end(): void {
    this.#isInterrupted = this.#savesInFlight > 0 || this.#saveHasFailed;
    this.#saveHasFailed = false;
    this.#savesInFlight = 0;
    this.#machine.restart(this.#random.pick(['kill', 'power loss']));
  }

  #checkDamaged(durable: HardState): string | null {
    const harmed = this.#random.chance(300) ? COPIES : [this.#random.pick(COPIES)];
    // Drop the unsynced data that survived a kill.
    this.#machine.disk.crash();
    for (const path of harmed) {
      const size = this.#machine.disk.sizeOf(path);
      if (size > 0) this.#machine.disk.flipByte(path, size - 1 - this.#random.below(Math.min(size, 48)));
    }
    const file = this.#open();
    if (!(file instanceof Error)) {
      if (!isOlder(file.initial, durable)) return null;
      return `${harmed.join(' and ')} corrupt: ${show(durable)} was durable; a start finds ${show(file.initial)}`;
    }
    if (file instanceof CorruptionError && (harmed.length > 1 || this.#isInterrupted)) return null;
    return `${harmed.join(' and ')} corrupt: the vote does not open: ${file.message}`;
  }
}

function isOlder(found: HardState, durable: HardState): boolean {
  if (found.term !== durable.term) return found.term < durable.term;
  return durable.vote !== null && found.vote !== durable.vote;
}

function show({ term, vote }: HardState): string {
  return `term ${term} with vote ${vote}`;
}
