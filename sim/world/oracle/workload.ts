/**
 * The audited workload: clients that send the generator's requests, and the oracle that checks their answers. After the faults,
 * and again after the blackout, every key is read whole, and those answers are checked like any other.
 */
import { setWitness } from '../../../src/base/witness.ts';
import { DATABASES } from '../../model/command.ts';
import { Generator } from '../../model/generator.ts';
import type { Request } from '../../model/request.ts';
import { FAMILIES } from '../../model/table.ts';
import { advanceUntil } from '../collections/wire.ts';
import type { WorldOptions } from '../options.ts';
import { type Actor, repeat } from '../profiles/profile.ts';
import type { WorldState } from '../state.ts';
import { type Audit, AuditedClient } from './audited_client.ts';
import { Oracle } from './oracle.ts';

const STEP_MS = 2;
const ATTEMPTS_MAX = 20;
const PATIENCE_MS = 20_000;

export class AuditedWorkload implements Actor {
  readonly audit: Audit;
  readonly #clients: readonly AuditedClient[];
  readonly #reader: AuditedClient;
  readonly #stopStorm: () => void;

  constructor(world: WorldState) {
    const { options, scheduler } = world;
    const { clients = 0, families } = options.audit ?? {};
    const others = options.clients + options.explorers;
    const oracle = new Oracle({
      nowUs: () => scheduler.nowUs,
      fail: (message) => world.fail('oracle', message),
      ageFactor: ageFactorOf(options),
    });
    const without = others > 0 ? (['flushes-all'] as const) : [];
    const generator = new Generator({
      random: world.random.fork('generator'),
      latest: oracle.latest,
      without,
      families,
    });
    this.audit = { world, oracle, generator };
    world.invariants.areValuesUnique = false;
    setWitness(oracle.commitOrder);
    this.#clients = Array.from(
      { length: clients },
      (_none, at) => new AuditedClient(this.audit, others + at + 1),
    );
    this.#reader = new AuditedClient(this.audit, 0, 'reader');
    this.#stopStorm = repeat(world, STEP_MS, (nowMs) => {
      for (const client of this.#clients) client.step(nowMs);
    });
  }

  get operations(): number {
    return this.audit.oracle.checked;
  }

  onCalm(): void {
    this.#stopStorm();
    for (const client of this.#clients) client.leave();
  }

  finish(): void {
    this.#readAll();
  }

  afterBlackout(): void {
    this.#readAll();
  }

  #readAll(): void {
    const { world, oracle } = this.audit;
    const reads = oracle
      .latest()
      .all()
      .flatMap((stored) => {
        const dump =
          FAMILIES.find((family) => family.type === stored.type && family.dump)?.dump?.(stored) ?? [];
        return [['PEXPIRETIME', stored.key], ...dump].map((action) => ({
          database: stored.database,
          action,
        }));
      });
    let left: Request[] = [...DATABASES.map((database) => ({ database, action: ['KEYS', '*'] })), ...reads];
    for (let attempt = 1; left.length > 0 && !world.failed; attempt++) {
      const machines = world.inService();
      const calls = this.#reader.ask(machines[attempt % machines.length].id, left);
      advanceUntil(world, PATIENCE_MS, () => this.#reader.isIdle);
      this.#reader.leave();
      const open = calls.filter(({ end }) => end === null);
      left = open.map(({ request }) => request);
      if (left.length === 0) return;
      if (attempt === ATTEMPTS_MAX) world.fail('liveness', `the calm has no answer to ${open[0]}`);
      world.advance(world.options.timing.electionTimeoutMs);
    }
  }
}

function ageFactorOf({ faults, surroundings }: WorldOptions): number {
  const mayStop = faults.driftEveryMs + faults.freezeEveryMs + faults.frozenLeaderEveryMs > 0;
  return mayStop ? Number.POSITIVE_INFINITY : 1 + (3 * surroundings.clockDriftPpm) / 1e6;
}
