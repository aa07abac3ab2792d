/** A small primary with shards, and transfers across them. */
import { expect } from 'vitest';
import { keyIn, type ShardClient, ShardRig } from '../shards/rig.ts';

export const [A, B] = [keyIn(0, 2), keyIn(1, 2)];
export const LOST = { isPrimaryLost: true };

export function primary(nodes = 1, shards = 2): ShardRig {
  const rig = new ShardRig(nodes);
  if (shards > 1) rig.operate(`SHARD SPLIT INTO ${shards}`);
  expect(rig.client().ask(`MSET ${A} 0 ${B} 0`)).toBe('OK');
  return rig;
}

/** Keeps one transfer from A to B in flight. */
export class Transfers {
  acknowledged = 0;
  readonly failures: unknown[] = [];
  readonly #client: ShardClient;
  #awaited = 0;

  constructor(client: ShardClient) {
    this.#client = client;
  }

  readonly step = (): void => {
    if (this.#awaited === 0) {
      this.#client.send('MULTI', `DECR ${A}`, `INCR ${B}`, 'EXEC');
      this.#awaited = 4;
    }
    for (let reply = this.#client.poll(); reply !== undefined; reply = this.#client.poll()) this.#take(reply);
  };

  finish(): void {
    while (this.#awaited > 0) this.#take(this.#client.next());
  }

  #take(reply: unknown): void {
    if (--this.#awaited > 0) return;
    if (Array.isArray(reply)) this.acknowledged++;
    else this.failures.push(reply);
  }
}
