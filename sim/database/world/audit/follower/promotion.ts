/**
 * Promotes the standby while the audited clients write. Its nodes, the tool and the primary's nodes crash meanwhile, and the operator
 * repeats the command until it succeeds. In a disaster the link between the regions is cut, and the primary is down or goes on alone.
 *
 * - After a planned switch, the new cluster has every write that the old one has ever executed. The oracle goes on checking the old one's answers.
 * - If the primary is lost, the new cluster has one instant of it, which lacks nothing that a node has shown.
 * - From its first node on, the new cluster is held to the model (`successor.ts`).
 */

import { EnvelopeError } from '../../../../../src/base/errors.ts';
import { sometimes } from '../../../../../src/base/rare.ts';
import { nodeSecrets } from '../../../../../src/io/node/secrets.ts';
import type { Steps } from '../../../../../src/io/steps.ts';
import { NO_JOURNAL } from '../../../../../src/kv/changes/journal.ts';
import { StateMachine } from '../../../../../src/kv/state_machine.ts';
import type { Node } from '../../../../../src/server/node/node.ts';
import { promote } from '../../../../../src/standby/promotion/promote.ts';
import type { Plan } from '../../../../../src/wire/backup/promotion.ts';
import type { SimRandom } from '../../../../env/random.ts';
import { writeOf } from '../../../model/database.ts';
import { PORT } from '../../members.ts';
import { repeat } from '../../profiles/profile.ts';
import type { WorldState } from '../../state.ts';
import type { EntryOrder } from '../history/entry_order.ts';
import { differencesIn } from '../history/restored_keys.ts';
import { advanceUntil } from '../wire.ts';
import type { AuditedWorkload } from '../workload.ts';
import { covers, describe } from './following.ts';
import { type Life, OutsideMachine } from './outside_machine.ts';
import type { RegionLink } from './region_link.ts';
import type { StandbyMachine } from './standby_machine.ts';
import { Successor } from './successor.ts';

export const PROMOTER = 'promoter';
const STEP_MS = 20;
const LOAD_MS_MAX = 400;
/** Machines crash for this long after the first attempt has begun. */
const CRASHES_MS = 1500;
/** An operator who is slow to notice a disaster lets keys expire at the standby. */
const NOTICES_MS = [0, 0, 4000];
/** In the calm, the successor's clients go on for this long. */
const SUCCESSOR_MS = 800;
const WAIT_MS = 5000;
const PATIENCE_MS = 120_000;

export interface PromotionParts {
  readonly workload: AuditedWorkload;
  readonly standbys: readonly StandbyMachine[];
  readonly link: RegionLink;
  readonly isPrimaryLost: boolean;
  /** @param successor Null if the primary was lost before it had applied the plan's entries, so that the model lacks them. */
  readonly onSuccessor: (successor: Successor | null) => void;
}

export class Promotion {
  successor: Successor | null = null;
  /** The nodes that the operator has not had to leave out. */
  members: readonly StandbyMachine[];
  /** The disaster has stopped the primary's nodes. */
  readonly isPrimaryDown: boolean;
  readonly #parts: PromotionParts;
  readonly #world: WorldState;
  readonly #order: EntryOrder;
  readonly #random: SimRandom;
  readonly #tool: OutsideMachine;
  readonly #stopSteps: () => void;
  readonly #stopLoad: () => void;
  #stopSuccessor = (): void => {};
  /** The one to which the first node has committed. */
  #plan: Plan | null = null;
  #hasSucceeded = false;
  #isCalm = false;
  #lastError: Error | null = null;

