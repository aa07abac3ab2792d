/**
 * Clients send the commands of Redis' collections under the general faults, without and with shards. After the blackout every key
 * is read, and the history must be strictly serializable by the model in `sim/spec/collections`. `waiters.ts`, `messages.ts` and
 * `records.ts` have the other checks.
 */
import { sometimes } from '../../../src/base/rare.ts';
import type { SimRandom } from '../../env/random.ts';
import type { Family } from '../../spec/collections/family.ts';
import { timeToLive, typeOf } from '../../spec/collections/keyspace.ts';
import type { Request, Step } from '../../spec/collections/model.ts';
import type { WorldOptions } from '../options.ts';
import { type Actor, type Profile, quietWorld, repeat } from '../profiles/profile.ts';
import { SHARDS, ShardedCluster } from '../shards/profile.ts';
import type { WorldState } from '../state.ts';
import { CollectionClient } from './client.ts';
import { CollectionHistory, describeCall, type RecordedCall } from './history.ts';
import { Messages } from './messages.ts';
import { checkRecords } from './records.ts';
import { Waiters } from './waiters.ts';
import { advanceUntil } from './wire.ts';

const CLIENTS = 5;
const STEP_MS = 4;
const RECONNECT_MS = 100;
const TINY_TREES_PERMILLE = 800;
const ATTEMPTS_MAX = 20;
const PATIENCE_MS = 20_000;

export const COLLECTIONS: Profile = {
  name: 'collections',
  permille: 300,
  stormMs: 3500,
  options: (general, random) => ({
    ...optionsOf(general, random),
    nodes: random.pick([1, 3, 3, 3]),
    spares: 0,
  }),
  start: (world) => new Collections(world, null),
};

export const COLLECTION_SHARDS: Profile = {
  name: 'collection-shards',
  permille: 150,
  stormMs: 4000,
  options(general, random) {
    const options = optionsOf(general, random);
    return { ...options, nodes: Math.min(options.nodes, 4), spares: Math.min(options.spares, 1) };
  },
  start: (world) => new Collections(world, new ShardedCluster(world, 0)),
};

function optionsOf(general: WorldOptions, random: SimRandom): WorldOptions {
  // With the general timing, most calls of so short a storm would get no answer. The bound in `waiters.ts` needs fast machines too.
  const { timing, tuning, surroundings } = quietWorld(general);
  const fast = {
    timing,
    tuning,
    surroundings: { ...surroundings, ownership: general.surroundings.ownership },
  };
  const options = SHARDS.options(
    { ...general, ...fast, faults: { ...general.faults, sickDiskEveryMs: 0 } },
    random,
  );
  const trees = random.chance(TINY_TREES_PERMILLE) ? ['tree-node-bytes'] : [];
  return { ...options, profileClients: CLIENTS, tinySizes: [...new Set([...options.tinySizes, ...trees])] };
}

class Collections implements Actor {
  readonly #world: WorldState;
  /** Splits and moves the shards, and waits for that to end. */
  readonly #cluster: ShardedCluster | null;
  readonly #history: CollectionHistory;
  readonly #messages: Messages;
  readonly #waiters: Waiters;
  readonly #clients: readonly CollectionClient[];
  readonly #reader: CollectionClient;
  readonly #stopStorm: readonly (() => void)[];

  constructor(world: WorldState, cluster: ShardedCluster | null) {
    this.#world = world;
    this.#cluster = cluster;
    world.invariants.areValuesUnique = false;
    this.#history = new CollectionHistory(world.random.fork('families'));
    this.#messages = new Messages(world);
    this.#waiters = new Waiters(world);
    const context = { world, history: this.#history, messages: this.#messages };
    this.#clients = Array.from(
      { length: world.options.profileClients ?? CLIENTS },
      (_none, at) => new CollectionClient(context, `client${at + 1}`),
    );
    this.#reader = new CollectionClient(context, 'reader');
    this.#messages.onEarlyDelivery = ({ family, request }) => {
      sometimes('a message arrives before the answer of its request');
      const steps = family.keysOf(request).flatMap((key) => family.whole(key).slice(0, 1));
      if (this.#reader.isIdle) this.#reader.ask(alone(family, steps));
    };
    this.#stopStorm = [
      repeat(world, STEP_MS, (nowMs) => {
        for (const client of this.#clients) client.step(nowMs);
      }),
      repeat(world, RECONNECT_MS, () => {
        this.#messages.step();
        this.#waiters.step();
      }),
    ];
  }

  get isUndecided(): boolean {
    return this.#history.isUndecided;
  }

  onCalm(): void {
    this.#cluster?.onCalm();
    for (const stop of this.#stopStorm) stop();
    for (const client of [...this.#clients, this.#reader]) client.leave();
    this.#messages.onEarlyDelivery = () => {};
  }

  finish(): void {
    const world = this.#world;
    this.#cluster?.finish();
    if (!world.failed) this.#waiters.check();
    if (!world.failed) this.#checkDelivery();
    this.#messages.leave();
    this.#messages.check();
  }

  afterBlackout(): void {
    const world = this.#world;
    this.#cluster?.afterBlackout();
    if (!world.failed) this.#readAll();
    this.#reader.leave();
    const problem = world.failed ? null : this.#history.check();
    if (problem !== null) world.fail('strict serializability', problem);
    if (!world.failed) checkRecords(world);
  }

  /** Without faults, a message reaches the subscribers of all nodes. */
  #checkDelivery(): void {
    const world = this.#world;
    const [family] = this.#history.families;
    const subscribers = world.inService().map((machine) => this.#messages.subscribe(machine));
    advanceUntil(world, PATIENCE_MS, () => subscribers.every(({ isSubscribed }) => isSubscribed));
    if (family === undefined) return;
    const [call] = this.#askUntilAnswered([[family, this.#messages.alone()]]);
    const missing = (): number =>
      subscribers.filter(({ received }) => !received.some((message) => message.call === call)).length;
    if (call !== undefined && !advanceUntil(world, PATIENCE_MS, () => missing() === 0))
      world.fail('messages', `in the calm, ${missing()} nodes have not delivered ${describeCall(call)}`);
  }

  #readAll(): void {
    const types = this.#askUntilAnswered(
      this.#history.families.flatMap((family) => alone(family, family.keys.map(typeOf))),
    );
    this.#askUntilAnswered(
      types.flatMap(({ family, request, answer }) => {
        const [key] = family.keysOf(request);
        return answer === 'none' ? [] : alone(family, [...family.whole(key), timeToLive(key)]);
      }),
    );
  }

  #askUntilAnswered(requests: readonly (readonly [Family, Request])[]): RecordedCall[] {
    const [world, reader] = [this.#world, this.#reader];
    const answered: RecordedCall[] = [];
    for (let [left, attempt] = [requests, 1]; left.length > 0 && !world.failed; attempt++) {
      const calls = reader.ask(left);
      advanceUntil(world, PATIENCE_MS, () => reader.isIdle);
      answered.push(...calls.filter(({ answer }) => answer !== undefined));
      const open = calls.filter(({ answer }) => answer === undefined);
      if (open.length === 0) break;
      if (attempt === ATTEMPTS_MAX)
        world.fail('liveness', `the calm has no answer to ${describeCall(open[0])}`);
      left = open.map(({ family, request }) => [family, request]);
      reader.leave();
      world.advance(world.options.timing.electionTimeoutMs);
    }
    return answered;
  }
}

function alone(family: Family, steps: readonly Step[]): [Family, Request][] {
  return steps.map((step) => [family, { form: 'command', steps: [step] }]);
}
