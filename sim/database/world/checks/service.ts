/**
 * Checks availability after the faults. While writes continue, every member must follow one stable leader, keep up with it
 * and serve clients. A restarted follower must soon do so too.
 *
 * Each member has one client. They take turns, slowly enough for any follower to keep up.
 */
import { rarely, sometimes } from '../../../../src/base/rare.ts';
import type { Network } from '../../../../src/io/network.ts';
import type { SimRandom } from '../../../env/random.ts';
import { SickDisks } from '../faults/sick_disks.ts';
import type { Machine } from '../machine.ts';
import type { WorldState } from '../state.ts';
import { CountingClient } from './counting_client.ts';

const BUCKET = 'service';
const STEP_MS = 10;
/** The longest sync in a world with slow syncs. */
const SLOW_SYNC_MS = 500;
/** The cluster must stay healthy for this many election timeouts in a row. */
const STEADY_TIMEOUTS = 3;
/** The share of runs that transfer leadership. */
const TRANSFER_PERMILLE = 400;
/** The time allowed for a transfer, in election timeouts. It is short, because the chosen follower campaigns at once. */
const TRANSFER_TIMEOUTS = 1;
const TRANSFER_ATTEMPTS = 3;
/** A restarted follower must serve again within this many election timeouts. */
const RESTART_TIMEOUTS = 20;

interface Commit {
  readonly atMs: number;
  readonly index: number;
}

export class Service {
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #network: Network;
  readonly #clients = new Map<Machine, CountingClient>();
  /** The pause between two requests. The clients send in round-robin order. */
  readonly #paceMs: number;
  /** Within this time, every node must apply a committed entry and answer a request. */
  readonly #delayMs: number;
  readonly #tripMs: number;
  #nextAskMs = 0;
  #asked = 0;
  #commits: Commit[] = [];

  constructor(world: WorldState, network: Network) {
    const { surroundings, timing } = world.options;
    this.#world = world;
    this.#network = network;
    this.#random = world.random.fork('service');
    const tripMs = 2 * surroundings.networkDelayMsMax + surroundings.syncMsMax;
    this.#tripMs = tripMs;
    this.#paceMs = 20 + 2 * tripMs;
    const slowMs = surroundings.slowSyncPermille > 0 ? SLOW_SYNC_MS : 0;
    this.#delayMs = timing.electionTimeoutMs + 3 * (tripMs + slowMs);
  }

