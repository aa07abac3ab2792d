/** What a proxy's connection has beyond a driver's: relayed commands, and one stream for the messages of its subscriptions. */

import { ClientParser } from '../../../protocol/client_parser.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { MemoryHolder } from '../../connection/client_memory.ts';
import { Subscriber } from '../../connection/subscriber.ts';
import type { Body } from '../calls/call.ts';
import type { SessionClaims } from '../calls/session_claims.ts';
import type { RelayHost, RelayParts } from './relay_host.ts';
import type { RelayPieces } from './relay_pieces.ts';

export class Relays implements RelayHost {
  readonly parts: RelayParts;
  readonly client: ClientState;
  readonly claims: SessionClaims;
  readonly parser: ClientParser;
  readonly pieces: RelayPieces | null;
  /** The id of the `Listen` request, or 0. */
  #listeningId = 0;

  constructor(client: ClientState, parts: RelayParts, claims: SessionClaims, pieces: RelayPieces | null) {
    this.pieces = pieces;
    this.parts = parts;
    this.client = client;
    this.claims = claims;
    this.parser = new ClientParser(parts.limits, parts.commands);
  }

  /** Replaces the connection's earlier stream, and ends its subscriptions and its tracking. */
  listen(id: number, { standby }: wire.Listen, holder: MemoryHolder, send: (body: Body) => void): void {
    this.stopListening(this.#listeningId);
    this.#listeningId = id;
    const subscriber = new Subscriber(this.client, holder);
    subscriber.isStandby = standby;
    subscriber.outlet = (value) => send({ case: 'published', value });
    this.client.subscriber = subscriber;
    send({ case: 'published', value: {} });
  }

  /** @param id That of a request which has ended. Default: whichever listens. */
  stopListening(id = this.#listeningId): void {
    if (id !== this.#listeningId) return;
    this.#listeningId = 0;
    this.parts.features.events.clientReset(this.client);
    this.client.subscriber = null;
  }
}
