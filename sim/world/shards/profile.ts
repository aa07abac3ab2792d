/**
 * Three to nine nodes under the general faults, while an operator splits shards, moves replicas, and adds, drains and
 * removes nodes. The clients' history must be strictly serializable. After the faults, and again after the blackout, all
 * work must finish and every key must be readable.
 */
import { utf8 } from '../../../src/codec/bytes.ts';
import { SLOTS, slotOf } from '../../../src/codec/slots.ts';
import { checkAppends } from '../../check/append_history.ts';
import type { SimRandom } from '../../env/random.ts';
import { answerOfReply } from '../../spec/answer.ts';
import { LineClient } from '../clients/line_client.ts';
import type { FaultAction, OperatorCommand } from '../faults/faults.ts';
import type { FaultMix } from '../options.ts';
import { type Actor, type Profile, quietWorld, repeat } from '../profiles/profile.ts';
import type { WorldState } from '../state.ts';
import { ShardSafety, unfinishedWork } from './shard_checks.ts';
import { KEYS, ShardClient, type ShardHistory, TOKEN_KEYS } from './shard_client.ts';

const CLIENTS = 5;
const HARSH_PERMILLE = 300;
const MISSED_SPLIT_PERMILLE = 250;
const SHARDS_MAX = 7;
const STEP_MS = 4;
const SETTLE_TIMEOUTS = 300;
const NO_DAMAGE = { damageEveryMs: 0, tableRotEveryMs: 0, strayWriteEveryMs: 0, diskLostEveryMs: 0 };

export const SHARDS: Profile = {
  name: 'shards',
  permille: 150,
  stormMs: 12_000,
  options(general, random) {
    const nodes = random.pick([3, 3, 4, 4, 5, 7]);
    // The atlas damages a minority of all nodes. That is a minority of each shard only if it is one node.
    const mayDamage = nodes <= 4 && random.chance(400);
    // The general timing and faults leave little time with leaders, so most runs have short timeouts and fewer faults.
    const isHarsh = random.chance(HARSH_PERMILLE);
    const { timing, tuning, surroundings } = isHarsh ? general : quietWorld(general);
    const faults = {
      ...(isHarsh ? general.faults : thinned(general.faults, random)),
      memberChangeEveryMs: 0,
      ...(!mayDamage && NO_DAMAGE),
    };
    return {
      ...general,
      clients: 0,
      watchers: 0,
      explorers: 0,
      profileClients: CLIENTS,
      timing,
      tuning,
      surroundings: { ...surroundings, ownership: general.surroundings.ownership },
      nodes,
      spares: mayDamage ? 0 : random.below(3),
      faults,
      damage: 'recoverable',
      maybes: {
        ...general.maybes,
        'slow-coordinator': random.pick([0, 20, 60]),
        'unreached-shard': random.pick([0, 20, 80, 500]),
        'slow-scan': random.pick([0, 800]),
      },
    };
  },
  start: (world) => new ShardedCluster(world),
};

/** Keeps about half of the kinds of faults, at a third of their rate. */
export function thinned(faults: FaultMix, random: SimRandom): FaultMix {
  const thin = ([name, value]: [string, number]): [string, number] => {
    if (random.chance(500)) return [name, 0];
    return [name, name.endsWith('EveryMs') ? 3 * value : Math.floor(value / 3)];
  };
  return { ...faults, ...Object.fromEntries(Object.entries(faults).map(thin)) };
}

export class ShardedCluster implements Actor {
  readonly history: ShardHistory = { transactions: [], tokenSinceUs: Number.POSITIVE_INFINITY };
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #clients: readonly ShardClient[];
  readonly #stopStorm: readonly (() => void)[];
  readonly #stopChecks: () => void;
  #isCalm = false;

