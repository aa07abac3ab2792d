/** Runs the nemesis of `sim/faults` in a world, and adds the faults that it aims by the state of Raft, and an operator's commands. */
import type { SimRandom } from '../../../env/random.ts';
import { endOf, type Fault } from '../../../faults/fault.ts';
import { Nemesis, type Target } from '../../../faults/nemesis.ts';
import type { FaultMix } from '../options.ts';
import type { WorldState } from '../state.ts';
import { drawDamage, drawStrayWrite, drawTableRot, pickDamageable, WRITTEN } from './disk_nemesis.ts';
import type { FaultAction, OperatorCommand, Route } from './faults.ts';

const US_PER_MS = 1000;
const BOOT_ALL_EVERY_MS = 2000;
const KILL_PERMILLE = 200;
/** A crash just after a node reaches one of these coverage marks is especially likely to expose a bug. */
const HOT_MARKS: ReadonlySet<string> = new Set([
  'copies of an earlier term do not count',
  'a conflicting suffix is replaced',
  'a torn tail of the log is cut',
  'two candidates meet in one term',
  'a shard is forked from its parent',
  'a node creates an empty replica of a shard',
  'a node removes its replica of a shard',
  'a vector checkpoint gets its name',
]);

export class WorldNemesis {
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #faults: FaultMix;
  readonly #nodes: readonly number[];
  readonly #nemesis: Nemesis<number>;
  #stopped = false;
  /** The routes that were cut to isolate the previous new leader; see `#turnCarousel`. */
  #exiled: readonly Route[] | null = null;
  /** The marks reached so far. Each is as likely a target as any other, however seldom it is reached. */
  readonly #marks = new Set<string>();
  #aimedMark: string | null = null;

  constructor(world: WorldState) {
    this.#world = world;
    this.#random = world.random.fork('nemesis');
    this.#faults = world.options.faults;
    this.#nodes = world.machines.map(({ id }) => id);
    const target: Target<number> = {
      hosts: this.#nodes,
      files: WRITTEN,
      killPermille: KILL_PERMILLE,
      after: (us, task) => this.#afterUs(us, task),
      strike: (fault, forMs) => this.#strike(fault, forMs),
      isUp: (node) => this.#isUp(node),
      leader: () => this.#leader(),
    };
    this.#nemesis = new Nemesis(target, this.#faults, this.#random);
  }

