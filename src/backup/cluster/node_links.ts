/** One task's connections to the nodes. Each task has its own, since a connection has one request in flight. */
import { type Address, formatAddress } from '../../base/address.ts';
import { type RemoteOptions, RemoteTables } from './remote_tables.ts';

export class NodeLinks {
  readonly #options: RemoteOptions;
  readonly #replyMs: number | undefined;
  readonly #links = new Map<string, RemoteTables>();

  constructor(options: RemoteOptions, replyMs?: number) {
    this.#options = options;
    this.#replyMs = replyMs;
  }

  to(from: Address): RemoteTables {
    const link =
      this.#links.get(formatAddress(from)) ?? new RemoteTables({ ...this.#options, from }, this.#replyMs);
    this.#links.set(formatAddress(from), link);
    return link;
  }

  /** They connect again when they are used. */
  close(): void {
    for (const link of this.#links.values()) link.close();
  }
}