  constructor(world: WorldState, clients = world.options.profileClients ?? CLIENTS) {
    this.#world = world;
    this.#random = world.random.fork('shards');
    world.invariants.areValuesUnique = false;
    this.#clients = Array.from(
      { length: clients },
      (_none, at) => new ShardClient(world, `client${at + 1}`, this.history),
    );
    const safety = new ShardSafety(world);
    this.#stopChecks = repeat(world, 5 * STEP_MS, () => safety.check());
    this.#stopStorm = [
      repeat(world, STEP_MS, (nowMs) => {
        for (const client of this.#clients) client.step(nowMs);
      }),
      // A scenario lists the operator's commands among its faults.
      repeat(world, this.#random.pick([100, 300]), () => world.isScripted || this.#operate()),
    ];
  }

  onCalm(): void {
    this.#isCalm = true;
    for (const stop of this.#stopStorm) stop();
    for (const client of this.#clients) client.leave();
  }

  finish(): void {
    this.#settleAndCheck('the faults');
  }

  afterBlackout(): void {
    this.#settleAndCheck('the blackout');
    this.#stopChecks();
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
    if (replicas === 0) send('SHARD SET REPLICAS 3');
    else if (all.length + splits.length < 3 || (choice < 30 && all.length + splits.length < SHARDS_MAX)) {
      // A split at a key's own slot tests the border.
      const slot = random.chance(500)
        ? slotOf(utf8(random.pick(KEYS))) + random.below(2)
        : random.between(1, SLOTS - 1);
      send(`SHARD SPLIT AT ${slot}`);
      if (other !== node && all.length > 0 && random.chance(MISSED_SPLIT_PERMILLE)) this.#missSplit(other);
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

  /** Keeps a node down until the others have split and flushed. If they keep a short log, it skips the split by a snapshot. */
  #missSplit(node: number): void {
    const world = this.#world;
    const { electionTimeoutMs } = world.options.timing;
    const later = (timeouts: number, act: () => void): void => {
      world.scheduler.after(timeouts * electionTimeoutMs * 1000, () => this.#isCalm || act());
    };
    world.inject({ kind: 'crash', node });
    later(5, () => {
      for (const { id } of world.inService()) world.inject({ kind: 'command', node: id, text: 'FLUSH' });
    });
    later(6, () => world.members.isWanted(node) && world.inject({ kind: 'boot', node }));
  }

  #settleAndCheck(after: string): void {
    const world = this.#world;
    const { electionTimeoutMs } = world.options.timing;
    const network = world.attachOutside(`reader after ${after}`);
    let problem: string | null = null;
    for (let timeouts = 0; timeouts < SETTLE_TIMEOUTS && !world.failed; timeouts++) {
      world.advance(electionTimeoutMs);
      problem = unfinishedWork(world);
      if (problem !== null) continue;
      const reader = new LineClient(
        network,
        this.#random.pick(world.inService()).host,
        `MGET ${[...KEYS, ...TOKEN_KEYS].join(' ')}\r\n`,
      );
      for (
        let ms = 0;
        reader.answers.length === 0 && !reader.isClosed && ms < 20_000 && !world.failed;
        ms += 10
      )
        world.advance(10);
      reader.leave();
      const values = reader.answers.length > 0 ? answerOfReply(reader.answers[0]) : null;
      if (Array.isArray(values)) {
        this.#check(values);
        return;
      }
      problem = `a read was answered ${values}`;
    }
    world.fail('liveness', `${SETTLE_TIMEOUTS} election timeouts after ${after}, ${problem}`);
  }

  #check(values: readonly (string | null)[]): void {
    const { transactions, tokenSinceUs } = this.history;
    const problem = checkAppends(transactions, new Map(KEYS.map((key, at) => [key, values[at] ?? ''])));
    if (problem !== null) this.#world.fail('strict serializability', problem);
    const tokens = values.slice(KEYS.length).filter((value) => value !== null).length;
    if (tokens > 1 || (tokens === 0 && Number.isFinite(tokenSinceUs)))
      this.#world.fail('wrong answer', `RENAME has left ${tokens} tokens`);
  }
}
