/**
 * Promotes the standby while the audited clients write. Its nodes, the tool and the primary's nodes crash meanwhile, and the operator
 * repeats the command until it succeeds.
 *
 * - After a planned switch, the new cluster has every write that the old one has ever executed. The oracle goes on checking the old one's answers.
 * - If the primary is lost, the new cluster has one instant of it, which lacks nothing that a node has shown.
 */

import { EnvelopeError } from '../../../../../src/base/errors.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { nodeSecrets } from '../../../../../src/io/node/secrets.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { NO_JOURNAL } from '../../../../../src/kv/journal.ts';
import { StateMachine } from '../../../../../src/kv/state_machine.ts';
import { promote } from '../../../../../src/standby/promotion/promote.ts';
import type { SimRandom } from '../../../../env/random.ts';
import type { Records } from '../../../model/database.ts';
import { PORT } from '../../members.ts';
import { repeat } from '../../profiles/profile.ts';
import type { WorldState } from '../../state.ts';
import type { Ends } from '../history/entry_order.ts';
import { differencesIn } from '../history/restored_keys.ts';
import { advanceUntil } from '../wire.ts';
import type { AuditedWorkload } from '../workload.ts';
import { covers, describe } from './following.ts';
import { type Life, OutsideMachine } from './outside_machine.ts';
import type { StandbyMachine } from './standby_machine.ts';

const STEP_MS = 20;
const LOAD_MS_MAX = 400;
/** The clients write and machines crash for this long after the first attempt has begun. */
const STORM_MS = 1500;
const WAIT_MS = 5000;
const PATIENCE_MS = 120_000;

export class Promotion {
  readonly #workload: AuditedWorkload;
  readonly #world: WorldState;
  readonly #standbys: readonly StandbyMachine[];
  readonly #random: SimRandom;
  readonly #tool: OutsideMachine;
  readonly #isPrimaryLost: boolean;
  /** Those of the plan, once the tool has succeeded. */
  #positions: Ends | null = null;
  /** The nodes that the operator has not had to leave out. */
  #members: readonly StandbyMachine[];
  #lastError: Error | null = null;

  constructor(workload: AuditedWorkload, standbys: readonly StandbyMachine[]) {
    const { world } = workload.audit;
    this.#workload = workload;
    this.#world = world;
    this.#standbys = standbys;
    this.#members = standbys;
    this.#random = world.random.fork('promotion');
    // The archivers have stopped, so a history would never get the last writes.
    this.#isPrimaryLost =
      standbys.some(({ following }) => following.history !== null) || this.#random.chance(350);
    const explains = (error: Error): boolean => {
      this.#lastError = error;
      // The others have taken new bases since that node's last moment.
      const [, host] = /^(\w+):\d+ lags so far/.exec(error.message) ?? [];
      this.#members = this.#members.filter(({ address }) => address.host !== host);
      return error instanceof EnvelopeError && error.code !== 'ASSERTION';
    };
    this.#tool = new OutsideMachine('promoter', { world, program: (life) => this.#promote(life), explains });
  }

