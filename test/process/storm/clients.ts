/** Clients of the proxies that never pause or retry, and check every answer. */
import assert from 'node:assert/strict';
import { Redis } from 'ioredis';

const ACCOUNTS = Array.from({ length: 16 }, (_none, at) => `account:${at}`);
const DECLARED = "redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2]) return redis.call('INCR', KEYS[3])";
const UNDECLARED = DECLARED.replaceAll('KEYS', 'ARGV');
const account = (): string => ACCOUNTS[Math.floor(Math.random() * ACCOUNTS.length)];

/** Each write also counts in a key of its client, and answers that count. */
const CALLS: Record<string, (client: Redis, own: string) => Promise<unknown>> = {
  'MULTI transfers': async (client, own) =>
    (await client.multi().decr(account()).incr(account()).incr(own).exec())?.[2][1],
  'script transfers': (client, own) => client.eval(DECLARED, 3, account(), account(), own),
  'undeclared transfers': (client, own) => client.eval(UNDECLARED, 0, account(), account(), own),
  'single writes': (client, own) => client.incr(own),
  'single reads': async (client) => void (await client.get(account())),
  audits: async (client) =>
    assert.equal(
      (await client.mget(ACCOUNTS)).reduce((sum, one) => sum + Number(one), 0),
      0,
    ),
};

export class Clients {
  readonly calls: Record<string, number> = {};
  readonly errors: string[] = [];
  /** The longest wait of the calls that have ended since it was last reset. */
  longest = { ms: 0, kind: '' };
  #isOver = false;
  readonly #loops: Promise<void>[];

  constructor(ports: readonly number[]) {
    this.#loops = ports.flatMap((port) => Object.keys(CALLS).map((kind) => this.#loop(port, kind)));
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#loops);
  }

  async #loop(port: number, kind: string): Promise<void> {
    const client = new Redis(port, '127.0.0.1', { retryStrategy: () => null });
    try {
      for (let count = 1; !this.#isOver; count++) {
        const startMs = performance.now();
        const answer = await CALLS[kind](client, `${kind} ${port}`);
        if (answer !== undefined) assert.equal(answer, count);
        const ms = Math.round(performance.now() - startMs);
        if (ms > this.longest.ms) this.longest = { ms, kind };
        this.calls[kind] = (this.calls[kind] ?? 0) + 1;
      }
    } catch (error) {
      this.errors.push(`${kind}: ${error}`);
    }
    client.disconnect();
  }
}
