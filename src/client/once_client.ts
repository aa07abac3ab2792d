/** A client whose writes take effect once, whatever happens to connections and leaders: see `once_writer.ts`. */

import { OnceWriter } from './once_writer.ts';
import type { ClientReply } from './reply_reader.ts';
import { type AccessOptions, seamsFor } from './seams.ts';

export interface OnceOptions extends AccessOptions {
  /** Any nodes of the cluster; tried in turn. */
  readonly addresses: readonly { readonly host: string; readonly port: number }[];
  /** Given up after this: whether the write takes effect is unknown then. */
  readonly timeoutMs?: number;
  /** A session is gone when it has not been used for so long; the client opens another when it needs one. */
  readonly idleMs?: number;
}

const TIMEOUT_MS = 30_000;
const IDLE_MS = 3_600_000;

export class OnceClient {
  readonly #writer: OnceWriter;

  /** @throws TypeError when there is no address. */
  constructor({ addresses, timeoutMs = TIMEOUT_MS, idleMs = IDLE_MS, ...access }: OnceOptions) {
    if (addresses.length === 0) throw new TypeError('a client needs the address of a node');
    this.#writer = new OnceWriter({ addresses, timeoutMs, idleMs }, seamsFor(access));
  }

  /**
   * Writes are carried out in the order of these calls.
   * @param parts A command that writes, as `SESSION DO` takes it.
   * @throws ClientError `CONNECTION` when no answer came in time, or none before the session expired: the write may or may
   * not take effect; `CLOSED` after `close`. An error that the server answers is a reply.
   */
  write(...parts: readonly (string | Uint8Array)[]): Promise<ClientReply> {
    return new Promise((resolve, reject) => {
      this.#writer.write(parts, (outcome) => {
        if (outcome.ok) resolve(outcome.value);
        else reject(outcome.error);
      });
    });
  }

  /** When all writes are answered, ends the session, as far as a node can be reached, and the connection. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#writer.close(resolve);
    });
  }
}