  run(): void {
    const [world, random] = [this.#world, this.#random];
    const primary = world.inService();
    const machines = [this.#tool, ...this.#standbys.map(({ following }) => following.machine)];
    this.#avoidRestoredDeadlines();
    const stopLoad = this.#workload.resume();
    // A node that is cut off lags, so the tool has to carry entries to it.
    const late = random.pick(this.#standbys).address.host;
    if (this.#isPrimaryLost && this.#standbys.length > 1)
      for (const { host } of primary) world.network.block(late, host);
    world.advance(random.below(LOAD_MS_MAX));
    if (this.#isPrimaryLost) for (const machine of primary) world.lifecycle.crash(machine);
    world.note('promotion');
    this.#tool.start();
    const crashPermille = random.pick([0, 30, 100]);
    const stopCrashes = repeat(world, STEP_MS, () => {
      for (const machine of machines) if (random.chance(crashPermille)) machine.crash();
      if (!this.#isPrimaryLost && random.chance(crashPermille / 5))
        world.lifecycle.crash(random.pick(primary));
    });
    const stopRestarts = repeat(world, 3 * STEP_MS, () => this.#restart());
    advanceUntil(world, STORM_MS, () => this.#positions !== null);
    stopCrashes();
    if (!this.#isPrimaryLost) world.advance(random.below(LOAD_MS_MAX));
    stopLoad();
    for (const machine of machines) machine.disk.heal();
    advanceUntil(world, PATIENCE_MS, () => this.#positions !== null);
    stopRestarts();
    this.#tool.process.crash();
    for (const machine of primary) if (!machine.process.alive) world.lifecycle.boot(machine);
    for (const { following } of this.#standbys) following.machine.heal();
    if (this.#positions === null) this.#fail(`does not succeed: ${this.#lastError?.stack}`);
    else this.#check(this.#positions);
  }

  /**
   * If the primary's time has jumped at a start, earlier clocks at the standby count as a correction, and its ticks put off deadlines.
   * The model follows only the primary's log, so such a standby gets the primary's clocks.
   */
  #avoidRestoredDeadlines(): void {
    const primary = this.#world.inService();
    const groups = primary.flatMap(({ node }) => [...(node?.groups.values() ?? [])]);
    if (!groups.some(({ stateMachine }) => stateMachine.state.catalogue.jumps)) return;
    const wallMs = Math.max(...primary.map(({ clock }) => clock.wallMs()));
    for (const { following } of this.#standbys) following.machine.setWallMs(wallMs);
  }

  #restart(): void {
    const world = this.#world;
    if (!this.#tool.process.alive && this.#positions === null) this.#tool.start();
    for (const { following } of this.#standbys)
      if (!following.machine.process.alive) following.machine.start();
    if (this.#isPrimaryLost) return;
    for (const machine of world.inService()) if (!machine.process.alive) world.lifecycle.boot(machine);
  }

  *#promote({ clock, network, random }: Life): Steps<void> {
    const { plan } = yield* promote({
      clock,
      network,
      random,
      secrets: nodeSecrets,
      nodes: [random.pick(this.#members).address],
      without: this.#standbys.filter((one) => !this.#members.includes(one)).map(({ address }) => address),
      primary: this.#world.inService().map(({ host }) => ({ host, port: PORT })),
      isPrimaryLost: this.#isPrimaryLost,
      waitMs: WAIT_MS,
      onProgress: () => {},
    });
    this.#positions = plan.positions;
  }

  #check(positions: Ends): void {
    const [{ order }, { timeline }] = [this.#standbys[0].following, this.#workload.audit.oracle];
    const isOpen = ({ node }: StandbyMachine): boolean => node?.standby === null;
    // The old primary applies the rest of its log once it is back.
    if (!advanceUntil(this.#world, PATIENCE_MS, () => order.knows(positions)))
      this.#fail(`is at ${describe(positions)}, which the primary never had`);
    if (!advanceUntil(this.#world, PATIENCE_MS, () => this.#members.every(isOpen)))
      this.#fail('has made members that do not start');
    const problem = order.problemOf(positions);
    if (problem !== null) this.#fail(`has chosen a moment that ${problem}`);
    for (const { address, shown } of this.#members) {
      const last = shown.at(-1)?.positions ?? [];
      if (!covers(positions, last))
        this.#fail(`is at ${describe(positions)}, but ${address.host} has shown ${describe(last)}`);
    }
    if (this.#isPrimaryLost) sometimes('a standby takes over from a lost primary');
    else sometimes('a standby takes over from a retired primary');
    const records = this.#isPrimaryLost ? order.recordsAt(positions) : timeline.latest.records;
    for (const standby of this.#members) this.#compare(standby, records);
  }

  #compare({ address, node }: StandbyMachine, records: Records): void {
    const groups = [...(node?.groups.values() ?? [])].map(({ store }) => ({
      store,
      machine: new StateMachine(store, NO_JOURNAL),
    }));
    const differences = differencesIn(groups, this.#workload.audit, records);
    if (groups.some(({ machine }) => (machine.shard?.intents.size ?? 0) > 0))
      differences.push('a transaction is open');
    if (differences.length > 0)
      this.#fail(`has made ${address.host} a member, where ${differences.join('; ')}`);
  }

  #fail(what: string): void {
    this.#world.fail(
      'promotion',
      `the promotion ${this.#isPrimaryLost ? 'without' : 'with'} the primary ${what}`,
    );
  }
}
