/**
 * Tests Raft cores alone, under harsher conditions than a cluster usually meets. Leaderships last a few heartbeats, nodes
 * restart during elections, leadership is transferred repeatedly, logs are compacted at once, and every node reads.
 *
 * Each core has an in-memory log that becomes durable after a delay, and a clock that drifts up to the declared bound.
 * `invariants.ts` checks Raft's safety. A read index must also cover everything that was committed when the read was
 * requested. After the faults end, a leader must commit a proposal.
 */
import { assert } from '../../../../src/base/assert.ts';
import { utf8 } from '../../../../src/codec/bytes.ts';
import { encodeWrite } from '../../../../src/kv/operations/write_codec.ts';
import type { Index, Term } from '../../../../src/log/entry.ts';
import type { Message, NodeId } from '../../../../src/raft/message.ts';
import type { HardState } from '../../../../src/raft/output.ts';
import type { Raft } from '../../../../src/raft/raft.ts';
import type { SimRandom } from '../../../env/random.ts';
import { Scheduler } from '../../../env/scheduler.ts';
import { Invariants } from '../../world/checks/invariants.ts';
import { type Mark, runTrial } from '../trial.ts';
import { CoreNode } from './core_node.ts';
import { CorePlot } from './core_plot.ts';
import {
  drawGrownApart,
  drawReaders,
  drawWeather,
  TIMEOUT_US,
  US_PER_MS,
  type Weather,
} from './core_weather.ts';
import '../../../../src/kinds/index.ts';

const TRIALS = 6;
const MAYBES = ['short-append', 'equal-election-timeout', 'low-probe', 'needless-snapshot'];
const LINK_CHANGES_PERMILLE = 50;
const SNAPSHOT_US_MAX = 50 * US_PER_MS;
const KEY = utf8('k');
/** An upper bound on node ids. */
const LINKS_MAX = 64;
const TERMS_MAX = 2 ** 24;
/** The last voter crashes within this time, which is long enough for its log to become durable. */
const LAST_VOTER_ENDS_US_MAX = 3 * US_PER_MS;
const ENDS_AGAIN_US_MAX = 20 * US_PER_MS;
const CALM_DELAY_US_MAX = US_PER_MS;
/** The length of the final, fault-free phase in election timeouts. A backlog of unreplicated entries extends it. */
const CALM_TIMEOUTS = 40;
/** The fault-free phase ends after this many election timeouts if a write and a read have succeeded. */
const CALM_TIMEOUTS_MIN = 8;

/** Extra runs with special fault rates. `often` names the rare code paths (`maybe`) that a run takes often. */
const OTHERS = [
  { name: 'readers', weather: drawReaders, often: [] },
  { name: 'grown apart', weather: drawGrownApart, often: ['low-probe'] },
];
export function tryCores(random: SimRandom, mark?: Mark): string | null {
  for (let trial = 0; trial < TRIALS; trial++) {
    const draws = random.fork(`trial ${trial}`);
    const problem = runTrial(draws, mark, MAYBES, () => new CoreTrial(draws, drawWeather(draws)).run());
    if (problem !== null) return problem;
  }
  for (const { name, weather, often } of OTHERS) {
    const draws = random.fork(name);
    const problem = runTrial(draws, mark, MAYBES, () => new CoreTrial(draws, weather(draws)).run(), often);
    if (problem !== null) return problem;
  }
  return null;
}

class CoreTrial {
  readonly #random: SimRandom;
  readonly #scheduler = new Scheduler();
  readonly #nodes: CoreNode[];
  readonly #invariants: Invariants;
  readonly #weather: Weather;
  readonly #founders: number;
  /** The directed links that are cut, by `linkOf`. */
  readonly #cut = new Set<number>();
  /** By directed link, in microseconds. */
  readonly #delays = new Map<number, number>();
  /** The commit index at the time of each read request, by read id. */
  readonly #asked = new Map<number, number>();
  /** The terms of the applied entries, by index. */
  readonly #applied: Term[] = [];
  /** The writes that were reported as never executed, each identified by its index and term (`placeOf`). */
  readonly #refused = new Set<number>();
  /** The heartbeats that have been delivered, each identified by `heartbeatOf`. */
  readonly #heard = new Set<string>();
  #reads = 0;
  #writes = 0;
  #isCalm = false;
  readonly #plot: CorePlot | null;

