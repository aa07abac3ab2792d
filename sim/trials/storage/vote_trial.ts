/**
 * Term and vote alone, on a simulated disk, through many short lives: saves, syncs that fail, at a start as well, kills and
 * crashes at any moment. What a start finds must not be older than what was durable, nor than what an earlier start has
 * handed out. A trial ends in damage: with one of the two copies harmed nothing may be lost, with both the start must be
 * refused, or have lost nothing either.
 */
import { CorruptionError, DiskError } from '../../../src/base/errors.ts';
import type { HardState } from '../../../src/raft/output.ts';
import { HardStateFile } from '../../../src/replica/hard_state_file.ts';
import type { SimRandom } from '../../env/random.ts';
import { LoneMachine } from './lone_machine.ts';

const TRIALS = 20;
const LIVES_MAX = 6;
const SAVES_MAX = 2;
const FAILED_SYNC_PERMILLE = 200;
const FAILED_START_PERMILLE = 100;
const NODES = 5;
const SYNC_US = { min: 100, max: 3000 };
const OPENING_US = 1_000_000;
const COPIES = ['/data/vote-a', '/data/vote-b'] as const;

/** Runs some trials; what went wrong, or null. */
export function tryVotes(random: SimRandom): string | null {
  for (let trial = 0; trial < TRIALS; trial++) {
    const problem = new VoteTrial(random.fork(`trial ${trial}`)).run();
    if (problem !== null) return problem;
  }
  return null;
}

class VoteTrial {
  readonly #random: SimRandom;
  readonly #machine: LoneMachine;
  #term = 0;
  #savesInFlight = 0;
  /** The last life ended in the middle of a save, or with one that failed: one copy may be torn. */
  #isInterrupted = false;
  #saveHasFailed = false;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#machine = new LoneMachine({ random, name: 'vote', faults: { syncUs: SYNC_US } });
  }

  run(): string | null {
    let durable: HardState = { term: 0, vote: null };
    for (let lives = this.#random.between(1, LIVES_MAX); lives > 0; lives--) {
      if (this.#random.chance(FAILED_START_PERMILLE)) this.#startInVain();
      const file = this.#open();
      if (file instanceof Error) return `it does not open: ${file.message}`;
      if (isOlder(file.initial, durable))
        return `${show(durable)} was durable; a start finds ${show(file.initial)}`;
      this.#live(file);
      ({ durable } = file);
      this.#end();
    }
    return this.#checkDamaged(durable);
  }

  #open(): HardStateFile | Error {
    let opened: HardStateFile | Error | null = null;
    const { clock } = this.#machine;
    const disk = this.#machine.disk.attach(this.#machine.process);
    this.#machine.process.run(() =>
      HardStateFile.open({ disk, clock, directory: '/data', group: 1, node: 1 }, (outcome) => {
        opened = outcome.ok ? outcome.value : outcome.error;
      }),
    );
    const end = this.#machine.scheduler.nowUs + OPENING_US;
    while (opened === null && this.#machine.scheduler.stepUntil(end)) {
      // Until it is open.
    }
    return opened ?? new Error('not in time');
  }

  #startInVain(): void {
    const seen = this.#random.pick(['at-crash', 'at-once'] as const);
    this.#machine.disk.failSync({ after: this.#random.between(1, 5), seen });
    const file = this.#open();
    if (file instanceof Error && !(file instanceof DiskError)) throw file;
    this.#end();
  }

  #live(file: HardStateFile): void {
    const random = this.#random;
    this.#term = Math.max(this.#term, file.initial.term);
    // A life that changes nothing rests on what it has found.
    if (random.chance(300)) return;
    if (random.chance(FAILED_SYNC_PERMILLE)) {
      this.#machine.disk.failSync({ kind: 'vote', after: random.between(1, 3), seen: 'at-crash' });
    }
    for (let saves = random.between(0, SAVES_MAX); saves > 0 && !this.#saveHasFailed; saves--) {
      this.#term++;
      const vote = random.chance(300) ? null : random.between(1, NODES);
      this.#savesInFlight++;
      this.#machine.process.run(() =>
        file.save({ term: this.#term, vote }, (error) => {
          this.#savesInFlight--;
          if (error !== null) this.#saveHasFailed = true;
        }),
      );
      this.#machine.scheduler.runUntil(this.#machine.scheduler.nowUs + random.below(2 * SYNC_US.max));
    }
  }

  #end(): void {
    this.#machine.process.crash();
    this.#isInterrupted = this.#savesInFlight > 0 || this.#saveHasFailed;
    this.#saveHasFailed = false;
    this.#savesInFlight = 0;
    if (this.#random.chance(500)) this.#machine.disk.crash();
    this.#machine.disk.heal();
    this.#machine.process.restart();
  }

  #checkDamaged(durable: HardState): string | null {
    const harmed = this.#random.chance(300) ? COPIES : [this.#random.pick(COPIES)];
    // What a kill has left in memory is not there for ever.
    this.#machine.disk.crash();
    for (const path of harmed) {
      const size = this.#machine.disk.sizeOf(path);
      if (size > 0) this.#machine.disk.flipByte(path, size - 1 - this.#random.below(Math.min(size, 48)));
    }
    const file = this.#open();
    if (!(file instanceof Error)) {
      if (!isOlder(file.initial, durable)) return null;
      return `${harmed.join(' and ')} harmed: ${show(durable)} was durable; a start finds ${show(file.initial)}`;
    }
    if (file instanceof CorruptionError && (harmed.length > 1 || this.#isInterrupted)) return null;
    return `${harmed.join(' and ')} harmed: it does not open: ${file.message}`;
  }
}

function isOlder(found: HardState, durable: HardState): boolean {
  if (found.term !== durable.term) return found.term < durable.term;
  return durable.vote !== null && found.vote !== durable.vote;
}

function show({ term, vote }: HardState): string {
  return `term ${term} with vote ${vote}`;
}
