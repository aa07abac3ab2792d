/**
 * Injects faults at the mean intervals that the seed drew. It aims them by the world's state, but each fault is plain data
 * that replays without the nemesis. It may take down any number of nodes at once.
 */
import type { SyncKind } from '../../../env/disk.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { FaultMix } from '../options.ts';
import type { WorldState } from '../state.ts';
import {
  drawDamage,
  drawDiskError,
  drawFailedSync,
  drawStrayWrite,
  drawTableRot,
  pickDamageable,
} from './disk_nemesis.ts';
import type { FaultAction, OperatorCommand, Route } from './faults.ts';

const US_PER_MS = 1000;
const YEAR_MS = 365 * 86_400_000;
const BOOT_ALL_EVERY_MS = 2000;
const SICK_SYNCS: readonly (SyncKind | 'any')[] = [
  'any',
  'any',
  'any',
  'log',
  'vote',
  'table',
  'manifest',
  'directory',
];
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

export class Nemesis {
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #faults: FaultMix;
  readonly #nodes: readonly number[];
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
  }

  start(): void {
    const faults = this.#faults;
    this.#world.onElection = (node) => this.#onElection(node);
    this.#world.onMark = (node, name) => this.#onMark(node, name);
    this.#world.onBoot = (node) => this.#onBoot(node);
    this.#world.onVote = (node) => this.#onVote(node);
    this.#repeat(faults.crashEveryMs, () => this.#crash(this.#pick(), this.#drawDowntimeMs()));
    this.#repeat(faults.restartStormEveryMs, () => this.#startRestartStorm());
    this.#repeat(faults.blackoutEveryMs, () => this.#blackout());
    this.#repeat(faults.crashInsideEveryMs, () => this.#crashInside());
    this.#repeat(faults.upgradeEveryMs, () => this.#upgrade());
    this.#repeat(faults.pauseEveryMs, () => {
      const node = this.#pick();
      this.#injectFor({ kind: 'pause', node }, { kind: 'resume', node }, this.#draw(10, 3000));
    });
    this.#repeat(faults.slowCpuEveryMs, () => {
      const node = this.#pick();
      const taskUs = this.#random.pick([100, 1000, 10_000]);
      const normal = { kind: 'slow-cpu', node, taskUs: 0 } as const;
      this.#injectFor({ kind: 'slow-cpu', node, taskUs }, normal, this.#draw(100, 4000));
    });
    this.#repeat(faults.partitionEveryMs, () => this.#partition('both ways'));
    this.#repeat(faults.oneWayEveryMs, () => this.#partition('one way'));
    this.#repeat(faults.partialEveryMs, () => this.#partial());
    this.#repeat(faults.flappingEveryMs, () => this.#flap());
    this.#repeat(faults.resetEveryMs, () => {
      const [node, peer] = this.#pickPair();
      if (node !== peer) this.#inject({ kind: 'reset', node, peer });
    });
    this.#repeat(faults.slowNetworkEveryMs, () => {
      const { longTailPermille } = this.#world.options.surroundings;
      const normal = { kind: 'slow-network', longTailPermille } as const;
      const slow = { kind: 'slow-network', longTailPermille: this.#draw(100, 600) } as const;
      this.#injectFor(slow, normal, this.#draw(100, 3000));
    });
    this.#repeat(faults.slowDiskEveryMs, () => {
      const node = this.#pick();
      const factor = this.#random.pick([10, 100]);
      const normal = { kind: 'slow-disk', node, factor: 1 } as const;
      this.#injectFor({ kind: 'slow-disk', node, factor }, normal, this.#draw(100, 4000));
    });
    this.#repeat(faults.sickDiskEveryMs, () => this.#sickenDisks());
    this.#repeat(faults.driftEveryMs, () => {
      const ppm = this.#random.pick([-300_000, -20_000, 0, 20_000, 300_000]);
      this.#inject({ kind: 'drift', node: this.#pick(), ppm });
    });
    this.#repeat(faults.wallJumpEveryMs, () => {
      const node = this.#pick();
      if (this.#random.chance(700)) {
        this.#inject({ kind: 'wall-jump', node, ms: this.#draw(-3_600_000, 3_600_000) });
        return;
      }
      const ms = this.#draw(1, 20) * YEAR_MS;
      const back = { kind: 'wall-jump', node, ms: -ms } as const;
      this.#injectFor({ kind: 'wall-jump', node, ms }, back, this.#draw(10, 5000));
    });
    this.#repeat(faults.freezeEveryMs, () => {
      const node = this.#pick();
      this.#injectFor({ kind: 'freeze', node }, { kind: 'thaw', node }, this.#draw(10, 3000));
    });
    this.#repeat(faults.frozenLeaderEveryMs, () => this.#frozenLeader());
    this.#repeat(faults.commandEveryMs, () => {
      const subject = this.#pick();
      const isPromotion = this.#world.members.committed.learners.includes(subject);
      const transfer = `MEMBER ${isPromotion ? 'PROMOTE' : 'TRANSFER'} ${subject}` as const;
      const text = this.#random.pick<OperatorCommand>(['MERGE', 'FLUSH', 'MEMBER LIST', transfer]);
      this.#inject({ kind: 'command', node: this.#pick(), text });
    });
    this.#repeat(faults.memberChangeEveryMs, () => this.#changeMembers());
    this.#repeat(faults.diskErrorEveryMs, () => this.#inject(drawDiskError(this.#pick(), this.#random)));
    this.#repeat(faults.diskFullEveryMs, () => {
      const node = this.#pick();
      const leftBytes = this.#random.pick([0, 100, 5000]);
      const lacking = this.#random.pick(['space', 'space-at-sync', 'descriptors'] as const);
      this.#injectFor(
        lacking === 'space'
          ? { kind: 'disk-full', node, leftBytes }
          : { kind: 'disk-short', node, of: lacking },
        { kind: 'disk-free', node },
        this.#draw(50, 4000),
      );
    });
    this.#repeat(faults.failedSyncEveryMs, () => this.#inject(drawFailedSync(this.#pick(), this.#random)));
    this.#repeat(faults.damageEveryMs, () => this.#harm(drawDamage));
    this.#repeat(faults.tableRotEveryMs, () => this.#harm(drawTableRot));
    this.#repeat(faults.strayWriteEveryMs, () => this.#harm(drawStrayWrite));
    this.#repeat(faults.diskLostEveryMs, () => this.#harm((node) => ({ kind: 'disk-lost', node })));
    this.#repeat(faults.aimEveryMs ?? 0, () => {
      // No node has reached the last target again.
      if (this.#aimedMark !== null) this.#hit(this.#leader() ?? this.#pick());
      const hot = [...this.#marks].filter((name) => HOT_MARKS.has(name));
      const targets = hot.length > 0 && this.#random.chance(200) ? hot : [...this.#marks];
      if (targets.length > 0) this.#aimedMark = this.#random.pick(targets);
    });
    // Restart stopped nodes regularly, because a crash inside a disk operation schedules no restart.
    this.#repeat(this.#outageMs(BOOT_ALL_EVERY_MS), () => this.#bootAll());
  }

  stop(): void {
    this.#stopped = true;
  }

  #repeat(everyMs: number, fault: () => void): void {
    if (everyMs === 0) return;
    const next = (): void => {
      fault();
      this.#after(this.#draw(1, 2 * everyMs), next);
    };
    this.#after(this.#draw(1, 2 * everyMs), next);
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
    return able.length > 0 && this.#random.chance(850) ? this.#random.pick(able) : this.#pick();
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

  #crash(node: number, downMs: number, killPermille = 200): void {
    if (this.#isUp(node)) this.#inject({ kind: this.#random.chance(killPermille) ? 'kill' : 'crash', node });
    this.#after(this.#outageMs(downMs), () => this.#boot(node));
  }

  #startRestartStorm(): void {
    const node = this.#pick();
    const leader = this.#leader();
    // Slow the leader down, so that its replies to the node's old process arrive after the node has restarted.
    if (leader !== null && leader !== node && this.#random.chance(500)) {
      const factor = this.#random.pick([10, 100]);
      const normal = { kind: 'slow-disk', node: leader, factor: 1 } as const;
      this.#injectFor({ kind: 'slow-disk', node: leader, factor }, normal, this.#draw(500, 2000));
    }
    this.#restartStorm(node, this.#draw(2, 6));
  }

  #restartStorm(node: number, crashes: number): void {
    if (crashes === 0) return;
    this.#crash(node, this.#draw(1, 50));
    this.#after(this.#draw(51, 300), () => this.#restartStorm(node, crashes - 1));
  }

  #blackout(): void {
    for (const node of this.#nodes) this.#crash(node, this.#draw(1, 2000));
  }

  #crashInside(): void {
    const node = this.#pick();
    this.#inject({ kind: 'crash-inside', node, operation: this.#draw(1, 40) });
  }

  #upgrade(): void {
    let atMs = 0;
    for (const node of this.#nodes) {
      this.#after(atMs, () => {
        if (this.#isUp(node)) this.#inject({ kind: 'stop', node });
      });
      const backMs = atMs + this.#draw(100, 800);
      this.#after(backMs, () => this.#boot(node));
      atMs = backMs + this.#draw(0, 1000);
    }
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
      this.#afterUs(this.#random.below(this.#roundTripUs()), () => this.#crash(leader, downMs));
    } else if (this.#random.chance(crashAtElectionPermille)) {
      const node = this.#pick();
      this.#after(this.#random.below(20), () => this.#crash(node, this.#draw(1, 400)));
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
    this.#afterUs(this.#random.below(this.#roundTripUs()), () => this.#crash(node, downMs));
  }

  /** Crashes, pauses or isolates the node, within about one message of now. */
  #hit(node: number): void {
    const forMs = this.#draw(1, 4 * this.#world.options.timing.electionTimeoutMs);
    const others = this.#nodes.filter((other) => other !== node);
    const [outward, inward] = [
      others.map((to): Route => [node, to]),
      others.map((from): Route => [from, node]),
    ];
    const routes = this.#random.pick([outward, inward, [...outward, ...inward]]);
    const [fault, undo] = this.#random.pick<readonly [FaultAction, FaultAction | null]>([
      [{ kind: this.#random.pick(['crash', 'kill']), node }, null],
      [
        { kind: 'pause', node },
        { kind: 'resume', node },
      ],
      [
        { kind: 'cut', routes },
        { kind: 'join', routes },
      ],
    ]);
    this.#aimedMark = null;
    this.#afterUs(this.#random.pick([0, this.#random.below(this.#roundTripUs())]), () => {
      if (!this.#isUp(node) || (fault.kind === 'cut' && routes.length === 0)) return;
      this.#inject(fault);
      this.#after(forMs, () => (undo === null ? this.#boot(node) : this.#inject(undo)));
    });
  }

  #onBoot(node: number): void {
    if (this.#stopped || !this.#random.chance(this.#faults.crashAtBootPermille)) return;
    this.#afterUs(this.#random.below(4 * this.#syncUs()), () => this.#crash(node, this.#draw(1, 20)));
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
    this.#afterUs(this.#random.below(this.#syncUs()), () => this.#crash(node, this.#draw(1, 20), 500));
  }

  /** Cuts a group of nodes off from the others, clients not included; often the leader alone. */
  #partition(how: 'both ways' | 'one way'): void {
    const leader = this.#leader();
    const alone = leader !== null && this.#random.chance(500);
    const inside = this.#nodes.filter((node) => (alone ? node === leader : this.#random.chance(500)));
    const outside = this.#nodes.filter((node) => !inside.includes(node));
    const inward = this.#random.chance(500);
    const routes: Route[] = [];
    for (const a of inside) {
      for (const b of outside) {
        if (how === 'both ways') routes.push([a, b], [b, a]);
        else routes.push(inward ? [b, a] : [a, b]);
      }
    }
    this.#cut(routes, this.#draw(10, 5000));
  }

  #partial(): void {
    const routes: Route[] = [];
    for (const a of this.#nodes) {
      for (const b of this.#nodes) if (a < b && this.#random.chance(400)) routes.push([a, b], [b, a]);
    }
    this.#cut(routes, this.#draw(10, 5000));
  }

  #flap(): void {
    const [a, b] = this.#pickPair();
    if (a === b) return;
    let atMs = 0;
    for (let i = this.#draw(3, 12); i > 0; i--) {
      const cutMs = this.#draw(5, 200);
      this.#after(atMs, () =>
        this.#cut(
          [
            [a, b],
            [b, a],
          ],
          cutMs,
        ),
      );
      atMs += cutMs + this.#draw(5, 300);
    }
  }

  /** Usually hits one disk, often the leader's. */
  #sickenDisks(): void {
    const random = this.#random;
    const isAll = random.chance(200);
    const one = (random.chance(500) ? this.#leader() : null) ?? this.#pick();
    const of = random.pick(SICK_SYNCS);
    const syncMs = !isAll && random.chance(600) ? null : random.pick([200, 600, 2000]);
    const forMs = this.#draw(500, 7000);
    for (const node of isAll ? this.#nodes : [one]) {
      const fault: FaultAction =
        syncMs === null ? { kind: 'disk-hangs', node, of } : { kind: 'disk-crawls', node, of, syncMs };
      this.#injectFor(fault, { kind: 'disk-recovers', node }, forMs);
    }
  }

  #frozenLeader(): void {
    const node = this.#leader();
    if (node === null || this.#nodes.length < 3) return;
    const routes = this.#nodes.flatMap((other): Route[] =>
      other === node
        ? []
        : [
            [node, other],
            [other, node],
          ],
    );
    const forMs = this.#draw(500, 6000);
    this.#injectFor({ kind: 'freeze', node }, { kind: 'thaw', node }, forMs);
    this.#cut(routes, forMs);
  }

  /** Damages a node that the atlas allows. */
  #harm(draw: (node: number, random: SimRandom) => FaultAction): void {
    const node = pickDamageable(this.#world.atlas, this.#nodes, this.#random);
    if (node !== null) this.#inject(draw(node, this.#random));
  }

  #cut(routes: readonly Route[], forMs: number): void {
    if (routes.length > 0) this.#injectFor({ kind: 'cut', routes }, { kind: 'join', routes }, forMs);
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

  #injectFor(fault: FaultAction, undo: FaultAction, forMs: number): void {
    this.#inject(fault);
    this.#after(this.#outageMs(forMs), () => this.#inject(undo));
  }

  #outageMs(usualMs: number): number {
    return Math.ceil((usualMs * (this.#faults.outagePermille ?? 1000)) / 1000);
  }

  /** The leader of the first group, or of any shard. */
  #leader(): number | null {
    const shards = this.#world.machines.flatMap(({ id, node }) =>
      (node?.internals.shards.map.all ?? []).filter(({ hosted }) => hosted?.replica.isLeader).map(() => id),
    );
    return shards.length === 0 ? this.#world.leader() : this.#random.pick([this.#world.leader(), ...shards]);
  }

  #pick(): number {
    return this.#random.pick(this.#nodes);
  }

  #pickPair(): [number, number] {
    return [this.#pick(), this.#pick()];
  }

  #draw(low: number, high: number): number {
    return this.#random.between(low, high);
  }

  #drawDowntimeMs(): number {
    return this.#random.chance(500) ? this.#draw(1, 100) : this.#draw(100, 3000);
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
