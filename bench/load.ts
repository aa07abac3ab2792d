/**
 * A closed-loop load: each connection sends once its last request is answered, and checks every reply. It is kept lean,
 * because it shares the processors with the servers.
 */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';

/** One socket write of requests, and the replies that it must get. */
export interface Exchange<Reply = Buffer> {
  readonly request: Buffer;
  /** A pattern suits only a reply that is short enough to arrive in one piece. A number counts lines that are no errors. */
  readonly reply: Reply;
  readonly operations: number;
}

/** Gives a connection's next request, or null when it is done. @param step How many exchanges it has completed. */
export type Script<Reply = Buffer> = (step: number) => Exchange<Reply> | null;
export type AnyScript = Script<Buffer | RegExp | number>;

export interface LoadResult {
  readonly operations: number;
  readonly seconds: number;
  /** One latency per exchange. */
  readonly latenciesMs: readonly number[];
}

interface Client {
  readonly socket: Socket;
  onBytes: (length: number) => void;
}

const LINE_FEED = 0x0a;
const HOST = '127.0.0.1';
const incoming = Buffer.alloc(256 * 1024);

export class Load {
  readonly #clients: Client[] = [];

  /** Connections are spread over the ports in turn. With `ca` they use TLS. */
  static async connect(ports: readonly number[], connections: number, ca?: string): Promise<Load> {
    const load = new Load();
    for (let n = 0; n < connections; n++) {
      const callback = (length: number): boolean => {
        client.onBytes(length);
        return true;
      };
      const port = ports[n % ports.length];
      const options = { host: HOST, port, onread: { buffer: incoming, callback } };
      const socket = (ca === undefined ? connect(options) : connectTls({ ...options, ca })).setNoDelay(true);
      const client: Client = { socket, onBytes: () => {} };
      load.#clients.push(client);
      await once(socket, ca === undefined ? 'connect' : 'secureConnect');
      // Ignore the error: the socket closes next, and that fails the benchmark.
      socket.on('error', () => {});
    }
    return load;
  }

  /** Rejects at the first wrong answer. */
  async run(script: AnyScript, seconds = Number.POSITIVE_INFINITY): Promise<LoadResult> {
    const startMs = performance.now();
    const tally = { operations: 0, latenciesMs: [] };
    await Promise.all(this.#clients.map((client) => drive(client, script, startMs + seconds * 1000, tally)));
    return { ...tally, seconds: (performance.now() - startMs) / 1000 };
  }

  close(): void {
    for (const { socket } of this.#clients) socket.destroy();
  }
}

/** Clients that stay connected between their runs. */
export interface Clients {
  /** @param amount Seconds, or jobs for a queue. */
  run(amount: number): Promise<LoadResult>;
  close(): void | Promise<void>;
}

export async function runOnce(connecting: Promise<Clients>, amount: number): Promise<LoadResult> {
  const clients = await connecting;
  try {
    return await clients.run(amount);
  } finally {
    await clients.close();
  }
}

export async function withLoad<T>(
  ports: readonly number[],
  connections: number,
  use: (load: Load) => Promise<T>,
  ca?: string,
): Promise<T> {
  const load = await Load.connect(ports, connections, ca);
  try {
    return await use(load);
  } finally {
    load.close();
  }
}

function drive(
  client: Client,
  script: AnyScript,
  endMs: number,
  tally: { operations: number; latenciesMs: number[] },
): Promise<void> {
  const { socket } = client;
  return new Promise((resolve, reject) => {
    let exchange: ReturnType<AnyScript> = null;
    let step = 0;
    let received = 0;
    let sentAtMs = 0;
    const onClose = (): void => reject(new Error('the server has closed a connection'));
    const send = (nowMs: number): void => {
      exchange = nowMs < endMs ? script(step++) : null;
      received = 0;
      sentAtMs = nowMs;
      if (exchange !== null) socket.write(exchange.request);
      else {
        socket.off('close', onClose);
        resolve();
      }
    };
    client.onBytes = (length) => {
      if (exchange === null || !fits(exchange.reply, received, length)) {
        reject(new Error(`unexpected answer: ${incoming.toString('latin1', 0, Math.min(length, 200))}`));
        return;
      }
      const { reply } = exchange;
      received += typeof reply === 'number' ? countLines(length) : length;
      if (!(reply instanceof RegExp) && received < (typeof reply === 'number' ? reply : reply.length)) return;
      const nowMs = performance.now();
      tally.operations += exchange.operations;
      tally.latenciesMs.push(nowMs - sentAtMs);
      send(nowMs);
    };
    socket.once('close', onClose);
    send(performance.now());
  });
}

/** Whether the bytes that have just arrived continue the reply. */
function fits(reply: Buffer | RegExp | number, received: number, length: number): boolean {
  if (typeof reply === 'number') return !/(^|\n)\$?-[A-Z1]/.test(incoming.toString('latin1', 0, length));
  if (reply instanceof RegExp) return reply.test(incoming.toString('latin1', 0, length));
  return (
    received + length <= reply.length && reply.compare(incoming, 0, length, received, received + length) === 0
  );
}

function countLines(length: number): number {
  let lines = 0;
  for (let at = 0; at < length; at++) if (incoming[at] === LINE_FEED) lines++;
  return lines;
}
