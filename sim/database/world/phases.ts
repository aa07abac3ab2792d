/**
 * The phases after the storm, in the order of `run.ts`:
 * - calm: faults heal, and the cluster must recover;
 * - blackout: all machines lose power, so only durable data survives;
 * - steady: in some runs, links are cut permanently and leadership must stay stable;
 * - shutdown: nodes stop gracefully and must leak nothing.
 */
import { assert } from '../../../src/base/assert.ts';
import { CorruptionError } from '../../../src/base/errors.ts';
import { rarely } from '../../../src/base/rare.ts';
import type { GroupLog } from '../../../src/log/group_log.ts';
import type { Store } from '../../../src/lsm/store.ts';
import type { SimRandom } from '../../env/random.ts';
import { keepsTime } from './checks/kept_time.ts';
import { uselessFiles } from './checks/leftovers.ts';
import { compareReplicas } from './checks/replica_equality.ts';
import { Service } from './checks/service.ts';
import { hostOf } from './faults/faults.ts';
import { DATA } from './lifecycle.ts';
import type { Machine } from './machine.ts';
import type { WorldState } from './state.ts';

/** After healing, this many election timeouts may pass before every key can be read. */
const CALM_ELECTION_TIMEOUTS_MAX = 60;
/** A disk error injected before the calm reaches its node within this time. */
const LAST_ERRORS_MS = 2000;
/** The share of runs that end with permanently cut links. */
const STEADY_PERMILLE = 300;
/** The cluster gets this many election timeouts to settle, and must then stay stable for `STEADY_FOR_TIMEOUTS`. */
const STEADY_AFTER_TIMEOUTS = 20;
const STEADY_FOR_TIMEOUTS = 10;
/** The time a client needs to switch to another node. */
const STRAY_MS = 500;
const SHUT_DOWN_MS = 4000;
/** How long to wait for connections to close. A closing connection may linger for a second. */
const LINGER_MS = 1500;

export class Phases {
  readonly #world: WorldState;
  #waited = false;
  /** These machines are restarted once if their node stops over a fault from the storm. */
  readonly #toRestart = new Set<Machine>();
  /** True if an undamaged majority remains, so the cluster must recover. The calm sets it. */
  #mustServe = true;

  constructor(world: WorldState) {
    this.#world = world;
  }

  /** True if too many machines were damaged and the cluster did not recover. */
  get waited(): boolean {
    return this.#waited;
  }

  get mustServe(): boolean {
    return this.#mustServe;
  }

