/**
 * What an operator demands of a group whose only trouble is slow disks. These episodes follow the calm, where nothing else
 * excuses a delay.
 *
 * - One disk hangs or crawls: its node gives way and says so, everybody is served within a bound, and it does not lead again.
 * - All disks crawl: the leader stays, and when it is lost the others elect one and commit.
 */
import { sometimes } from '../../../src/base/rare.ts';
import type { SimRandom } from '../../env/random.ts';
import type { Machine } from '../machine.ts';
import type { World } from '../world.ts';
import type { FaultAction } from './faults.ts';

/** The clients and checks of `service.ts`. */
export interface ServiceView {
  /** Every healthy node applies a committed entry within this time. */
  readonly delayMs: number;
  /** Whom all members follow; null: nobody. */
  leader(): Machine | null;
  /** The others are a majority without it, and its disk has not been harmed. */
  isSpared(machine: Machine): boolean;
  /** Lets clients work until `holds`. Returns false when that has not come in time, or the run has failed. */
  serveUntil(boundMs: number, holds: () => boolean): boolean;
  /** Waits until all has been well for a while, or fails the run. The sick node need not keep up. */
  settle(when: string, boundMs: number, sick?: Machine): boolean;
}

/** The promise of the manual. */
const GIVE_WAY_MS = 3000;
/** A node with a slow disk stays out of elections for longer than this. */
const ABSTAIN_TIMEOUTS = 8;
/** To restart a node, elect a leader and catch up. */
const SETTLE_TIMEOUTS = 60;
/** A node is ready again this long after its disk has recovered. */
const RECOVERY_MS = 6000;
const ALL_SLOW_WATCH_MS = 6000;
/** Split votes are as likely as ever, and each costs this many syncs. */
const ELECTION_ROUNDS_MAX = 12;
const SYNCS_PER_ROUND = 8;

export class SickDisks {
  readonly #world: World;
  readonly #random: SimRandom;
  readonly #service: ServiceView;
  readonly #timeoutMs: number;
  readonly #settleMs: number;

  constructor(world: World, service: ServiceView) {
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
    const stroke = this.#random.pick<FaultAction>([
      { kind: 'disk-hangs', node, of: 'any' },
      { kind: 'disk-hangs', node, of: 'log' },
      { kind: 'disk-hangs', node, of: 'table' },
      { kind: 'disk-crawls', node, of: 'any', syncMs: this.#random.pick([300, 2000]) },
    ]);
    world.strike(stroke);
    if ('of' in stroke && stroke.of === 'table') this.#flush(sick);
    if (
      !this.#givesWay(sick) ||
      !service.settle(`after the disk of node ${node} fell sick`, this.#settleMs, sick)
    )
      return;
    if (!this.#answersReads(sick) || !this.#staysOutOfElections(sick)) return;
    world.strike({ kind: 'disk-recovers', node });
    service.settle(`after the disk of node ${node} recovered`, this.#settleMs);
  }

  /** After some writes, since an empty memtable is not flushed; unless a flush has come by itself and hangs. */
  #flush({ node, process }: Machine): void {
    if (node === null) return;
    const applied = node.replica.appliedIndex;
    const isDue = (): boolean => node.replica.appliedIndex > applied + 2 || node.diskMonitor.status.isStalled;
    this.#service.serveUntil(this.#settleMs, isDue);
    process.run(() => node.store.flush(() => {}));
  }

  #givesWay(sick: Machine): boolean {
    const boundMs = GIVE_WAY_MS + 2 * this.#service.delayMs;
    const isReplaced = (): boolean => ![null, sick.id].includes(this.#world.leader());
    const saysSo = (): boolean => sick.node?.whyNotReady().some((why) => why.startsWith('disk')) === true;
    if (this.#service.serveUntil(boundMs, () => isReplaced() && saysSo())) return true;
    const what = saysSo() ? 'no other node leads' : 'the node does not say so';
    return this.#fail(`${Math.round(boundMs)} ms after the disk of node ${sick.id} fell sick, ${what}`);
  }

  /** With a value or a refusal, while writes go on that it cannot apply. */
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

  /** Its log may be as long as any: only its disk speaks against it. */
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
    for (const node of nodes) world.strike({ kind: 'disk-crawls', node, of: 'any', syncMs });
    const givesWay = (): boolean =>
      service.leader() !== leader || leader.node?.diskMonitor.status.state !== 'ok';
    if (service.serveUntil(ALL_SLOW_WATCH_MS, givesWay)) {
      this.#fail(`every sync takes ${syncMs} ms, and node ${leader.id} blames its own disk or leads no more`);
      return;
    }
    if (service.isSpared(leader) && !this.#electWithout(leader, syncMs)) return;
    for (const node of nodes) world.strike({ kind: 'disk-recovers', node });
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
