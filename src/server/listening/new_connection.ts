/** The handler of a connection until its first byte, which selects the protocol. */
import type { Connection, ConnectionHandler } from '../../io/network.ts';

export interface NewConnectionOptions {
  readonly acceptedAtMs: number;
  /** Returns the handler that takes over. It also receives the first bytes. */
  readonly handlerFor: (firstByte: number) => ConnectionHandler;
  readonly onClose: () => void;
}

export class NewConnection implements ConnectionHandler {
  readonly #connection: Connection;
  readonly #options: NewConnectionOptions;

  constructor(connection: Connection, options: NewConnectionOptions) {
    this.#connection = connection;
    this.#options = options;
  }

  /** Like `Session.isExpected`: a client that has just connected is about to send a request. */
  isExpected(sinceMs: number, busyMs: number): boolean {
    return this.#options.acceptedAtMs >= sinceMs - busyMs;
  }

  onData(bytes: Uint8Array): void {
    if (bytes.length === 0) return;
    const handler = this.#options.handlerFor(bytes[0]);
    this.#connection.handler = handler;
    handler.onData(bytes);
  }

  onEnd(): void {
    this.#connection.destroy();
  }

  onClose(): void {
    this.#options.onClose();
  }
}
