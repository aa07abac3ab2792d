/** Gives a server the data of one size, and measures shapes on it. */

import { setTimeout as pause } from 'node:timers/promises';
import type { Server } from '../servers.ts';
import { Connection, withConnections } from './connection.ts';
import { dataOf, fillIn, PREPARED } from './data.ts';
import { type Cost, costOf } from './meter.ts';
import type { Shape } from './shapes.ts';

const CONNECTIONS = 20;
const PIPELINE = 200;
/** Background work, such as building a vector index, must end before a shape is measured. */
const IDLE_US_PER_SECOND = 100_000;
const IDLE_LOOK_MS = 50;
const IDLE_LOOKS_MAX = 600;

export class ShapeRunner {
  readonly #server: Server;
  readonly #size: number;
  readonly #prepared: Record<string, string> = {};
  #count = 0;

  private constructor(server: Server, size: number) {
    this.#server = server;
    this.#size = size;
  }

  static async start(server: Server, size: number): Promise<ShapeRunner> {
    const runner = new ShapeRunner(server, size);
    await withConnections(server.ports[0], 1, async ([connection]) => {
      const commands = [...dataOf(size)];
      while (commands.length > 0) await connection.pipeline(commands.splice(0, PIPELINE));
      for (const [name, words] of Object.entries(PREPARED)) {
        const reply = (await connection.send(words)).toString('latin1');
        runner.#prepared[name] = reply.slice(reply.indexOf('\n') + 1, -2);
      }
    });
    return runner;
  }

  /** One round of the shape's commands is one operation. Rejects if a reply is an error. */
  async run(shape: Shape, ms: number): Promise<Cost> {
    await this.#awaitIdle();
    return await withConnections(
      this.#server.ports[0],
      shape.isLone ? 1 : CONNECTIONS,
      async (connections) => {
        const repeat = async (): Promise<number> => {
          const [first, endMs] = [this.#count, performance.now() + ms];
          await Promise.all(connections.map((connection, at) => this.#repeat(shape, connection, at, endMs)));
          return this.#count - first;
        };
        await repeat();
        return await costOf(this.#server, repeat);
      },
    );
  }

  async #repeat({ commands }: Shape, kept: Connection, number: number, endMs: number): Promise<void> {
    const quits = commands[0][0] === 'QUIT';
    do {
      const round = { size: this.#size, connection: number, count: ++this.#count, prepared: this.#prepared };
      const connection = quits ? await Connection.open(this.#server.ports[0]) : kept;
      for (const command of commands) await connection.call(fillIn(command, round));
      if (quits) connection.close();
    } while (performance.now() < endMs);
  }

  async #awaitIdle(): Promise<void> {
    const look = () => pause(IDLE_LOOK_MS, IDLE_LOOK_MS / 1000);
    for (let left = IDLE_LOOKS_MAX; left > 0; left--)
      if ((await costOf(this.#server, look)).us < IDLE_US_PER_SECOND) return;
  }
}
