/**
 * Corrupts a value on a minority of the nodes while they apply an entry, as a bug or a memory error might. Clients use any
 * node, machines crash, and leadership moves. A corrupted node must detect and report its divergence, stop serving its
 * state, and be rebuilt. A healthy node must never blame itself. Finally all replicas are equal.
 *
 * A wrong reply is excused only while that key is corrupted on some node that does not know it yet. Undetected corruption
 * spreads through snapshots. If it may have reached a majority, no rule can find the diverged node, and the run ends.
 */

import { fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import type { LogFields } from '../../../../src/io/logger.ts';
import { storeKey } from '../../../../src/kv/records/key_space.ts';
import { decodeStored, encodeStored, NEVER } from '../../../../src/kv/records/stored_value.ts';
import type { Request } from '../../../../src/kv/requests/request.ts';
import type { Result } from '../../../../src/kv/requests/result.ts';
import type { Node } from '../../../../src/server/node/node.ts';
import { describeReplicas, haveConverged } from '../../world/checks/replica_equality.ts';
import type { Machine } from '../../world/machine.ts';
import type { Trial } from '../trial.ts';
import { type ClusterRun, clusterTrial, drawMaybes } from './cluster_run.ts';

const TRIALS = 4;
const US_PER_MS = 1000;
const STORM_MS = 1400;
const ABSENCE_PERMILLE = 500;
/** Longer than a node asks the others for their digests. */
const ABSENCE_MS = 6000;
const ROUNDS_MAX = 30;
/** Ends a run in which a node waits forever for its next rebuild. */
const RUN_MS_MAX = 1_200_000;
const STEP_MS = 10;
/** The limit on requests per step, which keeps the run cheap. */
const ASKS_MAX = 4;
/** The file in which a node records that it has diverged. */
const NOTE = '/data/odd';
const BUCKET = 'b';
/** Added to a value to corrupt it. No correct value is this large, and only SET removes the error. */
const WRONG = 1_000_000_000_000n;

/** The corruption on one machine. */
interface Corruption {
  /** Keys that are corrupted here and not yet detected. */
  readonly wrong: Set<string>;
  /** Corrupted keys that the node no longer serves. They count as undetected again if a crash loses its divergence file. */
  hidden: ReadonlySet<string> | null;
  /** If true, the next applied entry corrupts a value. */
  isDue: boolean;
  /** True if this process has already been corrupted or found diverged. */
  wasChanged: boolean;
}

interface Key {
  readonly name: string;
  value: bigint;
  isAsked: boolean;
}

export const tryDivergence: Trial['run'] = (random, mark) => {
  for (let trial = 0; trial < TRIALS; trial++) {
    const problem = tryOnce(trial === 0 ? random : random.fork(`trial ${trial}`), mark);
    if (problem !== null) return problem;
  }
  return null;
};

const tryOnce = clusterTrial(
  (run) => {
    const trial = new DivergenceTrial(run);
    trial.run();
    trial.isOver = true;
  },
  (random) => ({
    nodes: random.pick([3, 3, 5]),
    maybes: drawMaybes(['short-append', 'needless-snapshot', 'slow-install'], random),
  }),
);

class DivergenceTrial {
  /** Planned crashes must not interrupt the world's shutdown. */
  isOver = false;
  readonly #run: ClusterRun;
  /** The corruption on each machine, in the order of `run.machines`. */
  readonly #corruption: readonly Corruption[];
  readonly #victims: readonly Machine[];
  /** The victims, and the nodes that received corrupted state from them. */
  readonly #harmed: Set<Machine>;
  /** A healthy machine that starts only long after the storm, so that the others may lack the votes for a verdict. */
  readonly #absent: Machine | null;
  readonly #crashPermille: number;
  readonly #keys: Key[] = [];
  /** Keys with an unknown value. They are still written, because only a write reveals their corruption. */
  readonly #abandoned: string[] = [];
  #names = 0;
  /** Makes every written value unique. */
  #writes = 0;

  constructor(run: ClusterRun) {
    const { random, machines, hooks } = run;
    this.#run = run;
    run.world.invariants.areValuesUnique = true;
    const options = {
      digestWindowEntries: random.between(1, 6),
      store: { memtableBytes: 1 << random.between(9, 14) },
      snapshots: {
        logTailEntries: random.pick([null, 4, 50]),
        chunkBytes: random.pick([1, 100, 4000]),
        bytesPerSecondMax: random.pick([1000, 3000, 10_000_000]),
      },
    };
    hooks.options = () => options;
    hooks.onOpen = (machine, node) => this.#plant(machine, node);
    hooks.onLog = (machine, event, fields) => this.#onEvent(machine, event, fields);
    this.#corruption = machines.map(() => ({
      wrong: new Set(),
      hidden: null,
      isDue: false,
      wasChanged: false,
    }));
    const first = random.below(machines.length);
    this.#victims = [...machines, ...machines].slice(first, first + random.between(1, machines.length >> 1));
    this.#harmed = new Set(this.#victims);
    this.#absent = random.chance(ABSENCE_PERMILLE) ? (machines.at(first - 1) ?? null) : null;
    this.#crashPermille = random.pick([0, 0, 5, 20]);
    for (let keys = random.pick([2, 6, 20]); keys > 0; keys--) this.#keys.push(this.#newKey());
  }

  run(): void {
    for (const machine of this.#run.machines) if (machine !== this.#absent) this.#boot(machine);
    while (this.#run.nowMs < STORM_MS) {
      this.#run.advance(STEP_MS);
      if (this.#isMajorityCorrupt) return;
      this.#ask();
      this.#fault();
    }
    for (const corruption of this.#corruption) corruption.isDue = false;
    if (this.#absent !== null) this.#run.advance(ABSENCE_MS);
    for (let round = 0; !haveConverged(this.#run.machines); round += this.#isWaiting ? 0 : 1) {
      if (round === ROUNDS_MAX || this.#run.nowMs > RUN_MS_MAX)
        throw new Error(`${ROUNDS_MAX} rounds into the calm: ${describeReplicas(this.#run.machines)}`);
      for (const machine of this.#run.machines) if (!machine.process.alive) this.#boot(machine);
      for (const key of [...this.#keys]) this.#send(key, 'add');
      for (const name of this.#abandoned) this.#send({ name, value: 0n, isAsked: false }, 'add');
      this.#run.advance(500);
      for (let waitedMs = 0; waitedMs < 2000 && !this.#isLevel; waitedMs += STEP_MS)
        this.#run.advance(STEP_MS);
      if (this.#isMajorityCorrupt) return;
    }
    for (const { wrong } of this.#corruption) wrong.clear();
    for (const key of this.#keys) this.#send(key, 'get');
    this.#run.advance(1000);
  }

  #newKey(): Key {
    return { name: `k${++this.#names}`, value: 0n, isAsked: false };
  }

  #corruptionOf({ id }: Machine): Corruption {
    return this.#corruption[id - 1];
  }

  #boot(machine: Machine): void {
    this.#corruptionOf(machine).wasChanged = false;
    this.#run.boot(machine);
  }

  get #isMajorityCorrupt(): boolean {
    return 2 * this.#harmed.size > this.#run.machines.length;
  }

  #fail(why: string): void {
    if (!this.#isMajorityCorrupt) this.#run.world.fail('divergence', why);
  }

  /** Looks for corrupted values, which may have arrived in a snapshot. */
  #lookForHarm(machine: Machine, store: Node['store'] | undefined): void {
    const { hidden, wrong } = this.#corruptionOf(machine);
    if (store === undefined || hidden !== null) return;
    for (let n = 1; n <= this.#names; n++) {
      const stored = store.get(storeKey(BUCKET, utf8(`k${n}`)));
      if (stored === null || BigInt(fromUtf8(decodeStored(stored).value)) < WRONG) continue;
      wrong.add(`k${n}`);
      this.#harmed.add(machine);
    }
  }

  /** Patches the store to corrupt a value inside an entry, bypassing the digest. */
  #plant(machine: Machine, { store }: Node): void {
    const corruption = this.#corruptionOf(machine);
    this.#lookForHarm(machine, store);
    const beginEntry = store.beginEntry.bind(store);
    store.beginEntry = (index) => {
      beginEntry(index);
      if (!corruption.isDue || machine.node?.store !== store) return;
      const { name } = this.#run.random.pick(this.#keys);
      const stored = store.get(storeKey(BUCKET, utf8(name)));
      if (stored === null) return;
      corruption.isDue = false;
      corruption.wasChanged = true;
      corruption.wrong.add(name);
      const wrong = BigInt(fromUtf8(decodeStored(stored).value)) + WRONG;
      store.put(storeKey(BUCKET, utf8(name)), encodeStored(utf8(String(wrong)), index, NEVER));
    };
  }

  #onEvent(machine: Machine, event: string, fields: LogFields): void {
    const corruption = this.#corruptionOf(machine);
    const fail = (why: string): void => {
      this.#fail(`node ${machine.id}: ${event} ${JSON.stringify(fields)}: ${why}`);
    };
    if (event === 'state-odd-one-out' || event === 'state-rebuild-resumed') {
      if (!this.#harmed.has(machine)) fail('nothing was corrupted there');
      corruption.wasChanged = true;
      corruption.hidden ??= new Set(corruption.wrong);
      corruption.wrong.clear();
      // Schedule a crash soon, when the node's record of its divergence may not be durable yet.
      const crashesInMs = this.#run.random.below(this.#run.random.pick([8, 30, 100]));
      if (this.#run.random.chance(700)) {
        this.#run.world.scheduler.after(crashesInMs * US_PER_MS, () => this.#crash(machine));
      }
    } else if (event === 'snapshot-installed') this.#lookForHarm(machine, machine.node?.store);
    else if (event === 'state-rebuilt') {
      corruption.hidden = null;
      this.#lookForHarm(machine, machine.node?.store);
    } else if (event === 'state-rebuild-given-up') fail('it gave up after one corruption');
  }

  #fault(): void {
    const random = this.#run.random;
    for (const machine of this.#victims) {
      const corruption = this.#corruptionOf(machine);
      if (!corruption.wasChanged && corruption.hidden === null && random.chance(40)) corruption.isDue = true;
    }
    if (random.chance(20)) random.pick(this.#run.machines).node?.replica.transferLeadership(null);
    if (random.chance(this.#crashPermille)) this.#crash(random.pick(this.#run.machines));
    for (const machine of this.#run.machines) {
      if (!machine.process.alive && machine !== this.#absent && random.chance(60)) this.#boot(machine);
    }
  }

  #crash(machine: Machine): void {
    if (!machine.process.alive || this.isOver) return;
    this.#run.crash(machine);
    const corruption = this.#corruptionOf(machine);
    corruption.isDue = false;
    const { hidden, wrong } = corruption;
    if (hidden === null || machine.disk.files().includes(NOTE)) return;
    for (const name of hidden) wrong.add(name);
    corruption.hidden = null;
  }

  #ask(): void {
    const random = this.#run.random;
    for (let asks = random.between(0, ASKS_MAX); asks > 0; asks--) {
      // A SET would remove the corruption before the absent machine is back.
      const last = this.#absent === null ? 'set' : 'add';
      this.#send(random.pick(this.#keys), random.pick(['get', 'get', 'add', 'add', 'add', last]));
    }
    for (const machine of this.#victims) if (this.#corruptionOf(machine).hidden !== null) this.#peek(machine);
  }

  /** A node that knows it has diverged must refuse even the weakest read. */
  #peek(machine: Machine): void {
    const { node, process, id } = machine;
    const [{ name }] = this.#keys;
    const readLevel = { consistency: 'stale', maxAgeMs: 60_000, minRevision: 0, answer: 'plain' } as const;
    process.run(() =>
      node?.replica.read([{ type: 'get', bucket: BUCKET, key: utf8(name), readLevel }], ({ refusal }) => {
        if (refusal !== null || this.#corruptionOf(machine).hidden === null) return;
        this.#fail(`node ${id} knows that it has diverged, and answers`);
      }),
    );
  }

  #send(key: Key, type: 'get' | 'add' | 'set'): void {
    const up = this.#run.running;
    if (key.isAsked || up.length === 0) return;
    const machine = this.#run.random.pick(up);
    const { node } = machine;
    const request = this.#requestOf(key, type);
    const isExcused = this.#isWrongSomewhere(key);
    key.isAsked = true;
    this.#run.route(machine, request, (result) => {
      if (!this.#keys.includes(key)) return;
      key.isAsked = false;
      this.#onResult(key, request, result, isExcused || this.#isWrongSomewhere(key));
    });
    const patienceUs = 5_000_000;
    this.#run.world.scheduler.after(patienceUs, () => {
      // The node that got the request has crashed.
      if (key.isAsked && machine.node !== node) this.#abandon(key);
    });
  }

  #requestOf({ name }: Key, type: 'get' | 'add' | 'set'): Request {
    const key = utf8(name);
    if (type === 'get') return { type, bucket: BUCKET, key };
    if (type === 'add') return { type, bucket: BUCKET, key, by: BigInt(this.#run.random.between(1, 9)) };
    return { type, bucket: BUCKET, key, value: utf8(`${++this.#writes}000`) };
  }

  #isWrongSomewhere({ name }: Key): boolean {
    return this.#corruption.some(({ wrong }) => wrong.has(name));
  }

  #abandon(key: Key): void {
    const at = this.#keys.indexOf(key);
    if (at < 0) return;
    this.#abandoned.push(key.name);
    this.#keys[at] = this.#newKey();
  }

  #onResult(key: Key, request: Request, result: Result, isExcused: boolean): void {
    if (result.type === 'error') {
      if (result.code === 'unavailable' || result.code === 'overloaded') return;
      if (result.code !== 'unknown') throw new Error(`${request.type} of ${key.name}: ${result.message}`);
      this.#abandon(key);
      return;
    }
    let found = key.value;
    if (request.type === 'set') key.value = found = BigInt(fromUtf8(request.value));
    else if (request.type === 'add') {
      key.value += request.by;
      found = result.type === 'integer' ? result.value : -1n;
    } else if (result.type === 'value') found = BigInt(result.value === null ? 0 : fromUtf8(result.value));
    if (found === key.value || isExcused) return;
    this.#fail(`${request.type} of ${key.name} is ${key.value}; reported: ${found}`);
  }

  /** True if all nodes have the same applied index. */
  get #isLevel(): boolean {
    const applied = this.#run.machines.map(({ node }) => node?.replica.appliedIndex ?? -1);
    return applied.every((index) => index > 0 && index === applied[0]);
  }

  /** A node rebuilt from another corrupted node diverges again, and waits before its next rebuild. */
  get #isWaiting(): boolean {
    return this.#run.machines.some(({ node }) => node?.replica.maintenance.repair.phase === 'waiting');
  }
}
