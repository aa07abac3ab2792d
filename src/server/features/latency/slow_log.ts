/**
 * The latest slow batches of one node, in the form of Redis' SLOWLOG. An entry names the first command of the batch and its key.
 * Values and passwords are never kept.
 */

import type { Clock } from '../../../io/clock.ts';
import type { Connection } from '../../../io/network.ts';
import type { Plain } from '../../../protocol/reply.ts';
import type { SlowLogLimits } from '../../options/node_options.ts';
import type { AnsweredBatch } from '../feature.ts';

const KEY_BYTES_MAX = 128;

interface SlowBatch extends AnsweredBatch {
  /** It has a script that ran across shards. */
  readonly spansShards: boolean;
}

export class SlowLog {
  slowMs: number;
  entriesMax: number;
  /** Oldest first. */
  #entries: Plain[] = [];
  /** Number of entries added since the node started. */
  count = 0;
  readonly #clock: Clock;

  constructor(clock: Clock, { slowMs, entriesMax }: SlowLogLimits) {
    this.#clock = clock;
    this.slowMs = slowMs;
    this.entriesMax = entriesMax;
  }

  /** Newest first. */
  get entries(): Plain[] {
    return this.#entries.toReversed().slice(0, this.entriesMax);
  }

  isSlow(ms: number): boolean {
    return ms >= this.slowMs && this.slowMs >= 0;
  }

  add(
    client: { readonly connection: Connection; readonly name: string },
    { name, request, commands, ms, spansShards }: SlowBatch,
  ): void {
    const words: Plain[] = name.toUpperCase().split('|');
    const key =
      request !== null && 'key' in request
        ? request.key
        : request !== null && 'keys' in request && request.keys[0];
    if (key) words.push(key.slice(0, KEY_BYTES_MAX));
    if (spansShards) words.push('(across shards)');
    if (commands > 1) words.push(`... (${commands - 1} more in the pipeline)`);
    const seconds = Math.floor(this.#clock.wallMs() / 1000);
    this.#entries.push([
      this.count++,
      seconds,
      Math.round(1000 * ms),
      words,
      client.connection.remote,
      client.name,
    ]);
    while (this.#entries.length > this.entriesMax) this.#entries.shift();
  }

  reset(): void {
    this.#entries = [];
  }
}
