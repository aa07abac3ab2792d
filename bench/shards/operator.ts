/** Sends an operator's commands to a cluster of real processes, and waits for their effect. */
import { Client } from '../../src/client/client.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { eventually } from '../../test/process/cluster.ts';
import type { Server } from '../servers.ts';

const SETTLE_MS = 300_000;

/** The reply as text. Rejects on an error. */
export async function ask(port: number, [verb, ...args]: readonly string[]): Promise<string> {
  using client = await Client.connect({ host: '127.0.0.1', port });
  const reply = await client.command(verb, ...args);
  if (reply.type === 'error') throw new Error(`${verb}: ${reply.text}`);
  return reply.type === 'bulk' && reply.value !== null ? fromUtf8(reply.value) : '';
}

export class Operator {
  readonly #port: number;
  readonly #portsById: ReadonlyMap<number, number>;

  static async of({ ports: [port] }: Pick<Server, 'ports'>): Promise<Operator> {
    const members = [...(await ask(port, ['MEMBER', 'LIST'])).matchAll(/^(\d+) \S+:(\d+)/gm)];
    return new Operator(port, new Map(members.map(([, id, own]) => [Number(id), Number(own)])));
  }

  private constructor(port: number, portsById: ReadonlyMap<number, number>) {
    this.#port = port;
    this.#portsById = portsById;
  }

  async operate(...commands: readonly string[]): Promise<void> {
    // A node may not have met all its peers yet.
    for (const command of commands)
      await eventually(command, 10_000, () => ask(this.#port, command.split(' ')).catch(() => null));
    await eventually('a settled cluster', SETTLE_MS, async () => {
      await new Promise((resolve) => setTimeout(resolve, 100));
      return (await ask(this.#port, ['SHARD', 'STATUS']).catch(String)).includes('settled:yes') || null;
    });
  }

  /** The rows of SHARD LIST, each with its leader's port. */
  async shards() {
    const lines = (await ask(this.#port, ['SHARD', 'LIST'])).split('\r\n').slice(0, -1);
    return lines.map((line) => {
      const [, slots, leader, voters, , , state] = line.split(' ');
      const [first, last] = slots.split('-').map(Number);
      return {
        first,
        last,
        leader: Number(leader),
        port: this.#portsById.get(Number(leader)) ?? 0,
        voters: voters.split(',').map(Number),
        state,
      };
    });
  }
}
