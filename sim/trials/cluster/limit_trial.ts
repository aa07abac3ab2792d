/**
 * Runs three nodes with slow disks and low limits on connections, pending writes, and key, value and line length. Too many
 * clients send pipelines, some with oversized writes.
 *
 * Errors must match docs/commands.md and docs/troubleshooting.md. Acknowledged writes must exist and refused ones must not.
 * Once the load ends, nothing is refused.
 */
import { type ClientReply, ReplyReader } from '../../../src/client/reply_reader.ts';
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import type { Connection, Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Mark, runTrial } from '../trial.ts';
import { NODE_PORT, NodeGroup } from './node_group.ts';

const NODES = 3;
const START_MS = 1000;
const PRESSURE_MS = 600;
/** Within this time, pending writes finish and the nodes drop closed connections. */
const RELIEF_MS = 2000;
const STEP_MS = 20;
const PIPELINE_MAX = 12;
/** Peer connections count towards this limit. */
const CONNECTIONS_MAX = 6;
const CLIENTS = 18;
const KEY_BYTES_MAX = 20;
const VALUE_BYTES_MAX = 200;
const LINE_BYTES_MAX = 300;
const LIMITS = { keyBytes: KEY_BYTES_MAX, valueBytes: VALUE_BYTES_MAX, lineBytes: LINE_BYTES_MAX };

type Outcome = 'written' | 'refused' | 'unknown';

export function tryLimits(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => new LimitTrial(random).run());
}

class LimitTrial {
  readonly #random: SimRandom;
  readonly #group: NodeGroup;
  readonly #network: Network;
  readonly #clients: LimitClient[] = [];
  /** The outcome of each key's only write. */
  readonly #outcomes = new Map<string, Outcome>();
  #keys = 0;