  constructor(random: SimRandom, weather: Weather) {
    this.#random = random;
    this.#weather = weather;
    const founders = random.pick(this.#weather.founders);
    this.#founders = founders;
    // The other nodes wait to be added. Each joins at most once, because ids are never reused.
    const count = founders + (random.chance(this.#weather.joinersPermille) ? random.between(1, 4) : 0);
    const driftPpmMax = random.pick([0, 10_000, 100_000]);
    const clockDriftPpmMax = random.chance(900) ? driftPpmMax : null;
    const heartbeatMs = random.pick([20, 50]);
    this.#invariants = new Invariants(count);
    this.#nodes = Array.from({ length: count }, (_none, at) => {
      const clock = {
        offsetMs: random.below(10_000),
        rate: 1 + random.between(-driftPpmMax, driftPpmMax) / 1_000_000,
      };
      const voters = at < founders ? Array.from({ length: founders }, (_one, voter) => voter + 1) : [];
      return new CoreNode({
        id: at + 1,
        voters,
        clock,
        clockDriftPpmMax,
        heartbeatMs,
        flow: weather.flow,
        random: random.fork(`node${at}`),
      });
    });
    this.#plot = this.#weather.isPlotted ? this.#makePlot() : null;
    this.#invariants.monotonicMsOf = (id) => {
      const node = this.#nodes[id - 1];
      return node.isUp ? node.nowMs(this.#scheduler.nowUs) : null;
    };
  }

  run(): void {
    for (const node of this.#nodes) this.#start(node);
    this.#stir();
    this.#scheduler.runUntil(this.#weather.stormTimeouts * TIMEOUT_US);
    this.#isCalm = true;
    this.#cut.clear();
    const absent = this.#drawAbsent();
    for (const node of this.#nodes) if (!node.isUp && node !== absent) this.#start(node);
    if (absent?.isUp === true) absent.crash();
    const before = this.#invariants.commitIndex;
    const firstRead = this.#reads + 1;
    const isWell = (): boolean =>
      this.#invariants.commitIndex > before && this.#nodes.some(({ lastRead }) => lastRead >= firstRead);
    const timeouts = CALM_TIMEOUTS + this.#backlogTimeouts();
    for (let i = 0; i < timeouts && !(i >= CALM_TIMEOUTS_MIN && isWell()); i++) {
      this.#scheduler.runUntil(this.#scheduler.nowUs + TIMEOUT_US);
      for (const node of this.#nodes) {
        this.#propose(node);
        if (node.raft.role === 'leader') this.#read(node, 'round');
      }
    }
    if (this.#invariants.commitIndex <= before) this.#complain(timeouts, 'nothing was committed');
    if (this.#nodes.every(({ lastRead }) => lastRead < firstRead))
      this.#complain(timeouts, 'no read was let through');
  }

  /** A leader may hold hundreds of unreplicated entries, and flow control may send only one at a time. */
  #backlogTimeouts(): number {
    const last = Math.max(...this.#nodes.map(({ log }) => log.lastIndex));
    const entryUs = this.#weather.saveUsMax + 2 * CALM_DELAY_US_MAX;
    return Math.ceil(((last - this.#invariants.commitIndex) * entryUs) / TIMEOUT_US);
  }

  #complain(timeouts: number, what: string): never {
    const roles = this.#nodes.map(({ id, raft }) => `${id} is ${raft.role} in term ${raft.term}`);
    throw new Error(`${timeouts} election timeouts into the calm ${what}: ${roles.join(', ')}`);
  }

  #read(node: CoreNode, basis: 'lease' | 'round'): void {
    const id = ++this.#reads;
    this.#asked.set(id, this.#invariants.commitIndex);
    this.#act(node, (raft, nowMs) => raft.readIndex(id, basis, nowMs));
    // A sole voter must confirm the read at once, even if an earlier read still waits for former voters.
    const { role, configuration, commitIndex } = node.raft;
    const { voters, outgoing } = configuration;
    const isSoleVoter = voters.length === 1 && voters[0] === node.id && outgoing.length === 0;
    if (
      node.isUp &&
      role === 'leader' &&
      isSoleVoter &&
      commitIndex === node.log.lastIndex &&
      this.#asked.has(id)
    )
      throw new Error(`node ${node.id} is the only voter, but does not confirm read ${id}`);
  }

  #makePlot(): CorePlot {
    return new CorePlot({
      nodes: this.#nodes.slice(0, this.#founders),
      random: this.#random.fork('plot'),
      allow: (pairs) => this.#allowOnly(pairs),
      propose: (leader, count) => {
        this.#later(leader, 1, () => {
          for (let written = 0; written < count; written++) this.#propose(leader);
        });
      },
    });
  }

  #allowOnly(pairs: readonly (readonly [CoreNode, CoreNode])[] | null): void {
    this.#cut.clear();
    if (pairs === null) return;
    for (const { id: from } of this.#nodes)
      for (const { id: to } of this.#nodes) this.#cut.add(linkOf(from, to));
    for (const [one, other] of pairs) {
      this.#cut.delete(linkOf(one.id, other.id));
      this.#cut.delete(linkOf(other.id, one.id));
    }
  }

  /** Picks a node that stays down after the faults end. The leader may just have started a transfer to it. */
  #drawAbsent(): CoreNode | null {
    const random = this.#random;
    // If the voters may still change, any node may be needed.
    if (this.#founders < 3 || this.#weather.memberPermille > 0 || random.chance(400)) return null;
    const absent = random.pick(this.#nodes.slice(0, this.#founders));
    if (random.chance(500)) {
      for (const node of this.#nodes) {
        if (node !== absent) this.#act(node, (raft) => raft.transferLeadership(absent.id));
      }
    }
    return absent;
  }

  /** Proposes a unique write. */
  #propose(node: CoreNode): void {
    const value = utf8(`${++this.#writes}`);
    const payload = encodeWrite({ type: 'set', bucket: 'b', key: KEY, value }, 0);
    this.#act(node, (raft) => {
      const { term } = raft;
      const index = raft.propose(payload);
      if (typeof index !== 'number') return;
      node.proposals.add({
        first: index,
        last: index,
        refusal: null,
        results: [],
        term,
        bytes: payload.length,
        deadlineMs: Number.POSITIVE_INFINITY,
        done: ({ results, refusal }) => {
          const result = refusal ?? results[0];
          if (result.type !== 'error') {
            if (this.#applied[index] === term) return;
            throw new Error(`the write ${index} in ${term} is acknowledged, and was not executed`);
          }
          if (result.code !== 'unavailable') return;
          this.#refused.add(placeOf(index, term));
          if (this.#applied[index] === term)
            throw new Error(`the write ${index} in ${term} is refused, and was executed`);
        },
      });
    });
  }

  /** Applies the committed and durable entries, as `Replica` does. */
  #apply(node: CoreNode): void {
    const until = Math.min(node.raft.commitIndex, node.log.durableIndex);
    while (node.appliedIndex < until) {
      const entry = node.log.entry(++node.appliedIndex);
      const { index, term } = entry;
      this.#applied[index] = term;
      if (this.#refused.has(placeOf(index, term))) {
        throw new Error(`the write ${index} in ${term} is executed, and was refused`);
      }
      node.proposals.onApplied(entry, { type: 'ok' });
    }
  }

  /** Keeps scheduling random events until the fault-free phase begins. */
  #stir(): void {
    const random = this.#random;
    this.#scheduler.after(random.below(2 * this.#weather.everyUs), () => {
      if (this.#isCalm) return;
      this.#happen();
      this.#stir();
    });
  }

  #happen(): void {
    const random = this.#random;
    const { proposePermille, crashPermille, transferPermille, cutPermille } = this.#weather;
    const { compactPermille, memberPermille } = this.#weather;
    const node = random.pick(this.#nodes);
    if (random.chance(crashPermille)) this.#crash(node);
    if (random.chance(cutPermille)) this.#cutLinks();
    if (random.chance(compactPermille)) node.compact(random.below(3));
    if (random.chance(LINK_CHANGES_PERMILLE)) this.#delays.clear();
    for (const each of this.#nodes) {
      if (each.raft.role === 'leader' && random.chance(transferPermille)) {
        this.#act(each, (raft) =>
          raft.transferLeadership(random.chance(500) ? null : random.pick(this.#nodes).id),
        );
      }
      if (each.raft.role === 'leader' && random.chance(memberPermille)) this.#changeMembership(each);
      if (each.raft.role === 'leader' && random.chance(proposePermille)) this.#propose(each);
    }
    const basis = random.chance(500) ? 'lease' : 'round';
    for (let count = random.between(0, 2); count > 0; count--) this.#read(random.pick(this.#nodes), basis);
  }

  #changeMembership(leader: CoreNode): void {
    const random = this.#random;
    const { lastId, members, learners } = leader.raft.configuration;
    const kind = random.pick(['add', 'remove', 'promote']);
    this.#act(leader, (raft, nowMs) => {
      if (kind === 'add') {
        if (lastId >= this.#nodes.length) return;
        raft.changeMembership({ type: 'add', address: `node${lastId + 1}`, identity: lastId + 1 }, nowMs);
      } else if (kind === 'remove') {
        raft.changeMembership({ type: 'remove', id: random.pick(members).id }, nowMs);
      } else if (learners.length > 0) {
        raft.changeMembership({ type: 'promote', id: random.pick(learners) }, nowMs);
      }
    });
  }

