/**
 * An operator who splits shards, moves replicas, and adds, drains and removes nodes during the storm. After the faults, and
 * again after the blackout, all that work must finish.
 */
import { sometimes } from '../../../../src/base/rare.ts';
import { SLOTS } from '../../../../src/codec/slots.ts';
import { groupOfShard } from '../../../../src/kv/shard/shard_group.ts';
import { FIRST_GROUP } from '../../../../src/server/options/node_options.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { FaultAction, OperatorCommand } from '../faults/faults.ts';
import type { Machine } from '../machine.ts';
import { slotOfKey } from '../oracle/timeline.ts';
import { type Actor, repeat } from '../profiles/profile.ts';
import type { WorldState } from '../state.ts';
import { unfinishedWork } from './shard_checks.ts';
import { Tellers } from './tellers.ts';

const MISSED_SPLIT_PERMILLE = 400;
const TELLERS_PERMILLE = 500;
const REPLICAS = 3;
/** Each shard costs heartbeats and ticks, and few bugs need many. */
const SHARDS_MAX = [2, 3, 3, 4, 4, 7];
/** The operator splits quickly until it has this many shards, so that most of a storm has them. */
const FIRST_SHARDS = [2, 2, 3, 5];
const SPLIT_MS = 40;
const SETTLE_TIMEOUTS = 300;
/** Only one restart in ten is quick enough that the followers sleep on. */
const RESTARTS_IN_SLEEP = [0, 0, 6];

export class ShardedCluster implements Actor {
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #keys: readonly string[];
  readonly #stopOperator: () => void;
  readonly #shardsMax: number;
  readonly #firstShards: number;
  readonly #slowGroupPermille: number;
  readonly #tellersPermille: number;
  /** The slots at which it has asked for a split. */
  readonly #slots: number[] = [];
  #isStarting = true;
  #isCalm = false;

