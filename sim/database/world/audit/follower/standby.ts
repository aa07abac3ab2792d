/**
 * A standby of the audited world: a server or up to three nodes, each with a reader and a probe. Some runs end with its promotion.
 *
 * In a second region it has a user of its own and enrols. Then it is either locked out, or a switch begins in the storm: the change stream
 * goes on with the successor, and the old primary comes back.
 */

import { sometimes } from '../../../../../src/base/rare.ts';
import { setWitness, type Witness } from '../../../../../src/base/witness.ts';
import type { Request } from '../../../model/request.ts';
import { PORT } from '../../members.ts';
import { hasSwitch } from '../../options.ts';
import { readsOfAll } from '../../oracle/reads_of_all.ts';
import { type Actor, repeat } from '../../profiles/profile.ts';
import type { WorldState } from '../../state.ts';
import type { ContinuousBackup } from '../history/continuous_backup.ts';
import { advanceUntil, askNow } from '../wire.ts';
import type { AuditedWorkload } from '../workload.ts';
import { Accounts, PASSWORDS } from './accounts.ts';
import type { ChangeReader } from './change_reader.ts';
import { checkOldPrimary } from './old_primary.ts';
import { PROMOTER, Promotion } from './promotion.ts';
import { RegionLink } from './region_link.ts';
import { StandbyMachine } from './standby_machine.ts';
import { StandbyProbe, statusOf } from './standby_probe.ts';
import { StandbyReader } from './standby_reader.ts';

/** 0 stands for a standalone server. */
const SIZES = [0, 0, 1, 2, 3];
const PROMOTION_PERMILLE = 600;
const LOST_PERMILLE = 350;
/** A promotion after the blackout has its clients and crashes for this long. */
const PROMOTION_MS = 1900;
/** Wrong clocks excuse a wrong lag. */
const RIGHT_CLOCK_PERMILLE = 800;
/** A reader sends a pipeline once in so many times `requestMs`. */
const READER_REQUESTS = 10;
const LOOK_MS = 20;
const STEP_MS = 100;
const ATTEMPTS_MAX = 20;
const PATIENCE_MS = 2000;
/** An open connection outlasts its password by 5 s, and the next login may take as long again. */
const LOCKOUT_MS = 12_000;
const SETTLE_MS = 60_000;

export class Standby implements Actor {
  readonly #workload: AuditedWorkload;
  readonly #world: WorldState;
  readonly #changes: ChangeReader;
  readonly #link: RegionLink;
  readonly #accounts: Accounts;
  readonly #machines: readonly StandbyMachine[];
  readonly #readers: readonly StandbyReader[];
  readonly #probes: readonly StandbyProbe[];
  readonly #isPrimaryLost: boolean;
  readonly #stopWatching: readonly (() => void)[];
  #stopStorm = (): void => {};
  #promotion: Promotion | null = null;
  #isPromotedLater: boolean;