  /** @param restart Restarts nodes that were stopped by a fault injected earlier. */
  run(boundMs: number, restart: () => void): void {
    if (!this.#settle('after the faults', boundMs, restart)) return;
    if (this.#random.chance(TRANSFER_PERMILLE) && !this.#handOver()) return;
    const follower = this.#pickFollower();
    if (follower !== null) {
      sometimes('a follower is started anew in the calm');
      // The follower may need a snapshot, and some worlds send one record per chunk.
      const snapshotMs = (follower.node?.store.statistics().entries ?? 0) * this.#tripMs;
      this.#world.lifecycle.kill(follower);
      this.#world.lifecycle.boot(follower);
      const { electionTimeoutMs } = this.#world.options.timing;
      const restartMs = RESTART_TIMEOUTS * electionTimeoutMs + 5 * this.#delayMs + snapshotMs;
      this.#settle(`after node ${follower.id} was started anew`, restartMs, () => {});
    }
    if (this.#world.options.faults.sickDiskEveryMs > 0 && !this.#world.failed) this.#sickenDisks();
    for (const client of this.#clients.values()) client.end();
  }

  #sickenDisks(): void {
    new SickDisks(this.#world, {
      delayMs: this.#delayMs,
      leader: () => this.#leader(),
      isSpared: (machine) => this.#isSpared(machine),
      serveUntil: (boundMs, holds) => this.#serveUntil(boundMs, holds),
      settle: (when, boundMs, sick) => this.#settle(when, boundMs, () => {}, sick),
    }).run();
  }

  #serveUntil(boundMs: number, holds: () => boolean): boolean {
    for (let waitedMs = 0; waitedMs <= boundMs && !this.#world.failed; waitedMs += STEP_MS) {
      if (holds()) return true;
      this.#ask(this.#world.scheduler.nowUs / 1000);
      this.#world.advance(STEP_MS);
    }
    return false;
  }

  /** Transfers leadership. The chosen follower must lead soon, and the cluster must be healthy again. */
  #handOver(): boolean {
    const before = this.#leader();
    const follower = this.#pickFollower();
    if (before === null || follower === null) return true;
    sometimes('leadership is handed over in the calm');
    const { timing, surroundings } = this.#world.options;
    const boundMs = TRANSFER_TIMEOUTS * timing.electionTimeoutMs + this.#delayMs;
    const leads = (): boolean => follower.node?.replica.isLeader === true;
    // A transfer times out when a sync outlasts the election timeout, so the operator retries.
    for (
      let attempts = surroundings.slowSyncPermille > 0 ? TRANSFER_ATTEMPTS : 1;
      attempts > 0 && !leads();
      attempts--
    ) {
      this.#world.operate(before.id, `MEMBER TRANSFER ${follower.id}`);
      for (let waitedMs = 0; !leads() && waitedMs <= boundMs; waitedMs += STEP_MS)
        this.#world.advance(STEP_MS);
      if (this.#world.failed) return false;
    }
    if (!leads()) {
      const what = `node ${follower.id} was to lead after node ${before.id}`;
      this.#world.fail('service', `${what}, and does not within ${Math.round(boundMs)} ms`);
      return false;
    }
    return this.#settle(`after node ${before.id} handed over`, 5 * this.#delayMs + boundMs, () => {});
  }

  /**
   * Waits until the cluster has been healthy for a while. Returns false if the run has failed.
   * @param sick A machine with a sick disk. It must serve its client, but may lag.
   */
  #settle(when: string, boundMs: number, restart: () => void, sick?: Machine): boolean {
    const { scheduler, options } = this.#world;
    const steadyMs = STEADY_TIMEOUTS * options.timing.electionTimeoutMs;
    const startMs = scheduler.nowUs / 1000;
    let wellSinceMs = startMs;
    let leadership = '';
    for (let nowMs = startMs; nowMs < startMs + boundMs + steadyMs; nowMs = scheduler.nowUs / 1000) {
      restart();
      this.#ask(nowMs);
      this.#world.advance(STEP_MS);
      if (this.#world.failed) return false;
      const leader = this.#leader();
      const { id = 0, node = null } = leader ?? {};
      const now = `${id} in term ${node?.replica.raft.term}`;
      if (now !== leadership || this.#problem(leader, nowMs, sick) !== null) wellSinceMs = nowMs;
      leadership = now;
      if (nowMs - wellSinceMs >= steadyMs) return true;
    }
    const problem =
      this.#problem(this.#leader(), scheduler.nowUs / 1000, sick) ?? 'the leader keeps changing';
    this.#world.fail(
      'service',
      `${Math.round(boundMs)} ms ${when}: ${problem}; ${this.#world.members.describe()}`,
    );
    return false;
  }

  /** Describes why the cluster is unhealthy, or returns null. */
  #problem(leader: Machine | null, nowMs: number, sick?: Machine): string | null {
    if (leader === null) return 'the members do not follow one leader';
    const commitIndex = leader.node?.replica.raft.commitIndex ?? 0;
    if (commitIndex > (this.#commits.at(-1)?.index ?? 0))
      this.#commits.push({ atMs: nowMs, index: commitIndex });
    while ((this.#commits[1]?.atMs ?? nowMs) < nowMs - this.#delayMs) this.#commits.shift();
    const [oldest] = this.#commits;
    const due = oldest !== undefined && oldest.atMs < nowMs - this.#delayMs ? oldest.index : 0;
    // Give each client time for several requests, because only writes count and some requests are reads.
    const servedSinceMs = nowMs - this.#delayMs - 4 * this.#clients.size * this.#paceMs;
    for (const machine of this.#world.inService()) {
      const { id, node } = machine;
      const applied = node?.replica.appliedIndex ?? 0;
      if (machine !== sick && node?.diskMonitor.status.state !== 'ok')
        return `node ${id} finds its disk sick`;
      if (machine !== sick && applied < due)
        return `node ${id} has applied ${applied}, and ${due} was committed long ago`;
      const client = this.#clients.get(machine);
      if (client === undefined || client.wroteAtMs < servedSinceMs)
        return `node ${id} does not serve its client`;
    }
    return null;
  }

  /** Returns the leader if all members in service follow it in the same term, otherwise null. */
  #leader(): Machine | null {
    const members = this.#world.inService();
    const leader = members.find(({ node }) => node?.replica.isLeader === true);
    const isFollower = ({ node }: Machine): boolean =>
      node !== null &&
      node.replica.leader === leader?.id &&
      node.replica.raft.term === leader.node?.replica.raft.term;
    return leader !== undefined && members.every(isFollower) ? leader : null;
  }

  /** Lets the next client send a request, if one is due. */
  #ask(nowMs: number): void {
    if (nowMs < this.#nextAskMs) return;
    this.#nextAskMs = nowMs + this.#paceMs;
    const members = this.#world.inService();
    const machine = members[this.#asked++ % members.length];
    if (machine === undefined) return;
    let client = this.#clients.get(machine);
    if (client === undefined) {
      const key = `${machine.id}`;
      client = new CountingClient(key, this.#network, this.#random.fork(key), BUCKET);
      this.#clients.set(machine, client);
    }
    client.onFlushed(this.#world.flushedAtUs / 1000);
    client.step(nowMs, [machine.host]);
    if (client.problem !== null)
      this.#world.fail('service', `client at node ${machine.id}: ${client.problem}`);
  }

  /** True if the machine's disk is undamaged and the others form a majority without it. */
  #isSpared({ id }: Machine): boolean {
    const { atlas, members } = this.#world;
    const isUp = new Set(this.#world.inService().map((machine) => machine.id));
    return members.isMajority((other) => other !== id && isUp.has(other)) && !atlas.isInjured(id);
  }

  #pickFollower(): Machine | null {
    const able = this.#world
      .inService()
      .filter((machine) => machine.node?.replica.isLeader === false && this.#isSpared(machine));
    if (able.length === 0) rarely('no follower can be spared in the calm');
    return able.length === 0 ? null : this.#random.pick(able);
  }
}
