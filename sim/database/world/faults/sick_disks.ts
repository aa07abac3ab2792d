/**
 * Checks time bounds when slow disks are the only fault. These episodes follow the calm, so nothing else excuses a delay.
 *
 * - One disk hangs or crawls: its node reports that and stops leading, and all clients are served in time.
 * - All disks crawl: the leader stays. If it is killed, the others elect a new one and commit.
 */
import { sometimes } from '../../../../src/base/rare.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';
import type { FaultAction } from './faults.ts';

/** The clients and checks of `service.ts`. */
export interface ServiceView {
  /** Every healthy node applies a committed entry within this time. */
  readonly delayMs: number;
  /** The leader that all members follow, or null. */
  leader(): Machine | null;
  /** True if the machine's disk is undamaged and the others form a majority without it. */
  isSpared(machine: Machine): boolean;
  /** Runs the clients until `holds` is true. Returns false on a timeout or a failed run. */
  serveUntil(boundMs: number, holds: () => boolean): boolean;
  /** Waits until the cluster has been healthy for a while, or fails the run. The sick node may lag. */
  settle(when: string, boundMs: number, sick?: Machine): boolean;
}

/** The documented time within which a node with a sick disk steps down. */
const GIVE_WAY_MS = 3000;
/** A node with a slow disk stays out of elections for longer than this. */
const ABSTAIN_TIMEOUTS = 8;
/** Election timeouts allowed to restart a node, elect a leader and catch up. */
const SETTLE_TIMEOUTS = 60;
/** A node is ready again this long after its disk has recovered. */
const RECOVERY_MS = 6000;
const ALL_SLOW_WATCH_MS = 6000;
/** Split votes still happen, so an election may take this many rounds. */
const ELECTION_ROUNDS_MAX = 12;
const SYNCS_PER_ROUND = 8;
const SESSION_STEPS = 10;

export class SickDisks {
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #service: ServiceView;
  readonly #timeoutMs: number;
  readonly #settleMs: number;

  constructor(world: WorldState, service: ServiceView) {
    this.#world = world;
    this.#random = world.random.fork('sick disks');
    this.#service = service;
    this.#timeoutMs = world.options.timing.electionTimeoutMs;
    this.#settleMs = RECOVERY_MS + SETTLE_TIMEOUTS * this.#timeoutMs + 10 * service.delayMs;
  }