  constructor(workload: AuditedWorkload, history: ContinuousBackup | null, changes: ChangeReader) {
    const { audit } = workload;
    const { world, oracle, options } = audit;
    const region = world.options.audit?.secondRegion;
    const random = world.random.fork('standby');
    const size = random.pick(SIZES);
    const hosts = Array.from({ length: Math.max(1, size) }, (_none, at) => `standby${at + 1}`);
    const peers = hosts.slice(0, size).map((host) => ({ host, port: PORT }));
    const link = new RegionLink(world, [...hosts, PROMOTER]);
    const accounts = new Accounts(world, () => this.#machines[0].following.order);
    this.#workload = workload;
    this.#world = world;
    this.#changes = changes;
    this.#link = link;
    this.#accounts = accounts;
    this.#machines = hosts.map((name) => {
      const access = {
        login: accounts.login,
        reportAs: { use: 'standby', name, life: 'permanent' },
      } as const;
      return new StandbyMachine(name, {
        audit,
        history,
        peers,
        link,
        ...(region && { access, mayStart: accounts.hasLogin }),
      });
    });
    this.#readers = this.#machines.map((machine) => new StandbyReader(audit, machine));
    this.#probes = this.#machines.map((machine) => new StandbyProbe(world, machine, accounts));
    for (const [at, machine] of this.#machines.entries()) {
      if (region && random.chance(RIGHT_CLOCK_PERMILLE))
        machine.following.machine.setWallMs(world.machine(1).clock.wallMs());
      machine.onPromoted = (plan) => {
        this.#leave(at);
        this.#promotion?.onPromoted(machine, plan);
      };
    }
    // A general world goes on to check that the cluster takes writes, and is idle.
    this.#isPromotedLater =
      !region && world.options.profile !== undefined && random.chance(PROMOTION_PERMILLE);
    // The archivers have stopped by then, so a history would never get the last writes.
    this.#isPrimaryLost = region ? region === 'disaster' : this.#isOfHistory || random.chance(LOST_PERMILLE);
    this.#stopWatching = [
      repeat(world, region ? STEP_MS : READER_REQUESTS * options.requestMs, () => {
        for (const reader of this.#readers) reader.step();
      }),
      repeat(world, LOOK_MS, () => {
        for (const probe of this.#probes) probe.look();
      }),
      repeat(world, STEP_MS, () => {
        for (const probe of this.#probes) probe.step();
      }),
    ];
    if (region) this.#startRegion(random.below(world.stormMs / 4 + 1));
    // A standby's own log is no oracle's.
    setWitness(
      routed(() => {
        const running = this.#machines.find(({ following }) => following.machine.process.isRunning);
        if (running === undefined) return oracle.commitOrder;
        return running.isPromoted ? this.#promotion?.successor?.oracle.commitOrder : undefined;
      }),
    );
  }

  get features(): string[] {
    return [`standby of a ${this.#isOfHistory ? 'history' : 'cluster'}`];
  }

  get operations(): number {
    const atSuccessor = this.#promotion?.successor?.oracle.checked ?? 0;
    return this.#readers.reduce((sum, { checked }) => sum + checked, atSuccessor);
  }

  get #isOfHistory(): boolean {
    return this.#machines.some(({ following }) => following.history !== null);
  }