  /** Heals all faults. The cluster must serve every client again within the time bound. */
  calm(): void {
    this.#world.note('calm');
    this.heal();
    if (this.#mustServe) this.#serve();
    if (!this.#world.failed) this.#readAll('calm');
    this.#toRestart.clear();
  }

  /** Ends all faults, and starts the nodes that are down. It sends no request. */
  heal(): void {
    const isHealthy = ({ id }: Machine): boolean =>
      !this.#world.atlas.isDamaged(id) && !this.#world.atlas.isDownForGood(id);
    this.#mustServe = this.#world.members.isMajority((id) => isHealthy(this.#world.machine(id)));
    assert(this.#mustServe || this.#world.options.damage === 'unrecoverable', 'a minority is harmed at most');
    this.#world.network.healAll();
    this.#world.network.setFaults({ longTailPermille: 0, bitFlipPerMillion: 0 });
    for (const client of this.#world.clients) client.stop();
    for (const machine of this.#world.machines) {
      const { id, process, clock, disk } = machine;
      if (!this.#world.members.isWanted(id)) continue;
      disk.heal();
      const { atlas } = this.#world;
      const isRepairable = atlas.isRepairable(id) && !atlas.isDownForGood(id);
      if (this.#mustServe && isRepairable && atlas.hasRottenLog(id)) {
        // The node finds and refetches damaged log entries when it starts.
        rarely('a machine whose log has rotted is in the calm');
        if (process.alive) this.#world.lifecycle.crash(machine);
      } else if (this.#mustServe && atlas.isDamaged(id) && !isRepairable) {
        // The node cannot repair this damage, so an operator retires it.
        if (process.alive) this.#world.lifecycle.crash(machine);
        atlas.retire(id);
        continue;
      }
      clock.setDriftPpm(0);
      clock.thaw();
      process.setTaskUs(0);
      process.resume();
      if (machine.node?.isStopped === true) this.#world.lifecycle.kill(machine);
      if (!process.alive) this.#world.lifecycle.boot(machine);
      this.#toRestart.add(machine);
    }
  }

  /** Runs the service check, which keeps writing. */
  #serve(): void {
    const endMs = this.#world.scheduler.nowUs / 1000 + LAST_ERRORS_MS;
    const service = new Service(this.#world, this.#world.attachOutside('service'));
    service.run(this.#boundMs(), () => {
      if (this.#world.scheduler.nowUs / 1000 < endMs) this.#restart();
    });
  }

  /** Restarts nodes that a disk error from the storm has stopped only now. */
  #restart(): void {
    for (const machine of this.#toRestart) {
      if (machine.process.alive) continue;
      rarely('a node gives up in the calm over what came before');
      this.#toRestart.delete(machine);
      this.#world.lifecycle.boot(machine);
    }
  }

  /** Cuts the power of all machines at once. Acknowledged writes must survive. */
  blackout(): void {
    const { options } = this.#world;
    // A restarted node has only its wall clock, so wait until every value with a TTL has expired.
    if (keepsTime(options, null)) this.#world.advance(2 * options.workload.ttlMsMax);
    this.#world.note('blackout');
    for (const machine of this.#world.machines)
      if (machine.process.alive) this.#world.lifecycle.crash(machine);
    for (const machine of this.#world.machines) {
      if (this.#world.members.isWanted(machine.id)) this.#world.lifecycle.boot(machine);
    }
    this.#readAll('the blackout');
  }

  /**
   * Cuts some links permanently, leaving one node connected to a majority. If any node can win an election, the cluster must
   * elect a leader in time and keep it. That takes pre-vote, CheckQuorum and leader stickiness together.
   */
  steady(): void {
    const random = this.#world.random.fork('steady');
    const { timing } = this.#world.options;
    const voters = this.#voters();
    const half = voters.length >> 1;
    if (voters.length < 3 || !this.#mustServe || !random.chance(STEADY_PERMILLE)) return;
    this.#world.note('steady');
    const inService = voters.map(({ id }) => id).filter((id) => !this.#world.atlas.isDownForGood(id));
    const hub = random.pick(inService);
    const kept = new Set(
      shuffled(inService, random)
        .filter((id) => id !== hub)
        .slice(0, half),
    );
    for (const { id: a } of this.#world.machines) {
      for (const { id: b } of this.#world.machines) {
        const isKept = (a === hub && kept.has(b)) || (b === hub && kept.has(a));
        if (a >= b || isKept || random.chance(300)) continue;
        this.#world.network.block(hostOf(a), hostOf(b));
        this.#world.network.block(hostOf(b), hostOf(a));
      }
    }
    const leader = this.#world.leader();
    const keeps = leader !== null && this.#reached(leader).length > half;
    const atFirst = this.#terms();
    this.#world.advance(STEADY_AFTER_TIMEOUTS * timing.electionTimeoutMs);
    const before = this.#terms();
    if (keeps && before !== atFirst) {
      const what = `node ${leader} led and reaches a majority, but terms went from ${atFirst} to ${before}`;
      this.#world.fail('steadiness', `with links cut, ${what}`);
    }
    this.#world.advance(STEADY_FOR_TIMEOUTS * timing.electionTimeoutMs);
    if (this.#world.failed) return;
    if (!this.#isMajorityLed(half)) {
      if (this.#canElect(half))
        this.#world.fail(
          'steadiness',
          'nobody leads a majority, although a node reaches one that may vote for it',
        );
      else rarely('a node reaches a majority, and one of those has a longer log');
    }
    const after = this.#terms();
    if (after !== before) {
      this.#world.fail(
        'steadiness',
        `with links cut but a majority connected, terms went from ${before} to ${after}`,
      );
    }
    this.#world.network.healAll();
    this.#readAll('the links were joined');
  }

  /** The voters' machines, including those that are down permanently. */
  #voters(): Machine[] {
    const { voters } = this.#world.members.committed;
    return this.#world.machines.filter(({ id }) => voters.includes(id));
  }

  /** True if more than `half` of the voters follow one leader. A self-declared leader may be isolated. */
  #isMajorityLed(half: number): boolean {
    const voters = this.#voters();
    return voters.some(({ id, node }) => {
      if (node?.replica.isLeader !== true) return false;
      const { term } = node.replica.raft;
      const led = voters.filter(
        (voter) => voter.node?.replica.leader === id && voter.node.replica.raft.term === term,
      );
      return led.length > half;
    });
  }

  /** True if some voter reaches more than `half` voters that could vote for it. */
  #canElect(half: number): boolean {
    return this.#voters().some(({ id, node }) => {
      if (node === null) return false;
      return this.#reached(id).filter((voter) => mayVote(voter, node.groupLog)).length > half;
    });
  }

  /** The voters that `node` reaches in both directions, including itself. */
  #reached(node: number): Machine[] {
    const host = hostOf(node);
    const isFree = (other: string): boolean =>
      this.#world.network.isBlocked(host, other) === 'free' &&
      this.#world.network.isBlocked(other, host) === 'free';
    const voters = this.#voters().filter(({ id }) => !this.#world.atlas.isDownForGood(id));
    return voters.filter((machine) => machine.id === node || isFree(machine.host));
  }

  #terms(): string {
    return this.#voters()
      .map(({ node }) => node?.replica.raft.term ?? 'down')
      .join(', ');
  }

  /** Stops all nodes gracefully. No timer, open file or connection may remain. */
  shutDown(): void {
    this.#world.note('shut-down');
    // Earlier phases did not wait for non-members to start.
    for (
      let waitedMs = 0;
      this.#isStarting() && waitedMs < SHUT_DOWN_MS && !this.#world.failed;
      waitedMs += 100
    )
      this.#world.advance(100);
    let running = 0;
    for (const machine of this.#world.machines) {
      const { id, node, process } = machine;
      if (node === null || node.isStopped) continue;
      running++;
      process.run(() =>
        node.stop((error) => {
          running--;
          if (error !== null)
            this.#world.lifecycle.onNodeError(machine, 'stop', 'did not stop in order', error);
          // Check now, because a leaked timer would soon fire and disappear.
          const { timers } = process.holdings;
          if (timers > 0)
            this.#world.fail('leak', `node ${id} says that it has stopped and holds ${timers} timers`);
        }),
      );
    }
    // A leadership transfer takes at most two election timeouts; a slow disk adds to that.
    const boundMs = SHUT_DOWN_MS + 2 * this.#world.options.timing.electionTimeoutMs;
    for (let waitedMs = 0; running > 0 && waitedMs < boundMs && !this.#world.failed; waitedMs += 100)
      this.#world.advance(100);
    this.#world.advance(LINGER_MS);
    if (this.#world.failed) return;
    if (running > 0) this.#world.fail('stop', `${running} nodes have not stopped after ${boundMs} ms`);
    for (const { id, process } of this.#world.machines) {
      const { timers, files, connections } = process.holdings;
      if (timers + files + connections === 0) continue;
      const held = `${timers} timers, ${files} open files and ${connections} connections`;
      this.#world.fail('leak', `node ${id} has stopped in order and still holds ${held}`);
    }
  }

  /** Checks that stopped nodes left no useless files. Call it after the blackout: only a restart removes some files. */
  checkFiles(): void {
    for (const { id, disk, node } of this.#world.machines) {
      const { atlas } = this.#world;
      if (node === null || atlas.isDamaged(id) || atlas.isDownForGood(id)) continue;
      // Reads that failed after the blackout make a node fetch a snapshot.
      const hasFetched = atlas.injuries(id).some(({ kind }) => kind === 'failed-read');
      const useless = uselessFiles(disk, DATA, node.store.statistics().backgroundJobs).filter(
        (path) => !(hasFetched && path.endsWith('/snapshot')),
      );
      if (useless.length > 0)
        this.#world.fail(
          'leftover',
          `node ${id} has stopped, and has files that it does not need: ${useless}`,
        );
    }
  }

  /** True if some node is still opening and cannot be stopped yet. */
  #isStarting(): boolean {
    return this.#world.machines.some(({ node, process }) => node === null && process.holdings.files > 0);
  }

  #boundMs(): number {
    const { timing, tuning, workload, spares } = this.#world.options;
    // A client may try removed nodes first, and each makes it wait for a leader.
    const strayMs = spares > 0 ? this.#world.machines.length * (tuning.noLeaderMs + STRAY_MS) : 0;
    return CALM_ELECTION_TIMEOUTS_MAX * timing.electionTimeoutMs + 2 * workload.patienceMs + 2 * strayMs;
  }

