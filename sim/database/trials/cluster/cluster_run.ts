/**
 * The rig of the trials that need whole nodes, which scenes in `test` use too. Its user starts nodes, injects faults, sends commands
 * and waits for their effects. An exception fails the run. The world checks Raft's invariants throughout. At the end it
 * shuts the nodes down, and checks that they hold no timer, file or connection.
 */
import { toError } from '../../../../src/base/errors.ts';
import type { Network } from '../../../../src/io/network.ts';
import type { Request } from '../../../../src/kv/requests/request.ts';
import type { Result } from '../../../../src/kv/requests/result.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import { SimRandom } from '../../../env/random.ts';
import { LineClient } from '../../world/clients/line_client.ts';
import { drawOptions } from '../../world/draw_options.ts';
import type { Route } from '../../world/faults/faults.ts';
import type { Machine } from '../../world/machine.ts';
import type { MemberChange } from '../../world/members.ts';
import { PLAIN_TUNING, type WorldOptions } from '../../world/options.ts';
import { quietWorld } from '../../world/profiles/profile.ts';
import type { RunResult } from '../../world/result.ts';
import { scenarioWithoutEvents } from '../../world/scenario.ts';
import type { NodeHooks, WorldState } from '../../world/state.ts';
import { World } from '../../world/world.ts';
import type { Trial } from '../trial.ts';
import { Caller } from './caller.ts';

const PATIENCE_MS = 20_000;
const STEP_MS = 2;

/** Small sizes, because allocating and copying at starts and crashes dominates a short run. */
export const CLUSTER_TUNING = {
  ...PLAIN_TUNING,
  segmentBytes: 1 << 14,
  cacheBytes: 1 << 14,
  memtableBytes: 1 << 15,
  noLeaderMs: 600,
  answerMs: 1000,
  digestWindowEntries: 1024,
};

/** Overrides the default: three nodes, no random clients, and no forced rare paths or tiny sizes. */
export type Changes = (random: SimRandom, drawn: WorldOptions) => Partial<WorldOptions>;

export function runOnCluster(
  seed: string,
  task: (run: ClusterRun) => void,
  changes: Changes = () => ({}),
): RunResult {
  const random = new SimRandom(seed).fork('options');
  const drawn = drawOptions(random);
  const options = {
    ...quietWorld(drawn),
    clients: 0,
    timing: { heartbeatMs: 30, electionTimeoutMs: 150 },
    tuning: CLUSTER_TUNING,
    maybes: {},
    tinySizes: [],
    ...changes(random.fork('changes'), drawn),
  };
  const world = new World(seed, scenarioWithoutEvents(seed, options), null);
  world.enter(() => {
    const run = new ClusterRun(world);
    try {
      task(run);
      world.isStorm = false;
      if (!world.failed) world.phases.shutDown();
      if (!world.failed) run.afterShutdown();
    } catch (error) {
      world.fail('steps', toError(error).stack ?? String(error));
    }
  });
  return world.result();
}

export function clusterTrial(task: (run: ClusterRun) => void, changes?: Changes): Trial['run'] {
  return ({ seed }, mark) => {
    const { failure, marks } = runOnCluster(seed, task, changes);
    for (const name of marks) mark(name);
    return failure && `${failure.check}: ${failure.message}`;
  };
}

/** Forces each of these rare paths in some runs. */
export function drawMaybes(names: readonly string[], random: SimRandom): Record<string, number> {
  return Object.fromEntries(names.map((name) => [name, random.chance(300) ? 200 : 0]));
}

export class ClusterRun {
  readonly world: WorldState;
  readonly random: SimRandom;
  readonly machines: readonly Machine[];
  readonly hooks: NodeHooks;
  /** The network as clients see it. */
  readonly outside: Network;
  /** Called after the world has shut its nodes down. */
  afterShutdown = (): void => {};
  readonly #blocked: Route[] = [];

