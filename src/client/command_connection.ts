/**
 * One connection to a node, with replies delivered in order to callbacks. It never retries. When it ends, unanswered
 * commands fail with `CONNECTION`, since they may have been executed. Later commands fail with `CLOSED`: they were not sent.
 */
import { type Address, formatAddress } from '../base/address.ts';
import { type Outcome, toError } from '../base/errors.ts';
import { Queue } from '../base/queue.ts';
import { utf8 } from '../codec/bytes.ts';
import type { Connection } from '../io/network.ts';
import { ClientError } from './client_error.ts';
import { type ClientReply, type OnItem, ReplyReader } from './reply_reader.ts';
import type { ClientSeams } from './seams.ts';

export type CommandParts = readonly (string | Uint8Array)[];
type Done = (outcome: Outcome<ClientReply>) => void;

interface Waiting {
  readonly done: Done;
  readonly arrayBytesMax: number;
  readonly onItem?: OnItem | undefined;
}

export class CommandConnection {
  /** Called once, after the unanswered commands have failed. */
  onEnded: ((why: string) => void) | null = null;
  receivedBytes = 0;
  readonly #connection: Connection;
  readonly #reader = new ReplyReader();
  readonly #waiting = new Queue<Waiting>();
  /** Why the connection ended, or null while it is usable. */
  #ended: string | null = null;

  /** @param onOpened Called once, with null on success, or with an error within `timeoutMs`. */
  constructor(
    { network, clock, login }: ClientSeams,
    address: Address,
    timeoutMs: number,
    onOpened: (error: ClientError | null) => void,
  ) {
    let [isConnected, isOpened] = [false, false];
    const report = (why: string | null, code = 'CONNECTION'): void => {
      if (isOpened) return;
      isOpened = true;
      timer.cancel();
      onOpened(why === null ? null : new ClientError(code, why));
    };
    const timer = clock.after(timeoutMs, () => {
      this.#end('no answer');
      report(`${formatAddress(address)}: no answer${isConnected ? ' to the login' : ''}`);
    });
    // If AUTH gets no reply, `onClose` or the timer reports the failure.
    const onLogin: Done = (outcome) => {
      if (!outcome.ok) return;
      const reply = outcome.value;
      if (reply.type === 'error') this.#end(reply.text);
      report(reply.type === 'error' ? reply.text : null, 'REPLY');
    };
    this.#connection = network.connect(address, {
      onOpen: () => {
        isConnected = true;
        if (login === undefined) report(null);
        else this.ask(['AUTH', ...(typeof login === 'function' ? login() : login)], onLogin);
      },
      onData: (bytes) => this.#onData(bytes),
      // The server will send no more replies, and may ignore commands in transit.
      onEnd: () => this.#end('the server has ended the connection'),
      onClose: (error) => {
        this.#end('the connection was lost');
        // The error names the address.
        report(error?.message ?? `${formatAddress(address)}: the connection was lost`);
      },
    });
  }

  /** Sends one command as a RESP array, so that keys and values may hold any bytes. */
  ask(parts: CommandParts, done: Done): void {
    this.askAll([parts], done);
  }

  /** Sends the commands with one write, and calls `done` for each. `ReplyReader` explains the last two parameters. */
  askAll(
    commands: readonly CommandParts[],
    done: Done,
    arrayBytesMax?: (parts: CommandParts) => number,
    onItem?: OnItem,
  ): void {
    if (this.#ended !== null) {
      const error = new ClientError('CLOSED', `not sent: ${this.#ended}`);
      for (const _parts of commands) done({ ok: false, error });
      return;
    }
    for (const parts of commands)
      this.#waiting.push({ done, arrayBytesMax: arrayBytesMax?.(parts) ?? Number.POSITIVE_INFINITY, onItem });
    this.#connection.write(encodeCommands(commands));
  }

  close(why = 'the client was closed'): void {
    this.#end(why);
  }

  #onData(bytes: Uint8Array): void {
    this.receivedBytes += bytes.length;
    try {
      this.#reader.push(bytes);
      for (;;) {
        this.#reader.arrayBytesMax = this.#waiting.first?.arrayBytesMax ?? Number.POSITIVE_INFINITY;
        this.#reader.onItem = this.#waiting.first?.onItem;
        const reply = this.#reader.next();
        if (reply === null) return;
        this.#waiting.shift()?.done({ ok: true, value: reply });
      }
    } catch (error) {
      this.#end(toError(error).message);
    }
  }

  #end(why: string): void {
    if (this.#ended !== null) return;
    this.#ended = why;
    this.#connection.destroy();
    const error = new ClientError('CONNECTION', `${why} before an answer came`);
    for (let next = this.#waiting.shift(); next !== null; next = this.#waiting.shift()) {
      next.done({ ok: false, error });
    }
    this.onEnded?.(why);
  }
}

export function encodeCommand(parts: CommandParts): Uint8Array {
  return encodeCommands([parts]);
}

/** Fills one array, since an import spends most of its time here otherwise. */
function encodeCommands(commands: readonly CommandParts[]): Uint8Array {
  const encoded = commands.map((parts) =>
    parts.map((part) => (typeof part === 'string' ? utf8(part) : part)),
  );
  const headerBytes = (count: number): number => String(count).length + 3;
  let length = 0;
  for (const words of encoded) {
    length += headerBytes(words.length);
    for (const word of words) length += headerBytes(word.length) + word.length + 2;
  }
  const bytes = new Uint8Array(length);
  let at = 0;
  const put = (text: string): void => {
    for (let unit = 0; unit < text.length; unit++) bytes[at++] = text.charCodeAt(unit);
  };
  for (const words of encoded) {
    put(`*${words.length}\r\n`);
    for (const word of words) {
      put(`$${word.length}\r\n`);
      bytes.set(word, at);
      at += word.length;
      put('\r\n');
    }
  }
  return bytes;
}
