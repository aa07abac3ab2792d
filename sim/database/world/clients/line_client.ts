/** A connection that sends some text at once and collects the replies. */

import { assert } from '../../../../src/base/assert.ts';
import { type ClientReply, ReplyReader } from '../../../../src/client/reply_reader.ts';
import { utf8 } from '../../../../src/codec/bytes.ts';
import type { Connection, Network } from '../../../../src/io/network.ts';
import { Endpoint } from '../../../env/network/endpoint.ts';
import { PORT } from '../members.ts';

export class LineClient {
  readonly answers: ClientReply[] = [];
  /** True once the node has closed the connection. */
  isClosed = false;
  /** Called when bytes have arrived, after their complete replies were added to `answers`. */
  onData = (): void => {};
  readonly #connection: Connection;

  constructor(network: Network, host: string, data: string | Uint8Array) {
    const reader = new ReplyReader();
    const close = (): void => {
      this.isClosed = true;
      this.leave();
    };
    const address = { host, port: PORT };
    this.#connection = network.connect(address, {
      onData: (bytes) => {
        reader.push(bytes);
        for (let reply = reader.next(); reply !== null; reply = reader.next()) this.answers.push(reply);
        this.onData();
      },
      onEnd: close,
      onClose: close,
    });
    this.send(data);
  }

  send(data: string | Uint8Array): void {
    this.#connection.write(typeof data === 'string' ? utf8(data) : data);
  }

  /** Closes the sending side and keeps reading. */
  endSending(): void {
    assert(this.#connection instanceof Endpoint, 'the connection is simulated');
    this.#connection.endSending();
  }

  /** Closes the connection, even if replies are pending. */
  leave(): void {
    this.#connection.destroy();
  }
}
