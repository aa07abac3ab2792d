/**
 * Checks how a new, roomy store paces its writes: a few KiB per turn of the event loop, and none while the disk is full.
 * The waiting writes must be bounded and counted. `EngineClient` checks their order.
 */
import { expectEqual } from '../storage/ordered_model.ts';
import { codeOf, type EngineClient, errorOf } from './engine_client.ts';

const WRITES = 30;
const VALUE_BYTES = 1000;
/** These limits are in docs/embedding.md. */
const TURN_BYTES = 8 * 1024;
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
const FULL_MS = 3000;
/** The store checks for space once a second. */
const RETRY_MS = 1100;

export function checkWritePace(client: EngineClient): void {
  const pace = new WritePace(client);
  pace.checkTurns();
  if (client.run.random.chance(500)) pace.checkFullDisk();
}

class WritePace {
  readonly #client: EngineClient;
  #called = 0;
  #executed = 0;

  constructor(client: EngineClient) {
    this.#client = client;
  }

  checkTurns(): void {
    const { machine, random } = this.#client.run;
    machine.guarded(() => {
      for (let count = 0; count < WRITES; count++) this.#write(0);
      const bytes = this.#executed * VALUE_BYTES;
      if (bytes <= TURN_BYTES - 2 * VALUE_BYTES || bytes >= TURN_BYTES + VALUE_BYTES)
        machine.fail(`one turn executes ${bytes} bytes`);
      const { waitingWrites, stalls } = this.#client.engine.statistics();
      expectEqual(
        'waiting writes and stalls after one turn',
        [waitingWrites, stalls],
        [WRITES - this.#executed, 0],
      );
    });
    machine.pass(20_000);
    machine.guarded(() => {
      for (let count = 0; count < WRITES; count++) this.#write(random.below(3));
    });
    machine.pass(50_000);
    machine.guarded(() => expectEqual('executed writes', this.#executed, this.#called));
  }

  checkFullDisk(): void {
    const { engine } = this.#client;
    const { machine } = this.#client.run;
    machine.disk.fill(0);
    // The log and the memtables still have some room.
    for (let rounds = 0; rounds < 1000 && engine.statistics().stalls === 0; rounds++) {
      machine.guarded(() => this.#write(0));
      machine.pass(10_000);
    }
    const executed = this.#executed;
    const outcomes: string[] = [];
    machine.guarded(() => {
      expectEqual('the engine reports a full disk', engine.outOfSpace !== null, true);
      this.#write(0);
      for (let count = 0; count < 2; count++)
        engine.writeDecided(
          () => null,
          'buffered',
          (outcome) => outcomes.push(codeOf(errorOf(outcome))),
          WAITING_BYTES_MAX / 2,
        );
      expectEqual('writes beyond the waiting limit', outcomes, ['NO_SPACE']);
    });
    machine.pass(FULL_MS * 1000);
    const { stalls, stalledMs } = engine.statistics();
    if (stalls !== 1 || Math.abs(stalledMs - FULL_MS) >= 100)
      machine.fail(`a full disk counts as ${stalls} stalls of ${stalledMs} ms`);
    machine.guarded(() => expectEqual('executed writes on a full disk', this.#executed, executed));
    machine.disk.restoreSpace();
    machine.pass(RETRY_MS * 1000);
    const totalMs = engine.statistics().stalledMs;
    if (totalMs < stalledMs || totalMs > FULL_MS + RETRY_MS + 100)
      machine.fail(`the stall is counted as ${totalMs} ms`);
    machine.guarded(() =>
      expectEqual(
        'writes after space returns',
        [this.#executed, outcomes],
        [this.#called, ['NO_SPACE', 'success']],
      ),
    );
    machine.pass(FULL_MS * 1000);
    machine.guarded(() =>
      expectEqual('the stalled time after the stall', engine.statistics().stalledMs, totalMs),
    );
  }

  /** Sends one write and then `followers` more, each from the callback of the one before. */
  #write(followers: number): void {
    this.#called++;
    this.#client.putUnique('buffered', VALUE_BYTES, () => {
      this.#executed++;
      if (followers > 0) this.#write(followers - 1);
    });
  }
}
