/** Finds the vector sets. Nothing lists them, so this scans the keys of every bucket once, a little at each poll. */
import { bytesOf, itemsOf, textOf } from '../../../display/replies.ts';
import type { ClusterMonitor } from './cluster_monitor.ts';

export interface VectorSet {
  readonly bucket: string;
  readonly key: Uint8Array;
}

export const SETS_MAX = 256;
const PAGE_KEYS = 1000;
/** Bounds the load that a poll puts on the node. */
const STEP_MS = 100;

export class SetSearch {
  readonly found: VectorSet[] = [];
  readonly #cluster: Pick<ClusterMonitor, 'ask' | 'inBucket'>;
  /** Buckets that remain to be scanned. Null until they are listed. */
  #buckets: string[] | null = null;
  #cursor = '0';

  constructor(cluster: Pick<ClusterMonitor, 'ask' | 'inBucket'>) {
    this.#cluster = cluster;
  }

  get state(): 'searching' | 'full' | 'done' {
    if (this.found.length >= SETS_MAX) return 'full';
    return this.#buckets?.length === 0 ? 'done' : 'searching';
  }

  async step(): Promise<void> {
    this.#buckets ??= itemsOf(await this.#cluster.ask('LIST', 'BUCKETS')).map(textOf);
    const endMs = performance.now() + STEP_MS;
    while (this.state === 'searching' && performance.now() < endMs) {
      await this.#scanPage(this.#buckets[0]);
      if (this.#cursor === '0') this.#buckets.shift();
    }
  }

  async #scanPage(bucket: string): Promise<void> {
    const cursor = this.#cursor;
    // A SCAN cursor is valid only on the node that issued it, so after a failure scan the bucket from its start.
    this.#cursor = '0';
    while (cursor === '0' && this.found.at(-1)?.bucket === bucket) this.found.pop();
    const ask = this.#cluster.inBucket(bucket);
    const [next, keys] = itemsOf(await ask('SCAN', cursor, 'COUNT', String(PAGE_KEYS), 'TYPE', 'vectorset'));
    for (const key of itemsOf(keys).slice(0, SETS_MAX - this.found.length))
      this.found.push({ bucket, key: bytesOf(key) });
    this.#cursor = textOf(next);
  }
}
