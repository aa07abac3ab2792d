/** The names and addresses of a lab's hosts. A name without its number, such as `worker`, stands for all of that kind. */

/** The name of all nodes. */
export const CLUSTER = 'envelopedb';
const OWN_HOST = /^(127\.\d+\.\d+\.\d+|0\.0\.0\.0|::1?)$/;

export class Names {
  readonly #addresses = new Map([['localhost', ['127.0.0.1']]]);
  readonly #hosts = new Map<string, string>();

  constructor(hosts: readonly string[]) {
    for (const [at, host] of hosts.entries()) {
      const address = `10.0.${Math.floor(at / 250)}.${(at % 250) + 1}`;
      const kind = host.replace(/\d+$/, '');
      this.#hosts.set(address, host);
      for (const name of new Set([host, kind === 'node' ? CLUSTER : kind]))
        this.#addresses.set(name, [...this.addressesOf(name), address]);
    }
  }

  addressesOf(name: string): readonly string[] {
    return this.#addresses.get(name.toLowerCase()) ?? [];
  }

  /** Null for an address outside the lab. */
  hostAt(address: string): string | null {
    return OWN_HOST.test(address) ? 'localhost' : (this.#hosts.get(address) ?? null);
  }
}
