/** A simulated cluster that can be split, and clients that get decoded replies. */
import { expect } from 'vitest';
import { ReplyReader } from '../../src/client/reply_reader.ts';
import { concatBytes, fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { slotOf } from '../../src/codec/slots.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import type { NodeOptions } from '../../src/server/options/node_options.ts';
import { ServerRig, type TestClient } from '../server/rig.ts';

export const TUNING: Partial<NodeOptions> = {
  store: { memtableBytes: 1 << 16 },
  log: { segmentBytes: 1 << 16 },
};

/** A decoded reply. Errors become strings that begin with a dash. */
// biome-ignore lint/suspicious/noExplicitAny: each test knows the shape of its replies
type Plain = any;

function plain(reply: Plain): Plain {
  if (reply.type === 'error') return `-${reply.text}`;
  if ('items' in reply) return reply.items?.map(plain) ?? null;
  if ('text' in reply) return reply.text;
  return reply.value instanceof Uint8Array ? fromUtf8(reply.value) : (reply.value ?? null);
}

export class ShardClient {
  readonly raw: TestClient;
  readonly #rig: ServerRig;
  readonly #reader = new ReplyReader();

  constructor(rig: ServerRig, id: number | string, port?: number) {
    this.#rig = rig;
    this.raw = rig.connect(id, port);
  }

  /** A string is split at its spaces. */
  send(...commands: (string | Words)[]): void {
    for (const command of commands) {
      const words = typeof command === 'string' ? command.split(' ') : command;
      const parts = words.flatMap((word) => [`$${Buffer.byteLength(word)}\r\n`, word, '\r\n']);
      this.raw.send(
        concatBytes(
          [`*${words.length}\r\n`, ...parts].map((part) => (typeof part === 'string' ? utf8(part) : part)),
        ),
      );
    }
  }

  /** The next reply if it has arrived, otherwise undefined. */
  poll(): Plain {
    this.#reader.push(utf8(this.raw.take()));
    const reply = this.#reader.next();
    return reply === null ? undefined : plain(reply);
  }

  next(): Plain {
    for (let ms = 0; ms < 30_000; ms++) {
      const reply = this.poll();
      if (reply !== undefined) return reply;
      this.#rig.run(1);
    }
    throw new Error('no reply');
  }

  ask(command: string | Words): Plain {
    this.send(command);
    return this.next();
  }

  pipeline(...commands: (string | Words)[]): Plain[] {
    this.send(...commands);
    return commands.map(() => this.next());
  }

  fields(command: string): Record<string, string> {
    const lines: string[] = this.ask(command).split('\r\n');
    return Object.fromEntries(
      lines.map((line) => [line.slice(0, line.indexOf(':')), line.slice(line.indexOf(':') + 1)]),
    );
  }

  /** The rows of SHARD LIST. */
  shards() {
    const lines: string[] = this.ask('SHARD LIST').split('\r\n').slice(0, -1);
    return lines.map((line) => {
      const [first, slots, leader, voters, , bytes, state] = line.split(' ');
      return {
        first: Number(first),
        slots,
        leader: Number(leader),
        voters: voters.split(',').map(Number),
        bytes: Number(bytes),
        state,
      };
    });
  }
}

export class ShardRig extends ServerRig {
  constructor(nodes: number, options: Partial<NodeOptions> = {}) {
    super(nodes, { ...TUNING, ...options });
    this.leader();
    this.run(300);
  }

  client(id = this.machines.find(({ node }) => node !== null)?.id ?? 1): ShardClient {
    return new ShardClient(this, id);
  }

  shardsOf(id: number) {
    const shards = this.machine(id).node?.internals.shards;
    if (shards === undefined) throw new Error(`node ${id} is down`);
    return shards;
  }

  /** Sends operators' commands, and waits until the cluster has done what they ask. */
  operate(...commands: string[]): void {
    const operator = this.client();
    for (const command of commands) expect(operator.ask(command), command).toBe('OK');
    operator.raw.end();
    this.settle();
  }

  settle(): void {
    const operator = this.client();
    const isSettled = () =>
      operator.fields('SHARD STATUS').settled === 'yes' &&
      operator.shards().every(({ state }) => state !== 'sweeping');
    for (let rounds = 0; !isSettled(); rounds++) {
      if (rounds > 300)
        throw new Error(`not settled: ${operator.ask('SHARD STATUS')}${operator.ask('SHARD LIST')}`);
      this.run(200);
      this.expectNoFailure();
    }
    operator.raw.end();
    this.expectNoFailure();
  }

  expectNoFailure(): void {
    for (const { failure } of this.machines) if (failure !== null) throw failure;
  }

  /** Adds a node to the cluster, as `envelopedb node --join` does. */
  addNode(waitMs = 2000): number {
    const id = this.machines.length + 1;
    expect(this.client().ask(`MEMBER ADD node${id}:9000 ${id}`)).toBe(id);
    this.join(id);
    this.run(waitMs);
    return id;
  }
}

/** A key with this prefix in the given one of `count` equal shards. */
export function keyIn(shard: number, count: number, prefix = 'k'): string {
  for (let n = 0; ; n++)
    if (Math.floor((slotOf(utf8(`${prefix}${n}`)) * count) / 16_384) === shard) return `${prefix}${n}`;
}
