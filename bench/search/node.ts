/** One node with default options, and the processor time that its commands take. */

import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../../sim/percentile.ts';
import { type Connection, type Words, withConnections } from '../costs/connection.ts';
import { awaitIdle, costOf } from '../costs/meter.ts';
import type { Server } from '../servers.ts';
import { startNode } from '../vectors/node.ts';
import { progress } from '../vectors/progress.ts';

const CONNECTIONS = 20;
const PIPELINE = 256;
const MINUS = 0x2d;
const MERGES_BEGIN_MS = 1000;
const TURNS = 7;
/** As many as FTS5 commits at once. */
const PIPELINED_WRITES = 100;

export type Row = readonly [what: string, us: number, against: string, otherUs: number];

export class Node {
  readonly server: Server;
  readonly #connections: readonly Connection[];

  constructor(server: Server, connections: readonly Connection[]) {
    this.server = server;
    this.#connections = connections;
  }

  /** Resolves with the reply as it was sent. */
  async call(words: Words | string): Promise<string> {
    const reply = await this.#connections[0].call(typeof words === 'string' ? words.split(' ') : words);
    return reply.toString('latin1');
  }

  /** Sends the commands in pipelines, and waits for the work that they leave behind. */
  async fill(from: number, to: number, commandOf: (row: number) => Words): Promise<void> {
    let row = from;
    const send = async (): Promise<void> => {
      for (; row < to; progress('written', row, to)) await this.call(commandOf(row++));
    };
    await Promise.all(Array.from({ length: PIPELINE }, send));
    await awaitIdle(this.server);
  }

  /** The microseconds for one of the commands. No connection has more than one in flight. */
  async time(commands: readonly Words[]): Promise<number> {
    return (await costOf(this.server, () => this.#send(commands))).us;
  }

  /** Includes the work that the commands leave behind. */
  async timeUntilIdle(commands: readonly Words[]): Promise<number> {
    return (await costOf(this.server, () => this.#send(commands).finally(() => awaitIdle(this.server)))).us;
  }

  /** Like `timeUntilIdle`, on one connection. It waits for the merges that begin once writes have paused. */
  async timeInPipelines(commands: readonly Words[]): Promise<number> {
    const send = async (): Promise<number> => {
      for (let first = 0; first < commands.length; first += PIPELINED_WRITES) {
        const pipeline = commands.slice(first, first + PIPELINED_WRITES);
        const error = (await this.#connections[0].pipeline(pipeline)).find((reply) => reply[0] === MINUS);
        if (error !== undefined) throw new Error(`${error}`);
      }
      await sleep(MERGES_BEGIN_MS);
      await awaitIdle(this.server);
      return commands.length;
    };
    return (await costOf(this.server, send)).us;
  }

  async #send(commands: readonly Words[]): Promise<number> {
    const rest = commands.values();
    const send = async (connection: Connection): Promise<void> => {
      for (const words of rest) await connection.call(words);
    };
    await Promise.all(this.#connections.map(send));
    return commands.length;
  }
}

export async function withNode<T>(use: (node: Node) => Promise<T>): Promise<T> {
  const server = await startNode();
  try {
    return await withConnections(server.ports[0], CONNECTIONS, (connections) =>
      use(new Node(server, connections)),
    );
  } finally {
    await server.stop();
  }
}

/** Measures in turns, so that the machine's noise affects all alike. The first turns only warm up. */
export async function inTurns(...measures: readonly (() => Promise<number>)[]): Promise<number[]> {
  const times = measures.map((): number[] => []);
  for (let turn = 0; turn < TURNS + 3; turn++)
    for (const [at, measure] of measures.entries()) times[at].push(await measure());
  return times.map((all) => median(all.slice(-TURNS)));
}
