/**
 * The nodes' vector indexes. At each start a node draws its distance kernel, its thresholds and its worker threads, and may meet
 * a rotten checkpoint or a failing worker. Afterwards all indexes must catch up unasked, agree byte for byte, and leave nothing
 * behind.
 */
import { sometimes } from '../../../../src/base/rare.ts';
import type { LogFields } from '../../../../src/io/logger.ts';
import type { NodeOptions } from '../../../../src/server/node/node.ts';
import type { SimRandom } from '../../../env/random.ts';
import { uselessTables } from '../checks/leftovers.ts';
import { DATA } from '../lifecycle.ts';
import type { Machine } from '../machine.ts';
import type { Actor } from '../profiles/profile.ts';
import type { WorldState } from '../state.ts';
import { SimWorkers, WORKER_FAILURE } from './sim_workers.ts';
import { CHECKPOINT, indexProblem } from './vector_checks.ts';

const SHORTAGE_PERMILLE = 500;
/** In this many election timeouts, a cluster has mostly started and replayed its log. */
const SHORTAGE_TIMEOUTS = 5;
/** A failed index is tried again after ten seconds. */
const PATIENCE_MS = 60_000;
const PAUSE_MS_MAX = 1000;

export class VectorIndexes implements Actor {
  /** The check for pinned tables, which must come after the last reads. */
  readonly pins: Actor = { onCalm: () => {}, afterBlackout: () => this.#checkPins() };
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #workers = new Map<Machine, SimWorkers>();
  readonly #rotPermille: number;
  readonly #failingPermille: number;

  constructor(world: WorldState) {
    const { hooks } = world.lifecycle;
    const { options, onLog } = hooks;
    this.#world = world;
    this.#random = world.random.fork('vector indexes');
    this.#rotPermille = this.#random.pick([0, 0, 500]);
    this.#failingPermille = this.#random.pick([0, 0, 0, 300]);
    hooks.options = (machine) => ({ ...options(machine), ...this.#onStart(machine) });
    hooks.onLog = (machine, event, fields) => {
      onLog(machine, event, fields);
      this.#onEvent(machine, event, fields);
    };
  }

  onCalm(): void {}

  finish(): void {
    this.#checkIndexes();
    const { atlas, options, lifecycle, scheduler } = this.#world;
    if (options.nodes !== 3 || options.spares > 0 || !this.#random.chance(SHORTAGE_PERMILLE)) return;
    const [victim] = atlas.minority;
    // After the blackout, one node has no file descriptor when it looks for its collections.
    lifecycle.hooks.onOpen = ({ id, disk }) => {
      if (id !== victim) return;
      disk.lack('descriptors');
      scheduler.after(1000 * SHORTAGE_TIMEOUTS * options.timing.electionTimeoutMs, () => disk.restoreSpace());
    };
  }

  afterBlackout(): void {
    this.#world.lifecycle.hooks.onOpen = () => {};
    for (const { disk } of this.#world.machines) disk.heal();
    this.#checkIndexes();
  }

  /** A merge replaces all tables, so an old table that stays on disk is pinned by a read that has ended. */
  #checkPins(): void {
    const merged = new Set<Machine>();
    const sound = this.#world.inService().filter(({ id }) => !this.#world.atlas.isInjured(id));
    for (const machine of sound)
      machine.process.run(() => machine.node?.store.merge(() => merged.add(machine)));
    this.#await((machine) => {
      if (!sound.includes(machine)) return null;
      const [pinned] = merged.has(machine) ? uselessTables(machine.disk, `${DATA}/tables`) : ['a merge'];
      return pinned === undefined ? null : `${pinned} is still there`;
    });
  }

  #checkIndexes(): void {
    const built = new Map<string, number>();
    this.#await((machine) => indexProblem(machine, this.#workers.get(machine)?.held ?? new Set(), built));
  }

  #await(problemOf: (machine: Machine) => string | null): void {
    const world = this.#world;
    for (const machine of world.inService()) {
      for (let waitedMs = 0; !world.failed;) {
        const problem = problemOf(machine);
        if (problem === null) break;
        if (waitedMs > PATIENCE_MS) world.fail('vectors', `${machine.host} at rest: ${problem}`);
        const pauseMs = Math.min(PAUSE_MS_MAX, 20 + waitedMs);
        world.advance(pauseMs);
        waitedMs += pauseMs;
      }
    }
  }

  #onStart(machine: Machine): Partial<NodeOptions> {
    const [random, { disk, clock }] = [this.#random, machine];
    for (const path of disk.files().filter((one) => CHECKPOINT.test(one) && disk.sizeOf(one) > 0))
      if (random.chance(this.#rotPermille)) disk.flipByte(path, random.below(disk.sizeOf(path)));
    const workers = new SimWorkers(
      random,
      clock,
      random.chance(this.#failingPermille) ? 'fails once' : 'sound',
    );
    this.#workers.set(machine, workers);
    return {
      vectors: {
        kernel: random.chance(650) ? 'simd' : 'scalar',
        workers: random.chance(750) ? workers : undefined,
        indexedFrom: random.pick([1, 1, 16, 40]),
        checkpointChanges: random.pick([4, 16, 48]),
        inlineWorkMax: random.pick([0, 0, 750_000]),
      },
    };
  }

  /** Indexes swallow their errors, failed assertions too. So each one that they log needs an injected cause. */
  #onEvent({ id, host, process }: Machine, event: string, fields: LogFields): void {
    if (!/^vector-(index|checkpoint)-/.test(event)) return;
    if (event === 'vector-checkpoint-ignored') sometimes('a damaged vector checkpoint is ignored');
    if (event === 'vector-index-failed') sometimes('a vector index fails');
    const isAboutAFile = event !== 'vector-index-failed' || `${fields.why}`.includes(DATA);
    if (fields.why !== WORKER_FAILURE && process.alive && !(isAboutAFile && this.#world.atlas.isInjured(id)))
      this.#world.fail('vectors', `${host} logged ${event} ${JSON.stringify(fields)}`);
  }
}