  /** It begins at once, and goes on beside whatever runs the world. */
  constructor(parts: PromotionParts) {
    const { workload, standbys, link, isPrimaryLost } = parts;
    const { world } = workload.audit;
    const random = world.random.fork('promotion');
    this.#parts = parts;
    this.#world = world;
    this.#order = standbys[0].following.order;
    this.#random = random;
    this.members = standbys;
    this.isPrimaryDown = isPrimaryLost && random.chance(600);
    const explains = (error: Error): boolean => {
      this.#lastError = error;
      // The others have taken new bases since that node's last moment.
      const [, host] = /^(\w+):\d+ lags so far/.exec(error.message) ?? [];
      this.members.find(({ address }) => address.host === host)?.following.abandon();
      this.members = this.members.filter(({ address }) => address.host !== host);
      return error instanceof EnvelopeError && error.code !== 'ASSERTION';
    };
    this.#tool = new OutsideMachine(PROMOTER, { world, program: (life) => this.#promote(life), explains });
    this.#stopLoad = workload.resume();
    // A node that is cut off lags, so the tool has to carry entries to it.
    if (isPrimaryLost && standbys.length > 1) link.cut([random.pick(standbys).address.host]);
    const lostAtMs = world.scheduler.nowUs / 1000 + random.below(LOAD_MS_MAX);
    const toolAtMs = lostAtMs + (isPrimaryLost ? random.pick(NOTICES_MS) : 0);
    const crashPermille = random.pick([0, 30, 100]);
    let steps = 0;
    world.note('promotion');
    this.#stopSteps = repeat(world, STEP_MS, (nowMs) => {
      if (isPrimaryLost && nowMs >= lostAtMs) this.#losePrimary();
      if (nowMs >= toolAtMs && nowMs < toolAtMs + CRASHES_MS) this.#crash(crashPermille);
      if (nowMs >= toolAtMs && steps++ % 3 === 0) this.#restart();
    });
  }

  /** Call it when a node has committed. */
  onPromoted(standby: StandbyMachine, plan: Plan): void {
    if (this.#plan === null) this.#begin(plan);
    const last = standby.shown.at(-1)?.positions ?? [];
    if (!covers(plan.positions, last))
      this.#fail(
        `is at ${describe(plan.positions)}, but ${standby.address.host} has shown ${describe(last)}`,
      );
    standby.onMember = (node) => {
      standby.onMember = () => {};
      this.#compare(standby, node);
    };
  }

  /** Ends the faults, and runs the world until the successor has served. A lost primary stays cut off, and perhaps down. */
  finish(): void {
    const world = this.#world;
    const isOpen = ({ node }: StandbyMachine): boolean => node?.standby === null;
    this.#isCalm = true;
    world.advance(LOAD_MS_MAX);
    this.#stopLoad();
    if (!advanceUntil(world, PATIENCE_MS, () => this.#hasSucceeded))
      this.#fail(`does not succeed: ${this.#lastError?.stack}`);
    if (!advanceUntil(world, PATIENCE_MS, () => this.members.every(isOpen)))
      this.#fail('has made members that do not start');
    this.#stopSuccessor();
    this.#stopSuccessor = this.successor?.load() ?? this.#stopSuccessor;
    world.advance(SUCCESSOR_MS);
    this.#stopSuccessor();
    this.#stopSteps();
    this.#tool.process.crash();
    this.successor?.readAll();
    if (this.#parts.isPrimaryLost) sometimes('a standby takes over from a lost primary');
    else sometimes('a standby takes over from a retired primary');
  }

  /** Call it once the old primary is back, and applies the rest of its log. */
  checkMoment(): void {
    const [order, positions] = [this.#order, this.#plan?.positions ?? []];
    if (!advanceUntil(this.#world, PATIENCE_MS, () => order.knows(positions)))
      this.#fail(`is at ${describe(positions)}, which the primary never had`);
    const problem = order.problemOf(positions);
    if (problem !== null) this.#fail(`has chosen a moment that ${problem}`);
    if (this.#parts.isPrimaryLost) return;
    const [kept, all] = [
      order.recordsAt(positions),
      this.#parts.workload.audit.oracle.timeline.latest.records,
    ];
    for (const name of [...kept.keys(), ...all.keys()])
      if (writeOf(kept.get(name)) !== writeOf(all.get(name))) this.#fail(`has lost a write of ${name}`);
  }

  #begin(plan: Plan): void {
    const { workload, onSuccessor } = this.#parts;
    const hosts = this.members.map(({ address }) => address.host);
    this.#plan = plan;
    if (this.#order.knows(plan.positions))
      this.successor = new Successor(workload.audit, this.#order, plan, hosts);
    if (!this.#isCalm && this.successor !== null) this.#stopSuccessor = this.successor.load();
    onSuccessor(this.successor);
  }

  /** The nemesis may start a node again, so each step repeats this. */
  #losePrimary(): void {
    const { machines, lifecycle } = this.#world;
    this.#parts.link.cut();
    for (const machine of this.isPrimaryDown ? machines : [])
      if (machine.process.alive) lifecycle.crash(machine);
  }

  #crash(permille: number): void {
    const [world, random] = [this.#world, this.#random];
    if (this.#isCalm) return;
    for (const machine of [this.#tool, ...this.members.map(({ following }) => following.machine)])
      if (random.chance(permille)) machine.crash();
    if (random.chance(permille / 5)) world.lifecycle.crash(random.pick(world.inService()));
  }

  #restart(): void {
    const world = this.#world;
    if (!this.#tool.process.alive && !this.#hasSucceeded) this.#tool.start();
    for (const { following } of this.members)
      if (this.#isCalm) following.machine.heal();
      else if (!following.machine.process.alive) following.machine.start();
    if (this.isPrimaryDown) return;
    for (const machine of world.inService()) if (!machine.process.alive) world.lifecycle.boot(machine);
  }

  *#promote({ clock, network, random }: Life): Steps<void> {
    const { standbys, isPrimaryLost } = this.#parts;
    yield* promote({
      clock,
      network,
      random,
      secrets: nodeSecrets,
      nodes: [random.pick(this.members).address],
      without: standbys.filter((one) => !this.members.includes(one)).map(({ address }) => address),
      primary: this.#world.inService().map(({ host }) => ({ host, port: PORT })),
      isPrimaryLost,
      waitMs: WAIT_MS,
      onProgress: () => {},
    });
    this.#hasSucceeded = true;
  }

  /** At its first start, a member has the model's keys of the plan's moment. */
  #compare({ address, following }: StandbyMachine, node: Node): void {
    const { successor } = this;
    if (successor === null) return;
    const differences = following.machine.look(() => {
      const groups = [...node.groups.values()].map(({ store }) => ({
        store,
        machine: new StateMachine(store, NO_JOURNAL),
      }));
      const isOpen = groups.some(({ machine }) => (machine.shard?.intents.size ?? 0) > 0);
      return isOpen
        ? ['a transaction is open']
        : differencesIn(groups, this.#parts.workload.audit, successor.firstRecords);
    });
    if (differences.length > 0)
      this.#fail(`has made ${address.host} a member, where ${differences.join('; ')}`);
  }

  #fail(what: string): void {
    const kind = this.#parts.isPrimaryLost ? 'without' : 'with';
    this.#world.fail('promotion', `the promotion ${kind} the primary ${what}`);
  }
}