  start(): void {
    const faults = this.#faults;
    this.#world.onElection = (node) => this.#onElection(node);
    this.#world.onMark = (node, name) => this.#onMark(node, name);
    this.#world.onBoot = (node) => this.#onBoot(node);
    this.#world.onVote = (node) => this.#onVote(node);
    this.#nemesis.start();
    this.#nemesis.repeat(faults.commandEveryMs, () => {
      const subject = this.#nemesis.pick();
      const isPromotion = this.#world.members.committed.learners.includes(subject);
      const transfer = `MEMBER ${isPromotion ? 'PROMOTE' : 'TRANSFER'} ${subject}` as const;
      const text = this.#random.pick<OperatorCommand>(['MERGE', 'FLUSH', 'MEMBER LIST', transfer]);
      this.#inject({ kind: 'command', node: this.#nemesis.pick(), text });
    });
    this.#nemesis.repeat(faults.memberChangeEveryMs, () => this.#changeMembers());
    this.#nemesis.startDiskErrors();
    this.#nemesis.repeat(faults.damageEveryMs, () => this.#harm(drawDamage));
    this.#nemesis.repeat(faults.tableRotEveryMs, () => this.#harm(drawTableRot));
    this.#nemesis.repeat(faults.strayWriteEveryMs, () => this.#harm(drawStrayWrite));
    this.#nemesis.repeat(faults.diskLostEveryMs, () => this.#harm((node) => ({ kind: 'disk-lost', node })));
    this.#nemesis.repeat(faults.aimEveryMs ?? 0, () => {
      // No node has reached the last target again.
      if (this.#aimedMark !== null) this.#hit(this.#leader() ?? this.#nemesis.pick());
      const hot = [...this.#marks].filter((name) => HOT_MARKS.has(name));
      const targets = hot.length > 0 && this.#random.chance(200) ? hot : [...this.#marks];
      if (targets.length > 0) this.#aimedMark = this.#random.pick(targets);
    });
    // Restart stopped nodes regularly, because a crash inside a disk operation schedules no restart.
    this.#nemesis.repeat(this.#nemesis.outageMs(BOOT_ALL_EVERY_MS), () => this.#bootAll());
  }

  stop(): void {
    this.#stopped = true;
  }

  #changeMembers(): void {
    const drawn = this.#world.members.draw(this.#random);
    // List the members both during the change and after it.
    for (const inMs of [10, 30, 100, 1000])
      this.#after(this.#draw(1, inMs), () =>
        this.#inject({ kind: 'command', node: this.#pickAsked(), text: 'MEMBER LIST' }),
      );
    if (drawn === null) return;
    const { change, subject } = drawn;
    if (change === 'add') {
      this.#addMember(subject);
      return;
    }
    this.#inject({ kind: 'member', node: this.#pickAsked(), change, subject });
    // Replace a member that lost its disk.
    if (this.#world.atlas.mayStart(subject)) return;
    this.#after(this.#draw(100, 2000), () => {
      const spare = this.#world.members.nextSpare();
      if (spare !== null) this.#addMember(spare);
    });
  }

  /** Usually picks a running member, which can find the leader. */
  #pickAsked(): number {
    const { members } = this.#world;
    const able = this.#nodes.filter((node) => this.#isUp(node) && members.isMember(node));
    return able.length > 0 && this.#random.chance(850) ? this.#random.pick(able) : this.#nemesis.pick();
  }

  /** The spare starts either before or after MEMBER ADD. */
  #addMember(spare: number): void {
    const start = (): void => {
      if (!this.#isUp(spare)) this.#inject({ kind: 'boot', node: spare });
    };
    if (this.#random.chance(500)) start();
    this.#inject({ kind: 'member', node: this.#pickAsked(), change: 'add', subject: spare });
    this.#after(this.#draw(1, 1500), start);
  }

  /** Faults just after an election expose votes and entries that were not durable in time. */
  #onElection(leader: number): void {
    if (this.#stopped) return;
    const { crashAtElectionPermille, crashNewLeaderPermille, carouselPermille } = this.#faults;
    if (this.#random.chance(carouselPermille)) {
      const delayUs = this.#random.chance(500) ? 0 : this.#random.below(this.#roundTripUs());
      this.#afterUs(delayUs, () => this.#turnCarousel(leader));
      return;
    }
    if (this.#random.chance(crashNewLeaderPermille)) {
      const { electionTimeoutMs } = this.#world.options.timing;
      const downMs = this.#draw(electionTimeoutMs >> 2, 4 * electionTimeoutMs);
      this.#afterUs(this.#random.below(this.#roundTripUs()), () => this.#nemesis.crash(leader, downMs));
    } else if (this.#random.chance(crashAtElectionPermille)) {
      const node = this.#nemesis.pick();
      this.#after(this.#random.below(20), () => this.#nemesis.crash(node, this.#draw(1, 400)));
    }
  }

  /**
   * Isolates each new leader early, alone or with a few nodes, and reconnects the previous group. Logs then diverge over
   * several terms and compete (Raft paper, figure 8).
   */
  #turnCarousel(leader: number): void {
    if (this.#exiled !== null) this.#inject({ kind: 'join', routes: this.#exiled });
    const others = this.#nodes.filter((node) => node !== leader);
    const inside = [leader];
    // The isolated group must lack a majority, or no new leader would be elected.
    const insideMax = Math.max(1, this.#nodes.length >> 1);
    for (let room = this.#random.below(insideMax); room > 0; room--) {
      inside.push(...others.splice(this.#random.below(others.length), 1));
    }
    const routes = inside.flatMap((a) =>
      others.flatMap((b): Route[] => [
        [a, b],
        [b, a],
      ]),
    );
    this.#exiled = null;
    if (routes.length === 0) return;
    this.#inject({ kind: 'cut', routes });
    this.#exiled = routes;
    const { electionTimeoutMs } = this.#world.options.timing;
    this.#after(this.#draw(3 * electionTimeoutMs, 8 * electionTimeoutMs), () => {
      if (this.#exiled !== routes) return;
      this.#inject({ kind: 'join', routes });
      this.#exiled = null;
    });
  }

  /** Sometimes crashes a node on a rare code path, before it can sync or send the result. */
  #onMark(node: number, name: string): void {
    if (this.#stopped) return;
    this.#marks.add(name);
    if (name === this.#aimedMark) this.#hit(node);
    const { crashAtMarkPermille } = this.#faults;
    const isHot = HOT_MARKS.has(name);
    if (!this.#random.chance(isHot ? 10 * crashAtMarkPermille : crashAtMarkPermille)) return;
    const { electionTimeoutMs } = this.#world.options.timing;
    // The downtime is often long enough for another node to lead.
    const downMs = this.#random.chance(500)
      ? this.#draw(1, 50)
      : this.#draw(electionTimeoutMs, 4 * electionTimeoutMs);
    this.#afterUs(this.#random.below(this.#roundTripUs()), () => this.#nemesis.crash(node, downMs));
  }

  /** Crashes, pauses or isolates the node, within about one message of now. */
  #hit(node: number): void {
    const forMs = this.#draw(1, 4 * this.#world.options.timing.electionTimeoutMs);
    const others = this.#nodes.filter((other) => other !== node);
    const fault = this.#nemesis.drawHit(node, others);
    this.#aimedMark = null;
    this.#afterUs(this.#random.pick([0, this.#random.below(this.#roundTripUs())]), () => {
      if (this.#isUp(node) && (fault.kind !== 'cut' || others.length > 0)) this.#strike(fault, forMs);
    });
  }

  #onBoot(node: number): void {
    if (this.#stopped || !this.#random.chance(this.#faults.crashAtBootPermille)) return;
    this.#afterUs(this.#random.below(4 * this.#syncUs()), () => this.#nemesis.crash(node, this.#draw(1, 20)));
  }

  #syncUs(): number {
    return this.#world.options.surroundings.syncMsMax * US_PER_MS;
  }

  /** The time of a few messages and syncs. */
  #roundTripUs(): number {
    return 3 * (this.#world.options.surroundings.networkDelayMsMax * US_PER_MS + this.#syncUs());
  }

  /** Crashes a voter before its vote is durable, and restarts it during the same election. */
  #onVote(node: number): void {
    if (this.#stopped || !this.#random.chance(this.#faults.crashAtVotePermille)) return;
    this.#afterUs(this.#random.below(this.#syncUs()), () =>
      this.#nemesis.crash(node, this.#draw(1, 20), 500),
    );
  }

  /** Damages a node that the atlas allows. */
  #harm(draw: (node: number, random: SimRandom) => FaultAction): void {
    const node = pickDamageable(this.#world.atlas, this.#nodes, this.#random);
    if (node !== null) this.#inject(draw(node, this.#random));
  }

  #bootAll(): void {
    for (const node of this.#nodes) this.#boot(node);
  }

  #boot(node: number): void {
    const { atlas, members } = this.#world;
    if (!this.#isUp(node) && members.isWanted(node) && atlas.mayStart(node))
      this.#inject({ kind: 'boot', node });
  }

  #isUp(node: number): boolean {
    return this.#world.machine(node).process.alive;
  }

  #inject(fault: FaultAction): void {
    if (!this.#stopped) this.#world.inject(fault);
  }

  #strike(fault: Fault, forMs: number | null): void {
    const isEnding = fault.kind === 'crash' || fault.kind === 'kill';
    if (fault.kind === 'boot') this.#boot(fault.node);
    else if (!isEnding || this.#isUp(fault.node)) this.#inject(fault);
    const end = endOf(fault, this.#world.options.surroundings.longTailPermille);
    if (end !== null && forMs !== null) this.#after(forMs, () => this.#strike(end, null));
  }

  /** The leader of the first group, or of any shard. */
  #leader(): number | null {
    const shards = this.#world.machines.flatMap(({ id, node }) =>
      (node?.internals.shards.map.all ?? []).filter(({ hosted }) => hosted?.replica.isLeader).map(() => id),
    );
    return shards.length === 0 ? this.#world.leader() : this.#random.pick([this.#world.leader(), ...shards]);
  }

  #draw(low: number, high: number): number {
    return this.#random.between(low, high);
  }

  #after(ms: number, task: () => void): void {
    this.#afterUs(ms * US_PER_MS, task);
  }

  #afterUs(us: number, task: () => void): void {
    this.#world.scheduler.after(us, () => {
      if (!this.#stopped) task();
    });
  }
}
