/**
 * How an embedded store paces its writes: some KiB in a turn of the event loop, none while the disk is full, and always in the
 * order of their calls, also of those that are made when another one is told its end. What waits is bounded, and counted.
 */
import type { EnvelopeError, Outcome } from '../../../src/base/errors.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import type { Engine } from '../../../src/embedded/engine.ts';
import type { Write } from '../../../src/kv/request.ts';
import type { Result } from '../../../src/kv/result.ts';
import type { SimRandom } from '../../env/random.ts';
import { StoreMachine } from '../storage/store_machine.ts';
import { openEngine } from './open_engine.ts';

const WRITES = 30;
const VALUE_BYTES = 1000;
/** Carried out within the calls: see docs/embedding.md. */
const TURN_BYTES = 8 * 1024;
const FULL_MS = 3000;
/** The store looks each second whether there is space. */
const RETRY_MS = 1100;
/** More may not wait while there is none. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;

/** What went wrong, or null. */
export function tryWritePace(random: SimRandom): string | null {
  const machine = new StoreMachine(random);
  const store = { memtableBytes: 1 << 17 };
  const engine = openEngine(machine, { bufferedMs: 1, segmentBytes: 1 << 16, store });
  if (engine === null) return machine.failure;
  const trial = new WritePaceTrial(random, machine, engine);
  for (const part of random.chance(500)
    ? [trial.tryTurns, trial.tryFullDisk]
    : [trial.tryWithin, trial.tryTurns]) {
    if (machine.failure === null) part();
  }
  return machine.failure;
}

class WritePaceTrial {
  readonly #random: SimRandom;
  readonly #machine: StoreMachine;
  readonly #engine: Engine;
  #called = 0;
  #carriedOut = 0;

  constructor(random: SimRandom, machine: StoreMachine, engine: Engine) {
    this.#random = random;
    this.#machine = machine;
    this.#engine = engine;
  }

  #pass(ms: number): void {
    const { scheduler } = this.#machine;
    scheduler.runUntil(scheduler.nowUs + ms * 1000);
  }

  #expect(what: string, isRight: boolean): void {
    if (!isRight) this.#machine.fail(what);
  }

  /** Buffered: it is told when it is carried out. */
  #write(followers: number): void {
    const number = ++this.#called;
    const write: Write = {
      type: 'set',
      bucket: 'b',
      key: utf8(`k${number}`),
      value: new Uint8Array(VALUE_BYTES),
    };
    this.#engine.write(write, 'buffered', (outcome) => {
      this.#expect(`write ${number} is refused`, outcome.ok);
      this.#expect(
        `write ${number} is carried out as the ${this.#carriedOut + 1}th`,
        number === ++this.#carriedOut,
      );
      if (followers > 0) this.#write(followers - 1);
    });
  }

  readonly tryTurns = (): void => {
    this.#machine.guarded(() => {
      for (let count = 0; count < WRITES; count++) this.#write(0);
      const bytes = this.#carriedOut * VALUE_BYTES;
      const isRight = bytes > TURN_BYTES - 2 * VALUE_BYTES && bytes < TURN_BYTES + VALUE_BYTES;
      this.#expect(`a turn carries out ${bytes} bytes`, isRight);
      const { waitingWrites, stalls } = this.#engine.statistics();
      this.#expect(
        `${waitingWrites} writes wait for their turn`,
        waitingWrites === this.#called - this.#carriedOut,
      );
      this.#expect('writes that wait for their turn count as stalled', stalls === 0);
    });
    this.#pass(20);
    this.#machine.guarded(() => {
      for (let count = 0; count < WRITES; count++) this.#write(this.#random.below(3));
    });
    this.#pass(50);
    this.#expect('writes wait for no reason', this.#called === this.#carriedOut);
  };

  /** What a decision calls for is refused, and so is the decision. */
  readonly tryWithin = (): void => {
    const told: string[] = [];
    const tell = (error: Error | null): void => {
      told.push(error === null ? 'done' : (error as EnvelopeError).code);
    };
    const onOutcome = (outcome: Outcome<Result>): void => tell(outcome.ok ? null : outcome.error);
    const engine = this.#engine;
    const calls = [
      () => engine.afterWrites(tell),
      () => engine.flush(tell),
      () => engine.compact(tell),
      () => engine.writeDecided(() => null, 'sync', onOutcome),
    ];
    for (const call of calls) {
      const decide = (): null => {
        call();
        return null;
      };
      this.#machine.guarded(() => engine.writeDecided(decide, 'buffered', onOutcome));
    }
    this.#pass(20);
    this.#expect(
      `calls within decisions end with ${told}`,
      told.join() === 'INVALID,'.repeat(8).slice(0, -1),
    );
  };

  readonly tryFullDisk = (): void => {
    const { disk } = this.#machine;
    const engine = this.#engine;
    disk.fill(0);
    // The log has some room left, and so have memtables.
    for (let rounds = 0; rounds < 1000 && engine.statistics().stalls === 0; rounds++) {
      this.#machine.guarded(() => this.#write(0));
      this.#pass(10);
    }
    this.#expect('a full disk is not told', engine.outOfSpace !== null);
    const waiting = this.#called;
    this.#machine.guarded(() => this.#write(0));
    const outcomes: string[] = [];
    const ask = (heldBytes: number): void =>
      engine.writeDecided(
        () => null,
        'buffered',
        (outcome) => outcomes.push(outcome.ok ? 'done' : (outcome.error as EnvelopeError).code),
        heldBytes,
      );
    this.#machine.guarded(() => ask(WAITING_BYTES_MAX / 2));
    this.#machine.guarded(() => ask(WAITING_BYTES_MAX / 2));
    this.#expect(`what is too much to wait ends with ${outcomes}`, outcomes.join() === 'NO_SPACE');
    this.#pass(FULL_MS);
    const { stalls, stalledMs } = engine.statistics();
    this.#expect(`${stalls} stalls of ${stalledMs} ms`, stalls === 1 && Math.abs(stalledMs - FULL_MS) < 100);
    this.#expect('a write is carried out while there is no space', this.#carriedOut <= waiting);
    disk.restoreSpace();
    this.#pass(RETRY_MS);
    this.#expect(`what has waited ends with ${outcomes}`, outcomes.join() === 'NO_SPACE,done');
    this.#expect('writes wait although there is space', this.#called === this.#carriedOut);
    const after = engine.statistics().stalledMs;
    this.#pass(FULL_MS);
    const isOver =
      engine.statistics().stalledMs === after && after >= stalledMs && after <= FULL_MS + RETRY_MS + 100;
    this.#expect(`${after} ms of stalls, and they go on`, isOver);
  };
}