  /** Reads every key again and waits for the replicas to converge, within the time bound. */
  #readAll(after: string): void {
    const keys = this.#world.history.keys();
    const [reader] = this.#world.clients;
    let unfinished = reader === undefined ? 0 : 1;
    reader?.readAll(keys, () => unfinished--);
    const boundMs = this.#boundMs();
    if (!this.#mustServe) {
      this.#world.advance(boundMs >> 2);
      if (unfinished > 0) this.#waited = true;
      return;
    }
    for (let waitedMs = 0; waitedMs < boundMs && !this.#world.failed; waitedMs += 100) {
      if (waitedMs < LAST_ERRORS_MS) this.#restart();
      const { isSettled } = this.#world.members;
      if (unfinished === 0 && isSettled && this.#replicasAgree() && this.areTablesWhole()) {
        this.#compare();
        return;
      }
      this.#world.advance(100);
    }
    if (this.#world.failed) return;
    const applied = this.#world.machines.map(({ node }) => node?.replica.appliedIndex ?? 'down').join(', ');
    const damaged = this.#world.machines
      .map(({ node }) => node?.store.quarantined.length ?? 'down')
      .join(', ');
    const group = this.#world.members.describe();
    const state = `the replicas had applied ${applied}, and of their tables ${damaged} were damaged; ${group}`;
    const what = unfinished > 0 ? `not every key could be read; ${state}` : state;
    this.#world.fail('liveness', `${boundMs} ms after ${after} ${what}`);
  }

