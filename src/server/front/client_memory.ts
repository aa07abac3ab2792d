/**
 * Bounds what all connections of a node hold together: commands that are arriving or under way, transactions, unread answers.
 *
 * From three quarters of the budget on it is full: long commands and long answers to reads are refused, short ones go on, and
 * connections that have sat on their memory are closed. The answer to a write cannot be refused, so past the whole budget the
 * connections that hold most are closed.
 */
import type { Clock } from '../../io/clock.ts';
import type { Logger } from '../../io/logger.ts';
import type { Connection } from '../../io/network.ts';
import { isWrite } from '../../kv/request.ts';
import { errorResult, type Result } from '../../kv/result.ts';
import { answerBytes, type Run } from '../../kv/run.ts';

export interface Holder {
  /** Its memory now. */
  readonly heldBytes: number;
  /** Its memory at the last count. */
  countedBytes: number;
  /** It has neither sent nor taken anything since then, and does not wait for the node. */
  isIdleSince(ms: number): boolean;
  /** Closes it at once; it holds nothing then. */
  evict(): void;
}

/** A connection may use so much while the budget is full. */
export const ALLOWANCE_BYTES = 16 * 1024;
export const MEMORY_FULL =
  'overloaded: the memory for clients is used up, so long commands and answers are refused (memory-bytes)';
const NO_MEMORY = errorResult('overloaded', MEMORY_FULL);
const FULL_SHARE = 0.75;
const REVIEW_MS = 100;
const STALLED_MS = 10_000;
const LOG_PAUSE_MS = 60_000;

export class ClientMemory {
  readonly bytesMax: number;
  /** Connections closed since the start. */
  evicted = 0;
  /** May be too high: a connection does not tell when a short answer has left. */
  #bytes = 0;
  #reviewAtMs = 0;
  #logAtMs = 0;
  readonly #holders: () => Iterable<Holder>;
  readonly #seams: { readonly clock: Clock; readonly logger: Logger };

  constructor(bytesMax: number, holders: () => Iterable<Holder>, seams: { clock: Clock; logger: Logger }) {
    this.bytesMax = bytesMax;
    this.#holders = holders;
    this.#seams = seams;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isFull(): boolean {
    return this.#bytes >= FULL_SHARE * this.bytesMax;
  }

  /** Asks every connection. */
  recount(): number {
    for (const holder of this.#holders()) this.#count(holder);
    return this.#bytes;
  }

  /** Counts a connection again. This may evict any connection. */
  update(holder: Holder): void {
    this.#count(holder);
    if (this.isFull) this.#review();
  }

  /** While memory is full, replaces long results of reads by an error. A read changes nothing, so refusing it late is safe. */
  refuseLongReads(run: Run, results: readonly Result[], connection: Connection): readonly Result[] {
    if (!this.isFull) return results;
    let room = ALLOWANCE_BYTES - connection.bufferedBytes;
    return results.map((result, at) => {
      const bytes = answerBytes(result);
      if (!isWrite(run[at]) && bytes > Math.max(room, MEMORY_FULL.length)) return NO_MEMORY;
      room -= bytes;
      return result;
    });
  }

  #count(holder: Holder): void {
    const { heldBytes } = holder;
    this.#bytes += heldBytes - holder.countedBytes;
    holder.countedBytes = heldBytes;
  }

  #review(): void {
    const { clock, logger } = this.#seams;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#reviewAtMs && this.#bytes <= this.bytesMax) return;
    this.#reviewAtMs = nowMs + REVIEW_MS;
    const bytes = this.recount();
    if (this.isFull && nowMs >= this.#logAtMs) {
      this.#logAtMs = nowMs + LOG_PAUSE_MS;
      logger.log('warn', 'client-memory-full', { bytes, bytes_max: this.bytesMax, evicted: this.evicted });
    }
    const candidates = [...this.#holders()].filter(
      (holder) =>
        bytes > this.bytesMax ||
        (holder.countedBytes > ALLOWANCE_BYTES && holder.isIdleSince(nowMs - STALLED_MS)),
    );
    for (const holder of candidates.sort((a, b) => b.countedBytes - a.countedBytes)) {
      if (!this.isFull) return;
      holder.evict();
      this.evicted++;
      this.#count(holder);
    }
  }
}
