/** The connections that have sent nothing yet, so that their protocol is unknown. They are listed like any client. */
import { DEFAULT_USER } from '../../access/user.ts';
import type { Connection } from '../../io/network.ts';
import { DEFAULT_BUCKET } from '../../kv/requests/request.ts';
import { ConnectionState } from '../connection/connection_state.ts';

export class SilentClient extends ConnectionState {
  readonly userName = DEFAULT_USER;
  readonly subscriber = null;
  /** The port that it has come to. */
  readonly port: number;

  constructor(id: number, connection: Connection, port: number, connectedAtMs: number) {
    super(
      id,
      connection,
      { bucket: DEFAULT_BUCKET, used: [], dialect: 'resp', unreadBytes: 0 },
      connectedAtMs,
    );
    this.port = port;
  }
}

interface Accepted {
  readonly port: number;
  readonly atMs: number;
  /** Null until it is first listed. A peer is silent for a moment too, and should use up no id. */
  client: SilentClient | null;
}

export class SilentClients {
  readonly #accepted = new Map<Connection, Accepted>();
  readonly #nextId: () => number;

  constructor(nextId: () => number) {
    this.#nextId = nextId;
  }

  get size(): number {
    return this.#accepted.size;
  }

  add(connection: Connection, port: number, nowMs: number): void {
    this.#accepted.set(connection, { port, atMs: nowMs, client: null });
  }

  /** Undefined unless the connection is silent. */
  find(connection: Connection): Readonly<Accepted> | undefined {
    return this.#accepted.get(connection);
  }

  delete(connection: Connection): void {
    this.#accepted.delete(connection);
  }

  close(connection: Connection): void {
    this.delete(connection);
    connection.destroy();
  }

  closeOlderThan(ms: number): void {
    for (const [connection, { atMs }] of this.#accepted) if (atMs < ms) this.close(connection);
  }

  list(): SilentClient[] {
    return [...this.#accepted].map(([connection, accepted]) => {
      accepted.client ??= new SilentClient(this.#nextId(), connection, accepted.port, accepted.atMs);
      return accepted.client;
    });
  }
}
