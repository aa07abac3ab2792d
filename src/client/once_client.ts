/** A client whose writes take effect exactly once, despite lost connections and leader changes. See `once_writer.ts`. */

import { OnceWriter } from './once_writer.ts';
import type { ClientReply } from './reply_reader.ts';
import { type AccessOptions, seamsFor } from './seams.ts';

export interface OnceOptions extends AccessOptions {
  /** Any nodes of the cluster; tried in turn. */
  readonly addresses: readonly { readonly host: string; readonly port: number }[];
  /** A write fails after this time, and its outcome is then unknown. */
  readonly timeoutMs?: number;
  /** A session expires after this much idle time. The client then opens a new one when needed. */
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
   * Writes are executed in the order of these calls. Error replies are returned, not thrown.
   * @param parts A write command that `SESSION DO` accepts.
   * @throws ClientError `CONNECTION` if no reply came before the timeout or the session's expiry: the write may or may not
   * take effect. `CLOSED` after `close`.
   */
  write(...parts: readonly (string | Uint8Array)[]): Promise<ClientReply> {
    return new Promise((resolve, reject) => {
      this.#writer.write(parts, (outcome) => {
        if (outcome.ok) resolve(outcome.value);
        else reject(outcome.error);
      });
    });
  }

  /** Waits for pending writes, tries to close the session, and closes the connection. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#writer.close(resolve);
    });
  }
}