  /** Isolates one node, cuts a single link, or restores all links. */
  #cutLinks(): void {
    const random = this.#random;
    const wasWhole = this.#cut.size === 0;
    if (!wasWhole && random.chance(700)) {
      this.#cut.clear();
      return;
    }
    const leader = this.#nodes.find(({ raft }) => raft.role === 'leader');
    const node =
      leader !== undefined && random.chance(this.#weather.cutLeaderPermille)
        ? leader
        : random.pick(this.#nodes);
    const rest = this.#nodes.filter((other) => other !== node);
    const others = random.chance(this.#weather.wholePermille) ? rest : [random.pick(rest)];
    const way = random.pick(['to', 'from', 'both']);
    for (const other of others) {
      if (way !== 'from') this.#cut.add(linkOf(other.id, node.id));
      if (way !== 'to') this.#cut.add(linkOf(node.id, other.id));
    }
  }

  #crash(node: CoreNode): void {
    const { crashLeaders, quickPermille } = this.#weather;
    if (!node.isUp || (node.raft.role === 'leader' && !crashLeaders)) return;
    node.crash();
    // Only some peers notice the lost connection at once.
    for (const other of this.#nodes) {
      if (other !== node && this.#random.chance(500)) this.#act(other, (raft) => raft.onPeerLost(node.id));
    }
    this.#scheduler.after(
      this.#random.below(this.#random.chance(quickPermille) ? TIMEOUT_US >> 5 : 2 * TIMEOUT_US),
      () => {
        if (node.isUp || this.#isCalm) return;
        this.#start(node);
        if (this.#random.chance(this.#weather.againPermille)) this.#crashSoon(node, ENDS_AGAIN_US_MAX);
      },
    );
  }

  #crashSoon(node: CoreNode, usMax: number): void {
    const { life } = node;
    this.#scheduler.after(1 + this.#random.below(usMax), () => {
      if (node.life === life && !this.#isCalm) this.#crash(node);
    });
  }

  #start(node: CoreNode): void {
    node.start(node.nowMs(this.#scheduler.nowUs));
    this.#turn(node);
    for (const other of this.#nodes) {
      if (other !== node) this.#act(other, (raft) => raft.onPeerReset(node.id));
    }
  }

  #act(node: CoreNode, action: (raft: Raft, nowMs: number) => void): void {
    if (!node.isUp) return;
    action(node.raft, node.nowMs(this.#scheduler.nowUs));
    this.#turn(node);
  }

  /** Follows the order of `src/replica/replica.ts`: a message is only sent once all earlier hard states are durable. */
  #turn(node: CoreNode): void {
    if (!this.#isCalm) this.#plot?.onTurn(node, this.#scheduler.nowUs);
    const output = node.raft.takeOutput();
    for (const { id, index } of output.reads) {
      const asked = this.#asked.get(id);
      this.#asked.delete(id);
      if (asked === undefined) throw new Error(`node ${node.id} answers read ${id}, which it was not asked`);
      if (index === null) continue;
      if (id < node.lastRead)
        throw new Error(`node ${node.id} lets read ${id} through after the later read ${node.lastRead}`);
      node.lastRead = id;
      if (index < asked)
        throw new Error(
          `node ${node.id} lets a read see entry ${index}; ${asked} was committed before it asked`,
        );
    }
    for (const { to, message } of output.messages) {
      if (message.type === 'heartbeat-reply') this.#checkPromise(node.id, to, message);
      node.checkSent(to, message, node.nowMs(this.#scheduler.nowUs));
      node.heldBack.push({ to, message });
    }
    if (output.hardState !== null) this.#save(node, output.hardState);
    if (node.saves.length === 0) this.#release(node);
    if (node.log.isDirty && !node.isSyncing) this.#sync(node);
    if (output.snapshot !== null) this.#fetch(node, output.snapshot.from);
    this.#invariants.check(node.id, node.observed);
    this.#apply(node);
    this.#watchClock(node);
    if (this.#weather.endLastVoterPermille > 0) this.#watchLastVoter(node);
    if (output.isUnfinished && node.isUp) this.#turn(node);
  }

  /** Leases require that a reply names the term and send time of a heartbeat that really arrived. */
  #checkPromise(id: NodeId, leader: NodeId, { term, sentAtMs }: Message & { type: 'heartbeat-reply' }): void {
    if (sentAtMs === null || this.#heard.has(heartbeatOf(leader, id, term, sentAtMs))) return;
    throw new Error(
      `node ${id} answers a heartbeat of ${leader} in ${term} at ${sentAtMs} ms that it has not heard`,
    );
  }

  /**
   * Crashes a follower that has just become the only voter. The old leader stays in office until it hears that the
   * membership change is durable.
   */
  #watchLastVoter(node: CoreNode): void {
    const { raft, id } = node;
    const { voters, outgoing } = raft.configuration;
    const isLast =
      raft.role === 'follower' && voters.length === 1 && voters[0] === id && outgoing.length === 0;
    if (isLast === node.isLastVoter) return;
    node.isLastVoter = isLast;
    if (!isLast || this.#isCalm || !this.#random.chance(this.#weather.endLastVoterPermille)) return;
    this.#crashSoon(node, LAST_VOTER_ENDS_US_MAX);
  }

  #save(node: CoreNode, state: HardState): void {
    node.saves.push(state);
    if (node.saves.length === 1) this.#writeNext(node);
  }

  #writeNext(node: CoreNode): void {
    this.#later(node, this.#weather.saveUsMax, () => {
      const saved = node.saves.shift();
      if (saved === undefined) return;
      node.hardState.durable = saved;
      node.raft.onHardStateDurable(saved.term, node.nowMs(this.#scheduler.nowUs));
      if (node.saves.length > 0) this.#writeNext(node);
      else this.#release(node);
    });
  }

  #release(node: CoreNode): void {
    for (const { to, message } of node.heldBack) this.#send(node.id, to, message);
    node.heldBack = [];
  }

  #sync(node: CoreNode): void {
    node.isSyncing = true;
    const batch = node.log.begin();
    this.#later(node, this.#weather.saveUsMax, () => {
      node.isSyncing = false;
      node.log.end(batch);
      node.raft.onDurable(node.log.durableIndex, node.nowMs(this.#scheduler.nowUs));
    });
  }

  #send(from: NodeId, to: NodeId, message: Message): void {
    const target = this.#nodes[to - 1];
    if (target === undefined) assert(false, 'the message is for a node that there is', { to });
    const { lossPermille, losesSent } = this.#weather;
    const isLost = !this.#isCalm && (this.#cut.has(linkOf(from, to)) || this.#random.chance(lossPermille));
    // A message to a crashed node is lost with its connection.
    if (isLost || !target.isUp) return;
    const sender = this.#nodes[from - 1];
    const { life } = sender;
    this.#later(target, this.#isCalm ? CALM_DELAY_US_MAX : this.#delayUs(from, to), () => {
      if (losesSent && sender.life !== life) return;
      if (message.type === 'heartbeat')
        this.#heard.add(heartbeatOf(from, to, message.term, message.sentAtMs));
      if (message.type === 'vote') target.onCandidate(from, message);
      target.raft.step(from, message, target.nowMs(this.#scheduler.nowUs));
    });
  }

  #delayUs(from: NodeId, to: NodeId): number {
    const link = linkOf(from, to);
    const known = this.#delays.get(link);
    if (known !== undefined) return known;
    const delayUs = this.#random.pick(this.#weather.delaysUs);
    this.#delays.set(link, delayUs);
    return delayUs;
  }