  /** @param keys Those that the clients use. */
  constructor(world: WorldState, keys: readonly string[], tellersPermille = TELLERS_PERMILLE) {
    this.#world = world;
    this.#random = world.random.fork('shards');
    this.#keys = keys;
    this.#tellersPermille = tellersPermille;
    // A scenario lists the operator's commands among its faults.
    const everyMs = this.#random.pick([100, 300]);
    // The first splits meet an empty store, or one with data.
    let dueAtMs = this.#random.pick([0, 0, 400]);
    this.#shardsMax = this.#random.fork('most shards').pick(SHARDS_MAX);
    this.#firstShards = Math.min(this.#shardsMax, this.#random.pick(FIRST_SHARDS));
    this.#slowGroupPermille = this.#random.pick([0, 0, 300]);
    this.#stopOperator = repeat(world, SPLIT_MS, (nowMs) => {
      if (world.isScripted || nowMs < dueAtMs) return;
      dueAtMs = nowMs + (this.#isStarting ? 0 : everyMs);
      this.#operate();
    });
  }

  onCalm(): void {
    this.#isCalm = true;
    this.#stopOperator();
  }

  finish(): void {
    this.#settle('the faults');
  }

  afterBlackout(): void {
    this.#settle('the blackout');
    for (let left = this.#random.pick(RESTARTS_IN_SLEEP); left > 0 && !this.#world.failed; left--)
      this.#restartInSleep();
    const tellers = new Tellers(this.#world);
    if (!this.#world.failed && tellers.canRun && this.#random.chance(this.#tellersPermille)) {
      tellers.run();
      this.#settle('the tellers');
    }
  }

  #operate(): void {
    const [world, random] = [this.#world, this.#random];
    const members = world.members.committed.members.map(({ id }) => id);
    const [node, other] = [random.pick(members), random.pick(members)];
    const shards = world.machine(node).node?.internals.shards;
    if (shards === undefined) return;
    const { all } = shards.map;
    const { replicas, draining, splits } = shards.settings.current;
    const send = (text: OperatorCommand): void => world.inject({ kind: 'command', node, text });
    const choice = random.below(100);
    const spare = world.members.nextSpare();
    this.#isStarting &&= all.length + splits.length < this.#firstShards;
    if (all.length > 0 && !this.#isStarting && random.chance(this.#slowGroupPermille))
      this.#slowDown(random.pick([FIRST_GROUP, ...all.map(({ first }) => groupOfShard(first))]));
    if (replicas === 0) send(`SHARD SET REPLICAS ${Math.min(REPLICAS, members.length)}`);
    else if (this.#isStarting || (choice < 30 && all.length + splits.length < this.#shardsMax)) {
      send(`SHARD SPLIT AT ${this.#drawSlot()}`);
      if (other !== node && !this.#isStarting && random.chance(MISSED_SPLIT_PERMILLE)) this.#missSplit(other);
    } else if (all.length === 0) return;
    else if (choice < 65) {
      const { first, report } = random.pick(all);
      send(`SHARD MOVE ${first} ${random.pick(report?.voters ?? members)} ${other}`);
    } else if (choice < 75) send(`MEMBER DRAIN ${other}`);
    else if (choice < 85 && draining.length > 0) {
      const subject = random.pick(draining);
      const isEmpty = world.machine(subject).node?.groups.size === 1;
      if (isEmpty && random.chance(500)) world.inject({ kind: 'member', node, change: 'remove', subject });
      else send(`MEMBER DRAIN ${subject} CANCEL`);
    } else if (choice < 95 && spare !== null) {
      const actions: FaultAction[] = [
        { kind: 'member', node, change: 'add', subject: spare },
        { kind: 'boot', node: spare },
      ];
      for (const action of actions) world.inject(action);
    } else send(random.pick([`SHARD SET DEAD-MS ${random.pick([0, 1000])}`, 'SHARD REBALANCE'] as const));
  }

  /** A node shows a split late, and a command may be lost. So once it has asked for enough, it repeats itself. */
  #drawSlot(): number {
    const [random, slots] = [this.#random, this.#slots];
    if (slots.length + 1 >= this.#shardsMax) return random.pick(slots);
    // A split at a key's own slot tests the border.
    const slot = random.chance(700)
      ? slotOfKey(random.pick(this.#keys)) + random.below(2)
      : random.between(1, SLOTS - 1);
    if (slot > 0 && slot < SLOTS && !slots.includes(slot)) slots.push(slot);
    return slot;
  }

  #slowDown(group: number): void {
    const { electionTimeoutMs } = this.#world.options.timing;
    const ms = this.#random.between(1, this.#random.pick([1, 4]) * electionTimeoutMs);
    this.#world.inject({ kind: 'slow-group', group, ms });
  }

  /**
   * Pauses a node, which then takes requests with an outdated map. Or keeps it down until the others have split and flushed: if they
   * keep a short log, it skips the split by a snapshot.
   */
  #missSplit(node: number): void {
    const world = this.#world;
    const { electionTimeoutMs } = world.options.timing;
    const later = (timeouts: number, act: () => void): void => {
      world.scheduler.after(timeouts * electionTimeoutMs * 1000, () => this.#isCalm || act());
    };
    if (this.#random.chance(650)) {
      world.inject({ kind: 'pause', node });
      later(this.#random.between(1, 4), () => world.inject({ kind: 'resume', node }));
      return;
    }
    world.inject({ kind: 'crash', node });
    later(5, () => {
      for (const { id } of world.inService()) world.inject({ kind: 'command', node: id, text: 'FLUSH' });
    });
    later(6, () => world.members.isWanted(node) && world.inject({ kind: 'boot', node }));
  }

  /** Restarts the leader of a sleeping shard at once. No request wakes its followers, and they must still elect a leader. */
  #restartInSleep(): void {
    const world = this.#world;
    const leadsInSleep = ({ node }: Machine): boolean =>
      [...(node?.groups.values() ?? [])].some(({ replica }) => replica.isLeader && replica.isAsleep);
    world.advance(3 * world.options.timing.electionTimeoutMs);
    const machine = world.inService().find(leadsInSleep);
    if (machine === undefined || world.atlas.isAnyInjured) return;
    sometimes('the leader of a sleeping shard restarts');
    world.lifecycle.crash(machine);
    world.lifecycle.boot(machine);
    this.#settle('the leader of a sleeping shard restarted');
  }

  #settle(after: string): void {
    const world = this.#world;
    let problem: string | null = null;
    for (let timeouts = 0; timeouts < SETTLE_TIMEOUTS && !world.failed; timeouts++) {
      world.advance(world.options.timing.electionTimeoutMs);
      problem = unfinishedWork(world);
      if (problem === null) return;
    }
    world.fail('liveness', `${SETTLE_TIMEOUTS} election timeouts after ${after}, ${problem}`);
  }
}
