/**
 * Draws the faults of a mix at their mean intervals, for the database's worlds and for users' labs. Each fault is plain data that
 * replays without the nemesis. It may take down any number of hosts at once. Its owner adds the faults that only its hosts can have.
 */
import type { FileKind, SyncKind } from '../env/disk.ts';
import type { SimRandom } from '../env/random.ts';
import type { DiskFault } from './disk_fault.ts';
import { type Fault, type Route, routesBetween } from './fault.ts';
import type { FaultMix } from './mix.ts';

export interface Target<Host> {
  readonly hosts: readonly Host[];
  /** The hosts from which a partition cuts these off. Default: the others of `hosts`. */
  readonly outsideOf?: (inside: readonly Host[]) => readonly Host[];
  /** Whether a partition that has drawn all hosts or none takes one host instead. */
  readonly hasTwoSides?: boolean;
  /** The kinds of files whose operations fail. */
  readonly files: readonly (FileKind | 'any')[];
  /** The share of crashes in which the machine keeps its power. */
  readonly killPermille: number;
  /** Runs the task, unless the storm has ended by then. */
  readonly after: (us: number, task: () => void) => void;
  /** Injects the fault, and ends it after that time. With null, it lasts. */
  readonly strike: (fault: Fault<Host>, forMs: number | null) => void;
  readonly isUp: (host: Host) => boolean;
  readonly leader: () => Host | null;
}

const US_PER_MS = 1000;
const YEAR_MS = 365 * 86_400_000;
export const DRIFT_PPM_MAX = 300_000;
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

export class Nemesis<Host> {
  readonly #target: Target<Host>;
  readonly #hosts: readonly Host[];
  readonly #mix: FaultMix;
  readonly #random: SimRandom;

  constructor(target: Target<Host>, mix: FaultMix, random: SimRandom) {
    this.#target = target;
    this.#hosts = target.hosts;
    this.#mix = mix;
    this.#random = random;
  }

