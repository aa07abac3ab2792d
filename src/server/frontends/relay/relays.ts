/** What a proxy's connection has beyond a driver's: relayed commands, and one stream for the messages of its subscriptions. */

import type * as wire from '../../../wire/envelopedb_pb.ts';
import { Feature } from '../../../wire/frame_reader.ts';
import type { MemoryHolder } from '../../connection/client_memory.ts';
import { Subscriber } from '../../connection/subscriber.ts';
import type { Body } from '../calls/errors.ts';
import type { Executor } from '../calls/executor.ts';
import type { LongResponses } from '../calls/long_responses.ts';
import type { LongAnswerRest } from '../resp/long_list.ts';

export class Relays {
  /** Its client is the proxy's connection, which has the user and the subscriptions. */
  readonly executor: Executor;
  readonly longResponses: LongResponses;
  /** False if the proxy takes only whole replies. */
  readonly takesPieces: boolean;
  /** The long replies that are being sent, each with the function that fetches its next piece. */
  readonly longReplies = new Map<LongAnswerRest, () => void>();
  /** It leads to a call of `pump`. */
  readonly send: (id: number, body: Body) => void;
  /** The id of the `Listen` request, or 0. */
  #listeningId = 0;

  constructor(
    executor: Executor,
    longResponses: LongResponses,
    { features }: wire.Hello,
    send: Relays['send'],
  ) {
    this.executor = executor;
    this.longResponses = longResponses;
    this.takesPieces = features.includes(Feature.RelayPieces);
    this.send = send;
  }

  /** The memory of the results that are still being sent. */
  get longReplyBytes(): number {
    let bytes = 0;
    if (this.longReplies.size > 0) for (const { knownBytes } of this.longReplies.keys()) bytes += knownBytes;
    return bytes;
  }

  /** Fetches the next piece of each long reply. Call it when the connection has room. */
  pump(): void {
    if (this.longReplies.size > 0) for (const fetch of this.longReplies.values()) fetch();
  }

  /** Replaces the connection's earlier stream, and ends its subscriptions and its tracking. */
  listen(id: number, { standby, follows }: wire.Listen, holder: MemoryHolder): void {
    const { client } = this.executor;
    this.stopListening(this.#listeningId);
    this.#listeningId = id;
    client.subscriber = new Subscriber(client, holder);
    client.subscriber.isStandby = standby;
    client.subscriber.follows = follows;
    client.subscriber.outlet = (value) => this.send(id, { case: 'published', value });
    this.send(id, { case: 'published', value: {} });
  }

  /** @param id That of a request which has ended. Default: whichever listens. */
  stopListening(id = this.#listeningId): void {
    if (id !== this.#listeningId) return;
    const { client, parts } = this.executor;
    this.#listeningId = 0;
    parts.features.events.clientReset(client);
    client.subscriber = null;
  }
}
