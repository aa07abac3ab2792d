/** Gives a server the data of one size, and measures shapes on it. */

import type { Server } from '../servers.ts';
import { Connection, type Words, withConnections } from './connection.ts';
import { fillIn, PREPARED } from './data.ts';
import { awaitIdle, type Cost, costOf } from './meter.ts';
import type { Shape } from './shapes.ts';

const CONNECTIONS = 20;
const PIPELINE = 200;

export class ShapeRunner {
  readonly #server: Server;
  readonly #size: number;
  readonly #prepared: Record<string, string> = {};
  #count = 0;

  private constructor(server: Server, size: number) {
    this.#server = server;
    this.#size = size;
  }

  static async start(server: Server, size: number, data: readonly Words[]): Promise<ShapeRunner> {
    const runner = new ShapeRunner(server, size);
    await withConnections(server.ports[0], 1, async ([connection]) => {
      const commands = [...data];
      while (commands.length > 0) await connection.pipeline(commands.splice(0, PIPELINE));
    });
    return runner;
  }

  /** One round of the shape's commands is one operation. Rejects if a reply is an error. */
  async run(shape: Shape, ms: number): Promise<Cost> {
    await this.#prepare();
    await awaitIdle(this.#server);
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

  #prepare(): Promise<void> {
    return withConnections(this.#server.ports[0], 1, async ([connection]) => {
      for (const [name, words] of Object.entries(PREPARED)) {
        // SCANDUMP answers a cursor first.
        const reply = (await connection.send(words)).toString('latin1').replace(/^\*2\r\n:\d+\r\n/, '');
        this.#prepared[name] = reply.slice(reply.startsWith('$') ? reply.indexOf('\n') + 1 : 1, -2);
      }
    });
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
}
