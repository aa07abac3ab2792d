/** A driver or a proxy can ask another node. So its request stops waiting for a leader once this node seems to be cut off. */
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { Shards } from '../../cluster/shards.ts';

export class UntilCutOff implements Requester {
  readonly #requester: Requester;
  readonly #shards: Shards;

  constructor(requester: Requester, shards: Shards) {
    this.#requester = requester;
    this.#shards = shards;
  }

  get waitingSinceMs(): number {
    return this.#requester.waitingSinceMs;
  }

  get hasGivenUp(): boolean {
    return this.#requester.hasGivenUp || this.#shards.isCutOff;
  }

  onProgress(nowMs: number): void {
    this.#requester.onProgress?.(nowMs);
  }
}