  run(): void {
    this.#oneSick();
    if (!this.#world.failed && this.#random.chance(500)) this.#allSlow();
  }

  #oneSick(): void {
    const [world, service] = [this.#world, this.#service];
    const sick = this.#random.chance(700) ? service.leader() : this.#random.pick(world.inService());
    if (sick === null || !service.isSpared(sick)) return;
    sometimes('one disk is sick in the calm');
    const node = sick.id;
    const fault = this.#random.pick<FaultAction>([
      { kind: 'disk-hangs', node, of: 'any' },
      { kind: 'disk-hangs', node, of: 'log' },
      { kind: 'disk-hangs', node, of: 'table' },
      { kind: 'disk-crawls', node, of: 'any', syncMs: this.#random.pick([300, 2000]) },
    ]);
    world.inject(fault);
    if ('of' in fault && fault.of === 'table') this.#flush(sick);
    if (
      !this.#givesWay(sick) ||
      !service.settle(`after the disk of node ${node} fell sick`, this.#settleMs, sick)
    )
      return;
    if (!this.#answersReads(sick) || !this.#staysOutOfElections(sick)) return;
    world.inject({ kind: 'disk-recovers', node });
    service.settle(`after the disk of node ${node} recovered`, this.#settleMs);
  }

  /**
   * Flushes after a few writes, because an empty memtable is not flushed. Stops waiting if an automatic flush already hangs.
   */
  #flush({ node, process }: Machine): void {
    if (node === null) return;
    const applied = (): number =>
      [...node.groups.values()].reduce((sum, { store }) => sum + store.appliedIndex, 0);
    const before = applied();
    const isDue = (): boolean => applied() > before + 2 || node.diskMonitor.status.isStalled;
    this.#writeUntil(this.#settleMs, isDue);
    process.run(() => {
      for (const { store, replica } of node.groups.values()) if (!replica.isInstalling) store.flush(() => {});
    });
  }

  /** A node notices a sick disk only if it writes. With shards it may have none of the clients' keys, but it has all sessions. */
  #writeUntil(boundMs: number, holds: () => boolean): boolean {
    const world = this.#world;
    let steps = 0;
    return this.#service.serveUntil(boundMs, () => {
      const leader = world.leader();
      const isSplit = leader !== null && world.machine(leader).node?.internals.shards.map.isSplit === true;
      if (isSplit && steps++ % SESSION_STEPS === 0) world.operate(leader, 'SESSION OPEN PX 1000', () => {});
      return holds();
    });
  }

  #givesWay(sick: Machine): boolean {
    const boundMs = GIVE_WAY_MS + 2 * this.#service.delayMs;
    const isReplaced = (): boolean => ![null, sick.id].includes(this.#world.leader());
    const saysSo = (): boolean => sick.node?.whyNotReady().some((why) => why.startsWith('disk')) === true;
    if (this.#writeUntil(boundMs, () => isReplaced() && saysSo())) return true;
    const what = saysSo() ? 'no other node leads' : 'the node does not say so';
    return this.#fail(`${Math.round(boundMs)} ms after the disk of node ${sick.id} fell sick, ${what}`);
  }

  /** The sick node must answer or refuse a read, although it cannot apply new writes. */
  #answersReads({ id }: Machine): boolean {
    let isAnswered = false;
    this.#world.operate(id, 'GET nothing', () => {
      isAnswered = true;
    });
    return (
      this.#service.serveUntil(this.#service.delayMs, () => isAnswered) ||
      this.#fail(`node ${id} keeps a read waiting for its sick disk`)
    );
  }

  /** The sick node must not campaign, even if its log is up to date. */
  #staysOutOfElections(sick: Machine): boolean {
    const world = this.#world;
    const leader = world.machine(world.leader() ?? sick.id);
    if (leader === sick || world.atlas.isInjured(leader.id)) return true;
    world.lifecycle.kill(leader);
    world.lifecycle.boot(leader);
    const campaigns = (): boolean => sick.node?.replica.raft.role !== 'follower';
    if (this.#service.serveUntil(ABSTAIN_TIMEOUTS * this.#timeoutMs, campaigns))
      return this.#fail(`node ${sick.id} campaigns although its disk is sick`);
    return !world.failed;
  }

  #allSlow(): void {
    const [world, service] = [this.#world, this.#service];
    const leader = service.leader();
    if (leader === null) return;
    sometimes('all disks are slow in the calm');
    const syncMs = this.#random.pick([600, 2000]);
    const nodes = world.inService().map(({ id }) => id);
    for (const node of nodes) world.inject({ kind: 'disk-crawls', node, of: 'any', syncMs });
    const givesWay = (): boolean =>
      service.leader() !== leader || leader.node?.diskMonitor.status.state !== 'ok';
    if (service.serveUntil(ALL_SLOW_WATCH_MS, givesWay)) {
      this.#fail(`every sync takes ${syncMs} ms, and node ${leader.id} blames its own disk or leads no more`);
      return;
    }
    if (service.isSpared(leader) && !this.#electWithout(leader, syncMs)) return;
    for (const node of nodes) world.inject({ kind: 'disk-recovers', node });
    if (!leader.process.alive) world.lifecycle.boot(leader);
    service.settle('after all disks recovered', this.#settleMs);
  }

  #electWithout(lost: Machine, syncMs: number): boolean {
    const world = this.#world;
    world.lifecycle.kill(lost);
    const roundMs = SYNCS_PER_ROUND * syncMs + 2 * this.#service.delayMs;
    const hasCommitted = (): boolean => {
      const id = world.leader();
      const node = id === null ? null : world.machine(id).node;
      return node !== null && node.groupLog.termAt(node.replica.raft.commitIndex) === node.replica.raft.term;
    };
    return (
      this.#service.serveUntil(ELECTION_ROUNDS_MAX * roundMs, hasCommitted) ||
      this.#fail(`every sync takes ${syncMs} ms, and no successor of node ${lost.id} commits anything`)
    );
  }

  #fail(message: string): false {
    this.#world.fail('sick disk', message);
    return false;
  }
}
