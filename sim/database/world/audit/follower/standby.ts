/** A standby of the audited world: a server or up to three nodes, each with a reader. Some runs end with its promotion. */

import { setWitness, type Witness } from '../../../../../src/base/witness.ts';
import type { Request } from '../../../model/request.ts';
import { PORT } from '../../members.ts';
import { readsOfAll } from '../../oracle/reads_of_all.ts';
import { type Actor, repeat } from '../../profiles/profile.ts';
import type { ContinuousBackup } from '../history/continuous_backup.ts';
import { advanceUntil } from '../wire.ts';
import type { AuditedWorkload } from '../workload.ts';
import { Promotion } from './promotion.ts';
import { StandbyMachine } from './standby_machine.ts';
import { StandbyReader } from './standby_reader.ts';

/** 0 stands for a standalone server. */
const SIZES = [0, 0, 1, 2, 3];
const PROMOTION_PERMILLE = 600;
/** A reader sends a pipeline once in so many times `requestMs`. */
const READER_REQUESTS = 10;
const ATTEMPTS_MAX = 20;
const PATIENCE_MS = 2000;

export class Standby implements Actor {
  readonly #workload: AuditedWorkload;
  readonly #machines: readonly StandbyMachine[];
  readonly #readers: readonly StandbyReader[];
  readonly #stopReading: () => void;
  #isPromoted: boolean;

  constructor(workload: AuditedWorkload, history: ContinuousBackup | null) {
    const { audit } = workload;
    const { world, oracle, options } = audit;
    const random = world.random.fork('standby');
    const size = random.pick(SIZES);
    const hosts = Array.from({ length: Math.max(1, size) }, (_none, at) => `standby${at + 1}`);
    const peers = hosts.slice(0, size).map((host) => ({ host, port: PORT }));
    this.#workload = workload;
    this.#machines = hosts.map((host) => new StandbyMachine(host, { audit, history, peers }));
    this.#readers = this.#machines.map((machine) => new StandbyReader(audit, machine));
    // A general world goes on to check that the cluster takes writes, and is idle.
    this.#isPromoted = world.options.profile !== undefined && random.chance(PROMOTION_PERMILLE);
    this.#stopReading = repeat(world, READER_REQUESTS * options.requestMs, () => {
      for (const reader of this.#readers) reader.step();
    });
    // The standby's nodes have logs of their own, which are not the oracle's.
    const isRunning = (): boolean =>
      this.#machines.some(({ following }) => following.machine.process.isRunning);
    setWitness(unless(isRunning, oracle.commitOrder));
  }

  get features(): string[] {
    const isOfHistory = this.#machines.some(({ following }) => following.history !== null);
    return [`standby of a ${isOfHistory ? 'history' : 'cluster'}`];
  }

  get operations(): number {
    return this.#readers.reduce((sum, { checked }) => sum + checked, 0);
  }

  onCalm(): void {
    this.#stopReading();
    for (const reader of this.#readers) reader.leave();
    for (const { following } of this.#machines) following.onCalm();
  }

  finish(): void {
    const haveCaughtUp = this.#machines.map(({ following }) => following.catchUp());
    for (const [at, hasCaughtUp] of haveCaughtUp.entries()) if (hasCaughtUp) this.#readAll(at);
    this.#isPromoted &&= !haveCaughtUp.includes(false) && !this.#workload.audit.world.atlas.isAnyInjured;
    if (!this.#isPromoted) this.#shutDown();
  }

  afterBlackout(): void {
    if (!this.#isPromoted) return;
    new Promotion(this.#workload, this.#machines).run();
    this.#shutDown();
  }

  #readAll(at: number): void {
    const [{ world, oracle }, reader] = [this.#workload.audit, this.#readers[at]];
    // The lag that a bounded read accepts is not known here.
    let left: readonly Request[] = readsOfAll(oracle).filter(({ level }) => level === undefined);
    for (let attempt = 1; left.length > 0 && !world.failed; attempt++) {
      const open = reader.ask(left);
      advanceUntil(world, PATIENCE_MS, () => !reader.isWaiting);
      reader.leave();
      left = [...open];
      if (left.length > 0 && attempt === ATTEMPTS_MAX)
        this.#machines[at].following.fail(`has caught up, but does not answer ${JSON.stringify(left[0])}`);
      if (left.length > 0) world.advance(PATIENCE_MS / 10);
    }
  }

  #shutDown(): void {
    for (const { following } of this.#machines) following.shutDown();
  }
}

/** A witness that passes its reports on, except while the condition holds. */
function unless(condition: () => boolean, witness: Witness): Witness {
  return new Proxy(witness, {
    get: (_witness, name: keyof Witness) => (condition() ? () => false : witness[name].bind(witness)),
  });
}