  /** True if all nodes are up and have the same applied index. */
  #replicasAgree(): boolean {
    const [first, ...rest] = this.#world.inService().map(({ node }) => node?.replica.appliedIndex ?? -1);
    return first !== -1 && rest.every((index) => index === first);
  }

  /** True if all tables are readable. Reports any damage to its node, as a read would, to start the repair. */
  areTablesWhole(): boolean {
    let whole = true;
    for (const { node, process } of this.#world.inService()) {
      if (node === null || node.isStopped) continue;
      const error = findDamage(node.store);
      if (error === null) continue;
      whole = false;
      process.run(() => node.store.noteDamage(error));
    }
    return whole;
  }

  #compare(): void {
    const difference = compareReplicas(this.#world.inService());
    if (difference !== null) this.#world.fail('replica equality', difference);
  }
}

/**
 * A node refuses a candidate whose log is older than its own (Raft, section 5.4.1). A fenced node also refuses one whose log
 * is no newer than the entries that it may have lost.
 */
function mayVote({ node }: Machine, candidate: Pick<GroupLog, 'lastIndex' | 'lastTerm'>): boolean {
  if (node === null) return false;
  const { lastIndex, lastTerm, damage } = node.groupLog;
  if (damage.isFenced && candidate.lastTerm <= damage.fenceTerm) return false;
  if (candidate.lastTerm !== lastTerm) return candidate.lastTerm > lastTerm;
  return candidate.lastIndex >= lastIndex;
}

/** Reads all tables and returns the first damage found, or null. */
function findDamage(store: Store): CorruptionError | null {
  try {
    const iterator = store.iterator();
    try {
      while (iterator.next()) iterator.value();
    } finally {
      iterator.close();
    }
    return store.quarantined[0]?.damage ?? null;
  } catch (error) {
    if (error instanceof CorruptionError) return error;
    throw error;
  }
}

function shuffled<T>(items: readonly T[], random: SimRandom): T[] {
  const rest = [...items];
  return items.map(() => rest.splice(random.below(rest.length), 1)[0]);
}
