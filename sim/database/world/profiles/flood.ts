/**
 * Many clients send large writes at once, amid the general faults, while the nodes are now and then short of memory. Each write
 * must be answered, and its reply must be true. Once the faults are over, such a burst must get no error at all: a node that has
 * lost credit or a permit would refuse it.
 */
import { bytesOf, ErrorReply, type Reply, replyOf } from '../../model/reply.ts';
import type { Words } from '../../model/syntax.ts';
import { type Outcome, outcomeOfError } from '../audit/outcome.ts';
import { advanceUntil, encode } from '../audit/wire.ts';
import { LineClient } from '../clients/line_client.ts';
import { PLAIN_TUNING } from '../options.ts';
import type { WorldState } from '../state.ts';
import { type Actor, type Profile, planFaults, quietWorld, repeat, thinned } from './profile.ts';

const KIB = 1024;
/** A burst of these is several times a node's credit for bulk, so that connections stop reading. */
const CLIENTS = 64;
const VALUE_BYTES = [5 * KIB, 150 * KIB, 500 * KIB, 900 * KIB];
const STORM_MS = 2000;
const PRESSURE_EVERY_MS = 150;
const PATIENCE_MS = 60_000;
const PREAMBLE: readonly Words[] = [
  ['ERRORS', 'CODES'],
  ['USE', 'flood'],
];
/** Repairs of this much data would take most of the run's time. */
const NO_REPAIRS = {
  damageEveryMs: 0,
  tableRotEveryMs: 0,
  strayWriteEveryMs: 0,
  diskLostEveryMs: 0,
  memberChangeEveryMs: 0,
};

export const FLOOD: Profile = {
  name: 'flood',
  stormMs: STORM_MS,
  options: (general, random) => ({
    ...quietWorld(general),
    tuning: {
      ...PLAIN_TUNING,
      segmentBytes: 1 << 22,
      memtableBytes: 1 << 24,
      stepBytes: 1 << 20,
      answerMs: random.pick([2000, PLAIN_TUNING.answerMs]),
    },
    surroundings: { ...quietWorld(general).surroundings, fragmentPermille: 0 },
    faults: { ...thinned(general.faults, random, 1), ...NO_REPAIRS },
    maybes: {},
    tinySizes: [],
  }),
  start: (world) => new Flood(world),
};

/** A connection that has sent one large SET, and a STRLEN of its key. */
interface Writer {
  readonly key: string;
  readonly bytes: number;
  readonly line: LineClient;
  /** A node that loses power closes no connection. */
  isLost(): boolean;
}

class Flood implements Actor {
  operations = 0;
  readonly #world: WorldState;
  readonly #random: WorldState['random'];
  readonly #network: ReturnType<WorldState['attachOutside']>;
  readonly #stopPressure: () => void;
  #writers: readonly Writer[] = [];

  constructor(world: WorldState) {
    this.#world = world;
    this.#random = world.random.fork('flood');
    this.#network = world.attachOutside('flood');
    this.#stopPressure = repeat(world, PRESSURE_EVERY_MS, () => this.#press(300));
    const atMs = this.#random.between(STORM_MS / 4, STORM_MS / 2);
    world.scheduler.at(1000 * atMs, () => {
      this.#writers = this.#burst('storm');
    });
    planFaultAfter(world, atMs);
  }

  onCalm(): void {
    this.#stopPressure();
    this.#press(0);
  }

  finish(): void {
    const world = this.#world;
    const amidFaults = this.#check(this.#writers);
    const reader = this.#connect(amidFaults.map(([{ key }]) => ['STRLEN', key]));
    if (!this.#await(() => repliesOf(reader).length === amidFaults.length)) return;
    reader.leave();
    for (const [at, [writer, outcome]] of amidFaults.entries())
      this.#expectLength(writer, outcome, repliesOf(reader)[at]);
    for (const [{ key, line }, outcome] of this.#check(this.#burst('calm')))
      if (outcome !== 'answered')
        world.fail('flood', `without any fault, the write of ${key} got ${JSON.stringify(repliesOf(line))}`);
  }

  /** Does what `cli/memory_guard.ts` does in a real process. */
  #press(permille: number): void {
    for (const { node } of this.#world.machines) {
      const isPressed = this.#random.chance(permille);
      if (node !== null) node.internals.clients.memory.isPressed = isPressed;
    }
  }

  /** All go to one node, since each has its own credit. */
  #burst(name: string): Writer[] {
    const { host, process } = this.#random.pick(this.#world.machines);
    const { generation, alive } = process;
    return Array.from({ length: CLIENTS }, (_none, at) => {
      const [key, bytes] = [`${name}${at}`, this.#random.pick(VALUE_BYTES)];
      const commands = [
        ['SET', key, 'v'.repeat(bytes)],
        ['STRLEN', key],
      ];
      const line = this.#connect(commands, host);
      return { key, bytes, line, isLost: () => line.isClosed || !alive || process.generation !== generation };
    });
  }

  #connect(commands: readonly Words[], host = this.#world.machines[0].host): LineClient {
    return new LineClient(this.#network, host, bytesOf(encode([...PREAMBLE, ...commands])));
  }

  /** Waits for the replies, and closes the connections. */
  #check(writers: readonly Writer[]): [Writer, Outcome][] {
    this.#await(() => writers.every(({ line, isLost }) => isLost() || repliesOf(line).length >= 2));
    return writers.map((writer) => {
      const [written, length] = repliesOf(writer.line);
      writer.line.leave();
      const outcome =
        written instanceof ErrorReply
          ? outcomeOfError(this.#world, written)
          : written === 'OK'
            ? 'answered'
            : 'unknown';
      if (typeof length === 'number') this.#expectLength(writer, outcome, length);
      return [writer, outcome];
    });
  }

  #expectLength({ key, bytes }: Writer, outcome: Outcome, length: Reply): void {
    const right = outcome === 'unknown' ? [0, bytes] : [outcome === 'answered' ? bytes : 0];
    this.operations++;
    if (!right.some((one) => one === length))
      this.#world.fail(
        'flood',
        `the write of ${key} was ${outcome}, but STRLEN is ${JSON.stringify(length)}`,
      );
  }

  #await(isThere: () => boolean): boolean {
    const isInTime = advanceUntil(this.#world, PATIENCE_MS, isThere);
    if (!isInTime && !this.#world.failed)
      this.#world.fail('flood', `a client has no reply after ${PATIENCE_MS} ms`);
    return isInTime;
  }
}

/** A burst is over so soon that the general faults would seldom meet it. */
function planFaultAfter(world: WorldState, burstAtMs: number): void {
  const random = world.random.fork('aimed fault');
  const atMs = burstAtMs + random.between(1, 40);
  planFaults(world, atMs, () => {
    const [other, peer] = [random.pick(world.machines).id, random.pick(world.machines).id];
    const node = (random.chance(600) ? world.leader() : null) ?? other;
    const kind = random.pick(['pause', 'crash', 'reset'] as const);
    if (kind === 'reset' && peer !== node) world.inject({ kind, node, peer });
    else world.inject({ kind: kind === 'pause' ? kind : 'crash', node });
    planFaults(world, atMs + random.between(50, 900), () =>
      world.inject({ kind: kind === 'pause' ? 'resume' : 'boot', node }),
    );
  });
}

function repliesOf({ answers }: LineClient): Reply[] {
  return answers.slice(PREAMBLE.length).map(replyOf);
}