  onCalm(): void {
    this.#stopStorm();
    this.#accounts.leave();
    this.#link.onCalm();
    if (this.#world.options.audit?.secondRegion === undefined) this.#endWatch();
    for (const { following } of this.#machines) following.onCalm();
  }

  finish(): void {
    if (this.#world.options.audit?.secondRegion === 'lockout') this.#checkLockout();
    const haveCaughtUp = this.#machines.map(({ following }) => following.catchUp());
    const { atlas } = this.#world;
    const following = this.#machines.filter((one, at) => haveCaughtUp[at] && one.following.history === null);
    if (!atlas.isAnyInjured) this.#awaitStatus(following, 'serves, ready, slave, connected');
    for (const [at, hasCaughtUp] of haveCaughtUp.entries()) if (hasCaughtUp) this.#readAll(at);
    this.#isPromotedLater &&= !haveCaughtUp.includes(false) && !atlas.isAnyInjured;
    if (!this.#isPromotedLater) this.#shutDown();
    if (this.#world.options.audit?.secondRegion) this.#forget();
  }

  afterBlackout(): void {
    if (!this.#isPromotedLater) return;
    const promotion = this.#promote();
    this.#world.advance(PROMOTION_MS);
    this.#finishPromotion(promotion);
    this.#link.restore();
    this.#heal();
    promotion.checkMoment();
    this.#shutDown();
  }

  finishSwitch(): void {
    const [world, changes] = [this.#world, this.#changes];
    if (this.#promotion !== null) sometimes('a switch begins in the storm');
    else {
      this.#accounts.settle();
      if (!this.#healUntil(SETTLE_MS, () => this.#maySwitch()))
        this.#fail('does not follow and enrol in the calm');
    }
    if (world.failed) return;
    const promotion = this.#promotion ?? this.#promote();
    this.#finishPromotion(promotion);
    if (promotion.isPrimaryDown && changes.knowsStandby) changes.catchUp();
    if (!world.failed) checkOldPrimary(world, this.#link, this.#isPrimaryLost ? this.#machines.length : 0);
    promotion.checkMoment();
    changes.finish();
    this.#shutDown();
  }

  /** @param afterMs The standby follows for this long before the region's event. */
  #startRegion(afterMs: number): void {
    const world = this.#world;
    let atMs: number | null = null;
    this.#link.startStorm(() => atMs !== null);
    this.#stopStorm = repeat(world, STEP_MS, (nowMs) => {
      this.#accounts.step();
      if (this.#maySwitch()) atMs ??= nowMs + afterMs;
      if (atMs === null || nowMs < atMs || this.#promotion !== null) return;
      if (hasSwitch(world.options.audit)) this.#promote();
      else this.#accounts.lockOut();
    });
  }

  /** A primary that is lost before it knows its standby cannot be fenced. */
  #maySwitch(): boolean {
    const isKnown = this.#world
      .inService()
      .some(({ node }) => node?.internals.shards.standbys.length === this.#machines.length);
    return (isKnown || !this.#isPrimaryLost) && this.#machines.every(({ shown }) => shown.length > 0);
  }

  #promote(): Promotion {
    // Only the audited clients expect a cluster to retire.
    if (hasSwitch(this.#world.options.audit)) this.#workload.onCalm();
    this.#promotion = new Promotion({
      workload: this.#workload,
      standbys: this.#machines,
      link: this.#link,
      isPrimaryLost: this.#isPrimaryLost,
      onSuccessor: (successor) => this.#changes.onSuccessor(successor),
    });
    return this.#promotion;
  }

  #finishPromotion(promotion: Promotion): void {
    const accounts = this.#accounts;
    promotion.finish();
    this.#endWatch();
    this.#awaitStatus(promotion.members, 'serves, ready, master');
    const { plan, hosts = [] } = promotion.successor ?? {};
    const logins = [...accounts.users.keys()]
      .slice(-4)
      .flatMap((user) => PASSWORDS.map((word) => ['AUTH', user, word]));
    for (const host of plan && logins.length > 0 ? hosts : [])
      for (const [at, reply] of askNow(this.#world, host, ...logins).entries()) {
        const problem = plan && accounts.problemOf(logins[at], reply, plan.positions, plan.positions);
        if (problem) this.#world.fail('promotion', `the promoted ${host} ${problem}`);
      }
  }

  /** The standby serves nobody, also after a power cut without its primary, until its file has the new password. */
  #checkLockout(): void {
    const [accounts, expected] = [this.#accounts, 'refuses, not ready'];
    accounts.lockOut();
    accounts.settle();
    this.#healUntil(LOCKOUT_MS, () => false);
    this.#awaitStatus(this.#machines, expected, 0);
    this.#link.cut();
    for (const { following } of this.#machines) following.machine.cutPower();
    this.#healUntil(2 * PATIENCE_MS, () => false);
    this.#awaitStatus(this.#machines, expected, 0);
    this.#endWatch();
    this.#link.restore();
    accounts.renewFile();
    sometimes('a standby is locked out');
  }

  #awaitStatus(machines: readonly StandbyMachine[], expected: string, limitMs = SETTLE_MS): void {
    for (const machine of machines) {
      let status = '';
      const isRight = (): boolean => {
        status = statusOf(this.#world, machine.address.host, machine.node);
        return status.startsWith(expected);
      };
      if (!this.#healUntil(limitMs, isRight)) machine.following.fail(`${status}; expected: ${expected}`);
    }
  }

  #healUntil(limitMs: number, isThere: () => boolean): boolean {
    for (let ms = 0; !isThere(); ms += STEP_MS) {
      if (ms >= limitMs || this.#world.failed) return false;
      this.#heal();
      this.#world.advance(STEP_MS);
    }
    return true;
  }

  #heal(): void {
    const world = this.#world;
    for (const { following } of this.#machines) if (following.isOn) following.machine.heal();
    if (this.#promotion?.isPrimaryDown === true && this.#link.cutAtUs(PROMOTER) <= world.scheduler.nowUs)
      return;
    for (const machine of world.inService()) if (!machine.process.alive) world.lifecycle.boot(machine);
  }

  /** A node that starts would wait for the stopped standby, longer than the later checks allow. */
  #forget(): void {
    const world = this.#world;
    const commands = this.#machines.map(({ address }) => ['BACKUP', 'FORGET', address.host]);
    const isForgotten = (): boolean =>
      world.inService().every(({ host, node }) => {
        askNow(world, host, ...commands);
        return node?.internals.shards.standbys.length === 0;
      });
    if (!this.#healUntil(SETTLE_MS, isForgotten)) this.#fail('is not forgotten');
  }

  #endWatch(): void {
    for (const stop of this.#stopWatching) stop();
    for (const at of this.#machines.keys()) this.#leave(at);
  }

  #leave(at: number): void {
    this.#readers[at].leave();
    this.#probes[at].leave();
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

  #fail(what: string): void {
    this.#world.fail('follower', `the standby ${what}`);
  }
}

/** A witness that passes each report on to the current one, if there is one. */
function routed(current: () => Witness | undefined): Witness {
  return new Proxy({} as Witness, {
    get: (_none, name: keyof Witness) => {
      const witness = current();
      return witness?.[name].bind(witness) ?? (() => false);
    },
  });
}
