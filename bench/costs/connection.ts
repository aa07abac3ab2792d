/** A RESP2 connection that only finds where each reply ends, so that it leaves the processors to the servers. */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';

/** Each character is one byte. */
export type Words = readonly string[];

const [DOLLAR, STAR, MINUS, CR] = [0x24, 0x2a, 0x2d, 0x0d];
const CLOSED = 'the server has closed a connection';

export class Connection {
  /** Takes the replies that nobody waits for, such as messages. */
  onPush: (reply: Buffer) => void = () => {};
  readonly #socket: Socket;
  readonly #waiting: { resolve(reply: Buffer): void; reject(error: Error): void }[] = [];
  #chunks: Buffer[] = [];
  /** The input that is not scanned yet, which is at most the start of a line. */
  #rest: Buffer = Buffer.alloc(0);
  /** The bytes of a string that have yet to pass, and the items of the current reply that have yet to begin. */
  #skipped = 0;
  #items = 1;

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (bytes: Buffer) => this.#scan(bytes));
    socket.on('error', () => {});
    socket.on('close', () => {
      for (const { reject } of this.#waiting.splice(0)) reject(new Error(CLOSED));
    });
  }

  static async open(port: number): Promise<Connection> {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true });
    await once(socket, 'connect');
    return new Connection(socket);
  }

  /** Resolves with the reply's bytes, also if it is an error. */
  send(words: Words): Promise<Buffer> {
    if (this.#socket.destroyed) return Promise.reject(new Error(CLOSED));
    const bulks = words.map((word) => `$${word.length}\r\n${word}\r\n`);
    this.#socket.write(`*${words.length}\r\n${bulks.join('')}`, 'latin1');
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  /** Sends the commands in one write. */
  pipeline(commands: readonly Words[]): Promise<Buffer[]> {
    this.#socket.cork();
    const replies = commands.map((words) => this.send(words));
    this.#socket.uncork();
    return Promise.all(replies);
  }

  /** Rejects if the reply is an error. */
  async call(words: Words): Promise<Buffer> {
    const reply = await this.send(words);
    if (reply[0] === MINUS) throw new Error(`${words[0]}: ${reply.toString('latin1', 1).trim()}`);
    return reply;
  }

  close(): void {
    this.#socket.destroy();
  }

  #scan(arrived: Buffer): void {
    const bytes = this.#rest.length === 0 ? arrived : Buffer.concat([this.#rest, arrived]);
    let [start, at] = [0, 0];
    while (at < bytes.length) {
      if (this.#skipped > 0) {
        const passed = Math.min(this.#skipped, bytes.length - at);
        this.#skipped -= passed;
        at += passed;
      } else {
        const end = bytes.indexOf(CR, at);
        if (end < 0 || end + 1 === bytes.length) break;
        const type = bytes[at];
        const count = type === DOLLAR || type === STAR ? Number(bytes.toString('latin1', at + 1, end)) : -1;
        this.#items += type === STAR ? Math.max(count, 0) - 1 : -1;
        if (type === DOLLAR && count >= 0) this.#skipped = count + 2;
        at = end + 2;
      }
      if (this.#items > 0 || this.#skipped > 0) continue;
      this.#onReply(bytes.subarray(start, at));
      start = at;
    }
    if (at > start) this.#chunks.push(bytes.subarray(start, at));
    this.#rest = bytes.subarray(at);
  }

  #onReply(last: Buffer): void {
    const reply = this.#chunks.length === 0 ? last : Buffer.concat([...this.#chunks.splice(0), last]);
    this.#items = 1;
    (this.#waiting.shift()?.resolve ?? this.onPush)(reply);
  }
}

export async function withConnections<T>(
  port: number,
  count: number,
  use: (connections: readonly Connection[]) => Promise<T>,
): Promise<T> {
  const connections: Connection[] = [];
  try {
    while (connections.length < count) connections.push(await Connection.open(port));
    return await use(connections);
  } finally {
    for (const connection of connections) connection.close();
  }
}
