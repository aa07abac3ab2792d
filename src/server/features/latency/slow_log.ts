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

interface Entry {
  readonly withKey: Plain;
  readonly withoutKey: Plain;
}

export class SlowLog {
  slowMs: number;
  entriesMax: number;
  /** Oldest first. */
  #entries: Entry[] = [];
  /** Number of entries added since the node started. */
  count = 0;
  readonly #clock: Clock;

  constructor(clock: Clock, { slowMs, entriesMax }: SlowLogLimits) {
    this.#clock = clock;
    this.slowMs = slowMs;
    this.entriesMax = entriesMax;
  }

  /** Newest first. */
  get entries(): Entry[] {
    return this.#entries.toReversed().slice(0, this.entriesMax);
  }

  isSlow(ms: number): boolean {
    return ms >= this.slowMs && this.slowMs >= 0;
  }

  add(
    client: { readonly connection: Connection; readonly name: string },
    { name, request, commands, ms, spansShards }: SlowBatch,
  ): void {
    const key =
      request !== null && 'key' in request
        ? request.key
        : request !== null && 'keys' in request && request.keys[0];
    const notes = [
      ...(spansShards ? ['(across shards)'] : []),
      ...(commands > 1 ? [`... (${commands - 1} more in the pipeline)`] : []),
    ];
    const head = [this.count++, Math.floor(this.#clock.wallMs() / 1000), Math.round(1000 * ms)];
    const rowWith = (keys: Plain[]): Plain => [
      ...head,
      [...name.toUpperCase().split('|'), ...keys, ...notes],
      client.connection.remote,
      client.name,
    ];
    this.#entries.push({
      withKey: rowWith(key ? [key.slice(0, KEY_BYTES_MAX)] : []),
      withoutKey: rowWith([]),
    });
    while (this.#entries.length > this.entriesMax) this.#entries.shift();
  }

  reset(): void {
    this.#entries = [];
  }
}