  /** Starts the faults of processes, links and clocks, and slow disks. */
  start(): void {
    const [mix, random] = [this.#mix, this.#random];
    this.repeat(mix.crashEveryMs, () => this.crash(this.pick(), this.#drawDowntimeMs()));
    this.repeat(mix.restartStormEveryMs, () => this.#startRestartStorm());
    this.repeat(mix.blackoutEveryMs, () => this.blackout());
    this.repeat(mix.crashInsideEveryMs, () =>
      this.#target.strike(
        { kind: 'crash-inside', node: this.pick(), operation: random.between(1, 40) },
        null,
      ),
    );
    this.repeat(mix.upgradeEveryMs, () => this.#upgrade());
    this.repeat(mix.pauseEveryMs, () =>
      this.strikeFor({ kind: 'pause', node: this.pick() }, random.between(10, 3000)),
    );
    this.repeat(mix.slowCpuEveryMs, () => {
      const fault = {
        kind: 'slow-cpu',
        node: this.pick(),
        taskUs: random.pick([100, 1000, 10_000]),
      } as const;
      this.strikeFor(fault, random.between(100, 4000));
    });
    this.repeat(mix.partitionEveryMs, () => this.#partition('both ways'));
    this.repeat(mix.oneWayEveryMs, () => this.#partition('one way'));
    this.repeat(mix.partialEveryMs, () => this.#partial());
    this.repeat(mix.flappingEveryMs, () => this.#flap());
    this.repeat(mix.resetEveryMs, () => {
      const [node, peer] = [this.pick(), this.pick()];
      if (node !== peer) this.#target.strike({ kind: 'reset', node, peer }, null);
    });
    this.repeat(mix.slowNetworkEveryMs, () =>
      this.strikeFor(
        { kind: 'slow-network', longTailPermille: random.between(100, 600) },
        random.between(100, 3000),
      ),
    );
    this.repeat(mix.slowDiskEveryMs, () =>
      this.strikeFor(
        { kind: 'slow-disk', node: this.pick(), factor: random.pick([10, 100]) },
        random.between(100, 4000),
      ),
    );
    this.repeat(mix.sickDiskEveryMs, () => this.#sickenDisks());
    this.repeat(mix.driftEveryMs, () => {
      const ppm = random.pick([-DRIFT_PPM_MAX, -20_000, 0, 20_000, DRIFT_PPM_MAX]);
      this.#target.strike({ kind: 'drift', node: this.pick(), ppm }, null);
    });
    this.repeat(mix.wallJumpEveryMs, () => this.#jump());
    this.repeat(mix.freezeEveryMs, () =>
      this.strikeFor({ kind: 'freeze', node: this.pick() }, random.between(10, 3000)),
    );
    this.repeat(mix.frozenLeaderEveryMs, () => this.#frozenLeader());
  }

  /** Starts the failed reads, writes and syncs, and full disks. */
  startDiskErrors(): void {
    const [mix, random, { files, strike }] = [this.#mix, this.#random, this.#target];
    this.repeat(mix.diskErrorEveryMs, () => strike(drawDiskError(this.pick(), random, files), null));
    this.repeat(mix.diskFullEveryMs, () => {
      const node = this.pick();
      const leftBytes = random.pick([0, 100, 5000]);
      const lacking = random.pick(['space', 'space-at-sync', 'descriptors'] as const);
      this.strikeFor(
        lacking === 'space'
          ? { kind: 'disk-full', node, leftBytes }
          : { kind: 'disk-short', node, of: lacking },
        random.between(50, 4000),
      );
    });
    this.repeat(mix.failedSyncEveryMs, () => strike(drawFailedSync(this.pick(), random, files), null));
  }

  /** 0 never runs the task. */
  repeat(everyMs: number, task: () => void): void {
    if (everyMs === 0) return;
    const next = (): void => {
      task();
      this.after(this.#random.between(1, 2 * everyMs), next);
    };
    this.after(this.#random.between(1, 2 * everyMs), next);
  }

  after(ms: number, task: () => void): void {
    this.#target.after(ms * US_PER_MS, task);
  }

  pick(): Host {
    return this.#random.pick(this.#hosts);
  }

  /** @param forMs The mix may shorten it. */
  strikeFor(fault: Fault<Host>, forMs: number): void {
    this.#target.strike(fault, this.outageMs(forMs));
  }

  outageMs(usualMs: number): number {
    return Math.ceil((usualMs * (this.#mix.outagePermille ?? 1000)) / 1000);
  }

  crash(node: Host, downMs: number, killPermille = this.#target.killPermille): void {
    const isKill = this.#target.isUp(node) && this.#random.chance(killPermille);
    this.strikeFor({ kind: isKill ? 'kill' : 'crash', node }, downMs);
  }

  blackout(): void {
    for (const node of this.#hosts) this.crash(node, this.#random.between(1, 2000));
  }

  /** A fault for a host that is between two steps of a protocol: a crash, a pause, or a cut from the others. */
  drawHit(node: Host, others: readonly Host[]): Fault<Host> {
    const outward = others.map((to): Route<Host> => [node, to]);
    const inward = others.map((from): Route<Host> => [from, node]);
    const routes = this.#random.pick([outward, inward, [...outward, ...inward]]);
    return this.#random.pick<Fault<Host>>([
      { kind: this.#random.pick(['crash', 'kill']), node },
      { kind: 'pause', node },
      { kind: 'cut', routes },
    ]);
  }

  #startRestartStorm(): void {
    const [node, leader, random] = [this.pick(), this.#target.leader(), this.#random];
    // Slow the leader down, so that its replies to the node's old process arrive after the node has restarted.
    if (leader !== null && leader !== node && random.chance(500))
      this.strikeFor(
        { kind: 'slow-disk', node: leader, factor: random.pick([10, 100]) },
        random.between(500, 2000),
      );
    this.#restartStorm(node, random.between(2, 6));
  }

  #restartStorm(node: Host, crashes: number): void {
    if (crashes === 0) return;
    this.crash(node, this.#random.between(1, 50));
    this.after(this.#random.between(51, 300), () => this.#restartStorm(node, crashes - 1));
  }

  #upgrade(): void {
    const { isUp, strike } = this.#target;
    let atMs = 0;
    for (const node of this.#hosts) {
      this.after(atMs, () => {
        if (isUp(node)) strike({ kind: 'stop', node }, null);
      });
      const backMs = atMs + this.#random.between(100, 800);
      this.after(backMs, () => strike({ kind: 'boot', node }, null));
      atMs = backMs + this.#random.between(0, 1000);
    }
  }

  #jump(): void {
    const [node, random] = [this.pick(), this.#random];
    if (random.chance(700))
      this.#target.strike({ kind: 'wall-jump', node, ms: random.between(-3_600_000, 3_600_000) }, null);
    else
      this.strikeFor(
        { kind: 'wall-jump', node, ms: random.between(1, 20) * YEAR_MS },
        random.between(10, 5000),
      );
  }

  /** Cuts a group of hosts off from the others; often the leader alone. */
  #partition(how: 'both ways' | 'one way'): void {
    const [leader, random] = [this.#target.leader(), this.#random];
    const alone = leader !== null && random.chance(500);
    const drawn = this.#hosts.filter((host) => (alone ? host === leader : random.chance(500)));
    const isOneSided = drawn.length === 0 || drawn.length === this.#hosts.length;
    const inside = isOneSided && this.#target.hasTwoSides ? [this.pick()] : drawn;
    const outside = this.#target.outsideOf?.(inside) ?? this.#hosts.filter((host) => !inside.includes(host));
    const inward = random.chance(500);
    const routes: Route<Host>[] = [];
    for (const a of inside) {
      for (const b of outside) {
        if (how === 'both ways') routes.push([a, b], [b, a]);
        else routes.push(inward ? [b, a] : [a, b]);
      }
    }
    this.#cut(routes, random.between(10, 5000));
  }

  #partial(): void {
    const routes: Route<Host>[] = [];
    for (const [at, a] of this.#hosts.entries())
      for (const b of this.#hosts.slice(at + 1)) if (this.#random.chance(400)) routes.push([a, b], [b, a]);
    this.#cut(routes, this.#random.between(10, 5000));
  }

  #flap(): void {
    const [a, b] = [this.pick(), this.pick()];
    if (a === b) return;
    let atMs = 0;
    for (let i = this.#random.between(3, 12); i > 0; i--) {
      const cutMs = this.#random.between(5, 200);
      this.after(atMs, () => this.#cut(routesBetween(b, [a]), cutMs));
      atMs += cutMs + this.#random.between(5, 300);
    }
  }

  /** Usually hits one disk, often the leader's. */
  #sickenDisks(): void {
    const random = this.#random;
    const isAll = random.chance(200);
    const one = (random.chance(500) ? this.#target.leader() : null) ?? this.pick();
    const of = random.pick(SICK_SYNCS);
    const syncMs = !isAll && random.chance(600) ? null : random.pick([200, 600, 2000]);
    const forMs = random.between(500, 7000);
    for (const node of isAll ? this.#hosts : [one])
      this.strikeFor(
        syncMs === null ? { kind: 'disk-hangs', node, of } : { kind: 'disk-crawls', node, of, syncMs },
        forMs,
      );
  }

  #frozenLeader(): void {
    const node = this.#target.leader();
    if (node === null || this.#hosts.length < 3) return;
    const routes = this.#hosts.flatMap((other) => (other === node ? [] : routesBetween(other, [node])));
    const forMs = this.#random.between(500, 6000);
    this.strikeFor({ kind: 'freeze', node }, forMs);
    this.#cut(routes, forMs);
  }

  #cut(routes: readonly Route<Host>[], forMs: number): void {
    if (routes.length > 0) this.strikeFor({ kind: 'cut', routes }, forMs);
  }

  #drawDowntimeMs(): number {
    return this.#random.chance(500) ? this.#random.between(1, 100) : this.#random.between(100, 3000);
  }
}

/** Draws a read or write error. */
export function drawDiskError<Host>(
  node: Host,
  random: SimRandom,
  files: Target<Host>['files'],
): DiskFault<Host> {
  return {
    kind: 'disk-error',
    node,
    operation: random.pick(['read', 'write']),
    file: random.pick(files),
    after: random.between(1, 12),
    seen: 'at-crash',
  };
}

export function drawFailedSync<Host>(
  node: Host,
  random: SimRandom,
  files: Target<Host>['files'],
): DiskFault<Host> {
  return {
    kind: 'disk-error',
    node,
    operation: 'sync',
    file: random.pick(files),
    after: random.between(1, 10),
    seen: random.pick(['at-crash', 'at-once']),
  };
}
