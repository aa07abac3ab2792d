/**
 * Counts the vector indexes of all of a node's groups against its memory budget. They take what they need from the clients'
 * share, down to the least that clients need. Beyond that the node warns: an index cannot shrink, and its vectors are committed.
 */
import { CLIENT_BYTES_MIN, memoryPlan } from './memory_plan.ts';
import type { NodeOptions } from './node_options.ts';

const LOG_PAUSE_MS = 600_000;

export class VectorMemory {
  bytes = 0;
  /** The most that the budget has room for. */
  readonly bytesMax: number;
  readonly #seams: Pick<NodeOptions, 'clock' | 'logger'>;
  #logAtMs = Number.NEGATIVE_INFINITY;

  /** @throws as `memoryPlan` */
  constructor(options: NodeOptions) {
    this.bytesMax = memoryPlan(options).clients - CLIENT_BYTES_MIN;
    this.#seams = options;
  }

  /** Clients may use the memory that the indexes do not need. */
  get clientBytesMax(): number {
    return CLIENT_BYTES_MIN + Math.max(0, this.bytesMax - this.bytes);
  }

  readonly onChange = (addedBytes: number): void => {
    const { clock, logger } = this.#seams;
    this.bytes += addedBytes;
    if (this.bytes <= this.bytesMax || clock.monotonicMs() < this.#logAtMs) return;
    this.#logAtMs = clock.monotonicMs() + LOG_PAUSE_MS;
    logger.log('warn', 'vector-memory-over-budget', { bytes: this.bytes, bytes_max: this.bytesMax });
  };
}