  constructor(random: SimRandom) {
    this.#random = random;
    const uncommittedBytesMax = random.pick([1, 300, 2000]);
    this.#group = new NodeGroup({
      random,
      machines: NODES,
      nodeOptions: () => ({ limits: LIMITS, connectionsMax: CONNECTIONS_MAX, flow: { uncommittedBytesMax } }),
    });
    this.#network = this.#group.attachOutside('clients');
  }

  run(): void {
    for (const machine of this.#group.machines) {
      this.#group.boot(machine);
      machine.disk.setSlowness(this.#random.pick([1, 10, 30]));
    }
    this.#group.advance(START_MS);
    const hosts = this.#group.hosts;
    for (let id = 0; id < CLIENTS; id++) this.#connect(hosts[id % NODES]);
    for (const endMs = this.#group.nowMs + PRESSURE_MS; this.#group.nowMs < endMs; ) {
      for (const client of this.#clients) if (client.isIdle) this.#write(client);
      // New clients keep arriving to replace the refused ones.
      if (this.#random.chance(700)) this.#write(this.#connect(this.#random.pick(hosts)));
      this.#advance(STEP_MS);
    }
    for (const client of this.#clients) client.end();
    for (const { disk } of this.#group.machines) disk.setSlowness(1);
    this.#advance(RELIEF_MS);
    for (const host of hosts) this.#checkRelief(host);
  }

  #connect(host: string): LimitClient {
    const client = new LimitClient(this.#network, host);
    this.#clients.push(client);
    return client;
  }

  #advance(ms: number): void {
    this.#group.advance(ms);
    for (const { problem } of this.#clients) if (problem !== null) throw new Error(problem);
  }

  /** Sends a pipeline of writes. Each may exceed one length limit. */
  #write(client: LimitClient): void {
    const random = this.#random;
    for (let writes = random.between(1, PIPELINE_MAX); writes > 0; writes--) {
      const key = `k${++this.#keys}`;
      const tooLong = random.chance(100) ? random.pick(['key', 'value', 'line'] as const) : null;
      const name = tooLong === 'key' ? key.padEnd(KEY_BYTES_MAX + 1, '.') : key;
      const bytes = { key: 1, value: VALUE_BYTES_MAX + 1, line: LINE_BYTES_MAX }[tooLong ?? 'key'];
      const value = key.padEnd(tooLong === null ? random.between(1, VALUE_BYTES_MAX) : bytes, '.');
      this.#outcomes.set(name, 'unknown');
      client.ask(`SET ${name} ${value}`, (reply) => {
        this.#outcomes.set(name, outcomeOf(reply, tooLong !== null));
      });
    }
  }

  /** Checks that a lone client is served, and that every write had its reported outcome. */
  #checkRelief(host: string): void {
    const client = this.#connect(host);
    const wrong: string[] = [];
    const expectReply = (line: string, isRight: (reply: ClientReply) => boolean): void => {
      wrong.push(line);
      client.ask(line, (reply) => {
        wrong.splice(wrong.indexOf(line), 1);
        if (!isRight(reply))
          throw new Error(`${host} answers ${line} with ${describe(reply)}, after the load ended`);
      });
    };
    expectReply(`SET relief ${host}`, ({ type }) => type === 'simple');
    for (const [key, outcome] of this.#outcomes) {
      // Each node reads about a third of the keys.
      const isRead = this.#random.below(NODES) === 0 && key.length <= KEY_BYTES_MAX;
      if (outcome === 'unknown' || !isRead) continue;
      expectReply(
        `GET ${key}`,
        (reply) => reply.type === 'bulk' && (reply.value !== null) === (outcome === 'written'),
      );
    }
    this.#advance(500);
    if (wrong.length > 0)
      throw new Error(`${host} has not answered ${wrong.length} requests, as ${wrong[0]}`);
    client.end();
  }
}

/** @throws Error if the reply is not a documented one. */
function outcomeOf(reply: ClientReply, isTooLong: boolean): Outcome {
  if (reply.type === 'simple' && reply.text === 'OK' && !isTooLong) return 'written';
  const text = reply.type === 'error' ? reply.text : '';
  if (text.startsWith('ERR unknown outcome: ')) return 'unknown';
  if (isTooLong && /^ERR (key|value|line) is \d+ bytes, the limit is \d+ \(max \1 bytes\)$/.test(text))
    return 'refused';
  if (!isTooLong && (text.startsWith('ERR overloaded: ') || text === 'ERR no leader')) return 'refused';
  throw new Error(`a write ${isTooLong ? 'that is too long ' : ''}was answered ${describe(reply)}`);
}

function describe(reply: ClientReply): string {
  return reply.type === 'bulk' && reply.value !== null ? `'${fromUtf8(reply.value)}'` : JSON.stringify(reply);
}

/** One connection. A node over its limit sends an error and closes it. */
class LimitClient {
  problem: string | null = null;
  readonly #connection: Connection;
  readonly #reader = new ReplyReader();
  readonly #asked: ((reply: ClientReply) => void)[] = [];
  #isOver = false;

  constructor(network: Network, host: string) {
    this.#connection = network.connect(
      { host, port: NODE_PORT },
      {
        onData: (bytes) => this.#onData(bytes),
        onEnd: () => this.end(),
        onClose: () => this.end(),
      },
    );
  }

  /** True if the connection is open and no request is pending. */
  get isIdle(): boolean {
    return !this.#isOver && this.#asked.length === 0;
  }

  ask(line: string, onReply: (reply: ClientReply) => void): void {
    this.#asked.push(onReply);
    this.#connection.write(utf8(`${line}\r\n`));
  }

  end(): void {
    this.#isOver = true;
    this.#connection.destroy();
  }

  #onData(bytes: Uint8Array): void {
    this.#reader.push(bytes);
    for (let reply = this.#reader.next(); reply !== null; reply = this.#reader.next()) {
      if (reply.type === 'error' && reply.text.startsWith('ERR too many connections: ')) {
        this.end();
        return;
      }
      try {
        this.#asked.shift()?.(reply);
      } catch (error) {
        this.problem ??= error instanceof Error ? error.message : String(error);
      }
    }
  }
}
