/** A connection for tests that send more than `Client` accepts in one call: any number of arguments, or raw bytes. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type ClientReply, ReplyReader } from '../../src/client/reply_reader.ts';

export type Words = readonly (string | Uint8Array)[];

export class RawConnection {
  readonly #socket: Socket;
  readonly #reader = new ReplyReader();
  readonly #chunks: AsyncIterator<Buffer>;

  private constructor(socket: Socket) {
    this.#socket = socket;
    this.#chunks = socket[Symbol.asyncIterator]();
  }

  static async open(port: number): Promise<RawConnection> {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    return new RawConnection(socket);
  }

  /** Sends the commands as one pipeline. A string is a line of text. */
  async send(commands: readonly (Words | string)[]): Promise<ClientReply[]> {
    this.#socket.write(Buffer.concat(commands.flatMap(encode)));
    const replies: ClientReply[] = [];
    while (replies.length < commands.length) {
      const reply = this.#reader.next();
      if (reply !== null) {
        replies.push(reply);
        continue;
      }
      const chunk = await this.#chunks.next();
      if (chunk.done === true) throw new Error(`the connection closed after ${replies.length} replies`);
      this.#reader.push(chunk.value);
    }
    return replies;
  }

  close(): void {
    this.#socket.destroy();
  }
}

function encode(command: Words | string): Uint8Array[] {
  if (typeof command === 'string') return [Buffer.from(`${command}\n`)];
  const parts: Uint8Array[] = [];
  let text = `*${command.length}\r\n`;
  for (const word of command) {
    text += `$${Buffer.byteLength(word)}\r\n`;
    if (typeof word === 'string') text += `${word}\r\n`;
    else {
      parts.push(Buffer.from(text), word);
      text = '\r\n';
    }
  }
  return [...parts, Buffer.from(text)];
}
