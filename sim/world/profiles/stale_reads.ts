/**
 * One writer increments a counter while readers send stale reads to every node. Their age bounds are mostly shorter than
 * the partitions. `stale_reader.ts` checks each reply. After the faults, every reader must get replies again.
 */
import type { Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';
import { LineClient } from '../clients/line_client.ts';
import type { FaultAction, Route } from '../faults/faults.ts';
import { PLAIN_TUNING } from '../options.ts';
import type { WorldState } from '../state.ts';
import { type Actor, type Profile, planFaults, quietWorld, repeat } from './profile.ts';
import { type Counter, StaleReader } from './stale_reader.ts';

const STORM_MS = 4000;
const FAULT_STEP_MS = 10;
const CALM_MS = 1500;
const CALM_REPLIES_MIN = 20;
const STEP_MS = 2;
const PATIENCE_MS = 700;
const DRIFT_PPM_MAX = 10_000;

export const STALE_READS: Profile = {
  name: 'stale-reads',
  permille: 100,
  stormMs: STORM_MS,
  options(general, random) {
    const quiet = quietWorld(general);
    return {
      ...quiet,
      nodes: random.pick([3, 3, 5]),
      maybes: {},
      tuning: {
        ...PLAIN_TUNING,
        segmentBytes: 1 << 16,
        noLeaderMs: 500,
        answerMs: 600,
        snapshots: { logTailEntries: 8, chunkBytes: 256, bytesPerSecondMax: 10_000_000 },
      },
      surroundings: {
        ...quiet.surroundings,
        clockDriftPpm: DRIFT_PPM_MAX,
        longTailPermille: random.pick([5, 30, 100]),
      },
    };
  },
  start(world) {
    world.network.setFaults({ longTailUs: { min: 1000, max: 200_000 } });
    const random = world.random.fork('short faults');
    for (let atMs = 0; atMs < STORM_MS; atMs += FAULT_STEP_MS)
      planFaults(world, atMs, () => injectShortFaults(world, random));
    return startReaders(world);
  },
};

/** The nemesis's faults last for seconds. These are brief, so that the counter keeps growing while some nodes lag. */
function injectShortFaults(world: WorldState, random: SimRandom): void {
  const nodes = world.machines.map(({ id }) => id);
  const injectFor = (fault: FaultAction, undo: FaultAction, msMax: number): void => {
    const endMs = world.scheduler.nowUs / 1000 + random.between(1, msMax);
    world.inject(fault);
    if (endMs < STORM_MS) planFaults(world, endMs, () => world.inject(undo));
  };
  const node = random.pick(nodes);
  if (random.chance(15)) injectFor({ kind: 'pause', node }, { kind: 'resume', node }, 400);
  if (random.chance(5)) injectFor({ kind: 'crash', node }, { kind: 'boot', node }, 200);
  // A slow disk makes a follower apply entries late.
  if (random.chance(15))
    injectFor({ kind: 'slow-disk', node, factor: 100 }, { kind: 'slow-disk', node, factor: 1 }, 800);
  if (!random.chance(15)) return;
  const side = nodes.filter(() => random.chance(400));
  const outgoing = side.flatMap((from) =>
    nodes.filter((to) => !side.includes(to)).map((to): Route => [from, to]),
  );
  const incoming = outgoing.map(([from, to]): Route => [to, from]);
  const both = [...outgoing, ...incoming];
  const routes = random.pick([both, both, incoming, outgoing]);
  if (routes.length > 0) injectFor({ kind: 'cut', routes }, { kind: 'join', routes }, 800);
}

function startReaders(world: WorldState): Actor {
  const { random } = world;
  const network = world.attachOutside('stale-readers');
  const hosts = world.machines.map(({ host }) => host);
  const writer = new Writer(network, random.fork('writer'));
  const stretch = 1 / (1 - DRIFT_PPM_MAX / 1_000_000);
  const readers = hosts.map(
    (host) => new StaleReader(writer, network, random.fork(`reader of ${host}`), stretch),
  );
  const step = (nowMs: number): void => {
    // Step the writer first, so that it records its latest increment before a reader's reply is checked against it.
    writer.step(nowMs, hosts);
    for (const reader of readers) {
      reader.step(nowMs, hosts);
      if (reader.problem !== null) world.fail('stale read', reader.problem);
    }
  };
  return {
    // Stop the clients when the faults end, because the world then waits for the replicas to become equal.
    onCalm: repeat(world, STEP_MS, step),
    finish() {
      const before = readers.map(({ answered }) => answered);
      for (const client of [writer, ...readers]) client.end();
      const stop = repeat(world, STEP_MS, step);
      world.advance(CALM_MS);
      stop();
      for (const [at, reader] of readers.entries()) {
        const replies = reader.answered - before[at];
        if (replies < CALM_REPLIES_MIN)
          world.fail('service', `a stale reader got only ${replies} replies in the calm`);
      }
      for (const client of [writer, ...readers]) client.end();
    },
  };
}

/** Increments the counter, one request at a time. An abandoned increment may take effect later. */
class Writer implements Counter {
  asked = 0;
  /** The acknowledged numbers with their times, in ascending order. */
  readonly #acknowledged: { readonly number: number; readonly atMs: number }[] = [];
  readonly #network: Network;
  readonly #random: SimRandom;
  #client: LineClient | null = null;
  #askedAtMs = Number.NEGATIVE_INFINITY;

  constructor(network: Network, random: SimRandom) {
    this.#network = network;
    this.#random = random;
  }

  acknowledgedAt(ms: number): number {
    return this.#acknowledged.findLast(({ atMs }) => atMs <= ms)?.number ?? 0;
  }

  step(nowMs: number, hosts: readonly string[]): void {
    const reply = this.#client?.answers.shift();
    if (reply?.type === 'integer') this.#acknowledged.push({ number: reply.value, atMs: nowMs });
    else if (reply === undefined && nowMs - this.#askedAtMs <= PATIENCE_MS) return;
    else this.end();
    this.#client ??= new LineClient(this.#network, this.#random.pick(hosts), '');
    this.#client.send('INCR n\r\n');
    this.#askedAtMs = nowMs;
    this.asked++;
  }

  end(): void {
    this.#client?.leave();
    this.#client = null;
    this.#askedAtMs = Number.NEGATIVE_INFINITY;
  }
}
