/**
 * One writer increments a counter while readers send stale reads to every node. Their age bounds are mostly shorter than
 * the partitions. `stale_reader.ts` checks each reply. After the faults, every reader must get replies again.
 */
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import type { Connection, Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';
import { PORT } from '../members.ts';
import { PLAIN_TUNING } from '../options.ts';
import type { WorldState } from '../state.ts';
import { type Actor, type Profile, quietWorld, repeat } from './profile.ts';
import { type Counter, StaleReader } from './stale_reader.ts';

const CALM_MS = 1500;
const CALM_REPLIES_MIN = 20;
const STEP_MS = 2;
const PATIENCE_MS = 700;
const DRIFT_PPM_MAX = 10_000;

export const STALE_READS: Profile = {
  name: 'stale-reads',
  permille: 100,
  stormMs: 4000,
  options(general, random) {
    const quiet = quietWorld(general);
    return {
      ...quiet,
      nodes: random.pick([3, 3, 5]),
      maybes: {},
      tuning: {
        ...PLAIN_TUNING,
        noLeaderMs: 500,
        answerMs: 600,
        snapshots: { logTailEntries: 8, chunkBytes: 256, bytesPerSecondMax: 10_000_000 },
      },
      surroundings: {
        ...quiet.surroundings,
        clockDriftPpm: DRIFT_PPM_MAX,
        longTailPermille: random.pick([0, 5, 100]),
      },
      faults: {
        ...quiet.faults,
        partitionEveryMs: 2000,
        oneWayEveryMs: 2000,
        pauseEveryMs: 1500,
        crashEveryMs: 2000,
      },
    };
  },
  start: startReaders,
};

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
    // The writer goes first, because a reader may already have received its latest number.
    writer.step(nowMs, hosts);
    for (const reader of readers) {
      reader.step(nowMs, hosts);
      if (reader.problem !== null) world.fail('stale read', reader.problem);
    }
  };
  return {
    // The calm waits for equal replicas, so the writer must pause.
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
  #connection: Connection | null = null;
  #text = '';
  #askedAtMs = Number.NEGATIVE_INFINITY;

  constructor(network: Network, random: SimRandom) {
    this.#network = network;
    this.#random = random;
  }

  acknowledgedAt(ms: number): number {
    for (let at = this.#acknowledged.length - 1; at >= 0; at--) {
      const { number, atMs } = this.#acknowledged[at];
      if (atMs <= ms) return number;
    }
    return 0;
  }

  step(nowMs: number, hosts: readonly string[]): void {
    const number = /^:(\d+)\r\n$/.exec(this.#text)?.[1];
    if (number !== undefined) {
      this.#acknowledged.push({ number: Number(number), atMs: nowMs });
      this.#ask(nowMs);
    } else if (this.#text.endsWith('\n') || nowMs - this.#askedAtMs > PATIENCE_MS) {
      this.#turnElsewhere(nowMs, hosts);
    }
  }

  end(): void {
    this.#connection?.destroy();
    this.#connection = null;
    this.#text = '';
    this.#askedAtMs = Number.NEGATIVE_INFINITY;
  }

  #ask(nowMs: number): void {
    this.#text = '';
    this.#askedAtMs = nowMs;
    this.asked++;
    this.#connection?.write(utf8('INCR n\r\n'));
  }

  #turnElsewhere(nowMs: number, hosts: readonly string[]): void {
    this.#connection?.destroy();
    const connection = this.#network.connect(
      { host: this.#random.pick(hosts), port: PORT },
      {
        onData: (bytes) => {
          if (connection === this.#connection) this.#text += fromUtf8(bytes);
        },
        onEnd: () => connection.destroy(),
        onClose: () => {},
      },
    );
    this.#connection = connection;
    this.#ask(nowMs);
  }
}