  constructor(world: WorldState) {
    this.world = world;
    this.random = world.random.fork('steps');
    this.machines = world.machines;
    this.hooks = world.lifecycle.hooks;
    this.outside = world.attachOutside('clients');
    this.hooks.onStop = ({ id }, error) => world.fail('node failure', `node ${id}: ${error.stack}`);
    world.invariants.areValuesUnique = false;
    // Every machine stays off until a step starts it.
    for (const { process } of world.machines) process.crash();
  }

  get nowMs(): number {
    return this.world.scheduler.nowUs / 1000;
  }

  /** The machine of the leader with the highest term. */
  get leader(): Machine | undefined {
    return this.machines[(this.world.leader() ?? 0) - 1];
  }

  /** The machines whose nodes are open. */
  get running(): Machine[] {
    return this.machines.filter(({ node }) => node !== null);
  }

  get #founders(): readonly Machine[] {
    return this.machines.slice(0, this.world.options.nodes);
  }

  /** @throws Error once a check has failed, which ends the run. */
  advance(ms: number): void {
    this.world.advance(ms);
    if (this.world.failed) throw new Error('a check has failed');
  }

  waitFor(what: string, isThere: () => boolean, limitMs = PATIENCE_MS): void {
    for (const endMs = this.nowMs + limitMs; !isThere(); this.advance(STEP_MS))
      if (this.nowMs > endMs) throw new Error(`not seen within ${limitMs} ms: ${what}`);
  }

  /** Waits until all live nodes follow one leader and have applied its whole log. Returns the leader's machine. */
  settle(): Machine {
    const follows = ({ process, node }: Machine): boolean =>
      !process.alive ||
      (node?.replica.leader === this.leader?.node?.replica.leader &&
        node?.replica.appliedIndex === this.leader?.node?.groupLog.lastIndex);
    this.waitFor('nodes that agree', () => this.leader !== undefined && this.machines.every(follows));
    return this.machines[(this.world.leader() ?? 0) - 1];
  }

  /** Starts the founders that are down, and waits until they agree. Returns the leader's machine. */
  start(): Machine {
    this.boot(...this.#founders);
    return this.settle();
  }

  boot(...machines: readonly Machine[]): void {
    for (const { id, process } of machines) if (!process.alive) this.world.inject({ kind: 'boot', node: id });
  }

  crash(...machines: readonly Machine[]): void {
    for (const { id, process } of machines) if (process.alive) this.world.inject({ kind: 'crash', node: id });
  }

  /** Blocks the traffic between this machine and the other founders, until `heal`. Clients still reach it. */
  cutOff({ id }: Machine, direction: 'both ways' | 'inbound' = 'both ways'): void {
    const routes = this.#founders.flatMap((other): Route[] => (other.id === id ? [] : [[other.id, id]]));
    if (direction === 'both ways') routes.push(...routes.map(([from, to]): Route => [to, from]));
    this.#blocked.push(...routes);
    this.world.inject({ kind: 'cut', routes });
  }

  heal(): void {
    if (this.#blocked.length > 0) this.world.inject({ kind: 'join', routes: this.#blocked.splice(0) });
  }

  /** Sends MEMBER ADD or MEMBER REMOVE to a node, which must report success. */
  changeMember({ id }: Machine, change: MemberChange, subject: number): void {
    const before = this.world.members.acknowledged;
    this.world.inject({ kind: 'member', node: id, change, subject });
    this.waitFor(
      `success of the request to ${change} node ${subject}`,
      () => this.world.members.acknowledged > before,
    );
  }

  connect({ host }: Machine, text = ''): LineClient {
    return new LineClient(this.outside, host, text);
  }

  call(machine: Machine): Caller {
    return new Caller(this.connect(machine, '\n'), (what, isThere) => this.waitFor(what, isThere));
  }

  /** Hands a request to a node's router, without a connection. */
  route({ node, process }: Machine, request: Request, onResult: (result: Result) => void = () => {}): void {
    process.run(() => node?.groups.get(FIRST_GROUP)?.router.route([request], ([result]) => onResult(result)));
  }
}