  /** Installs a snapshot some time after the leader offered one, using the snapshot that the leader has by then. */
  #fetch(node: CoreNode, from: NodeId): void {
    this.#later(node, SNAPSHOT_US_MAX, () => {
      const source = this.#nodes[from - 1];
      const { index, configuration } = source.snapshots;
      if (!source.isUp || index === 0) return;
      const nowMs = node.nowMs(this.#scheduler.nowUs);
      const term = source.log.termAt(index);
      if (!node.raft.restore(index, term, nowMs, configuration)) return;
      if (index > node.snapshots.index) {
        node.snapshots.index = index;
        node.snapshots.term = term;
        node.snapshots.configuration = configuration;
      }
      node.appliedIndex = Math.max(node.appliedIndex, index);
      node.proposals.onSnapshot(index);
    });
  }

  /** Runs a task after a random delay of up to `us`, followed by `#turn`. Does nothing if the node crashes first. */
  #later(node: CoreNode, us: number, task: () => void): void {
    const { life } = node;
    this.#scheduler.after(1 + this.#random.below(us), () => {
      if (node.life !== life) return;
      task();
      this.#turn(node);
    });
  }

  #watchClock(node: CoreNode): void {
    const { deadlineMs } = node.raft;
    if (node.watchedMs === deadlineMs) return;
    node.watchedMs = deadlineMs;
    const { life } = node;
    this.#scheduler.at(Math.max(this.#scheduler.nowUs, node.usAt(deadlineMs)), () => {
      if (node.life !== life || node.watchedMs !== deadlineMs) return;
      node.watchedMs = null;
      this.#act(node, (raft, nowMs) => raft.tick(Math.max(nowMs, deadlineMs)));
    });
  }
}

function linkOf(from: NodeId, to: NodeId): number {
  return from * LINKS_MAX + to;
}

function heartbeatOf(from: NodeId, to: NodeId, term: Term, sentAtMs: number): string {
  return `${linkOf(from, to)} ${term} ${sentAtMs}`;
}

/** A unique number for an index and a term. Trials stay far below `TERMS_MAX`. */
function placeOf(index: Index, term: Term): number {
  return index * TERMS_MAX + term;
}
