/** Sends SETs of random keys at a fixed rate over several connections, whatever their latency. */
import { Client } from '../src/client/client.ts';

const HOST = '127.0.0.1';
const VALUE = 'v'.repeat(100);

export class PacedWrites {
  readonly latenciesMs: number[] = [];
  readonly #clients: readonly Client[];
  readonly #timer: NodeJS.Timeout;

  static async start(port: number, perSecond: number, keys = 100_000): Promise<PacedWrites> {
    const clients = await Promise.all(Array.from({ length: 16 }, () => Client.connect({ host: HOST, port })));
    return new PacedWrites(clients, perSecond, keys);
  }

  private constructor(clients: readonly Client[], perSecond: number, keys: number) {
    this.#clients = clients;
    const startedAtMs = performance.now();
    let sent = 0;
    this.#timer = setInterval(() => {
      const nowMs = performance.now();
      for (; sent < ((nowMs - startedAtMs) * perSecond) / 1000; sent++) {
        const key = `key:${String(Math.floor(Math.random() * keys)).padStart(12, '0')}`;
        const onReply = (): number => this.latenciesMs.push(performance.now() - nowMs);
        clients[sent % clients.length].set(key, VALUE).then(onReply, () => {});
      }
    }, 1);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const client of this.#clients) client.close();
  }
}
