/** What both a node and the proxy keep for a client's connection. */

import type { Connection } from '../../io/network.ts';
import { DEFAULT_BUCKET } from '../../kv/requests/request.ts';
import type { ClientParser } from '../../protocol/client_parser.ts';
import type { Protocol } from '../../protocol/reply_writer.ts';
import type { Tracker } from './tracker.ts';

/** What commands read of a connection's input, whatever its protocol. */
export type ParserState = Pick<ClientParser, 'bucket' | 'used' | 'dialect' | 'unreadBytes'>;

export class ConnectionState<Parser extends ParserState = ParserState> {
  readonly id: number;
  readonly connection: Connection;
  readonly parser: Parser;
  /** On the monotonic clock. */
  readonly connectedAtMs: number;
  heardAtMs = Number.NEGATIVE_INFINITY;
  protocol: Protocol = 2;
  usesCodes = false;
  name = '';
  libraryName = '';
  libraryVersion = '';
  lastCommand = 'NULL';
  isKilled = false;
  /** Null unless CLIENT TRACKING is on. */
  tracker: Tracker | null = null;

  constructor(id: number, connection: Connection, parser: Parser, nowMs: number) {
    this.id = id;
    this.connection = connection;
    this.parser = parser;
    this.connectedAtMs = nowMs;
  }

  /** Undoes the client's settings, for RESET. */
  reset(): void {
    this.parser.bucket = DEFAULT_BUCKET;
    this.protocol = 2;
    this.usesCodes = false;
    this.name = '';
  }
}
