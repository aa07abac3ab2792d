/**
 * Bounds the total memory of a node's client connections: incoming and executing commands, searches, transactions, and unread replies.
 *
 * From half of the budget, memory is **tight**, and connections with much input need a permit (`read_admission.ts`). From three
 * quarters it is **full**: long replies to reads are refused, and idle connections that hold much memory are closed. The reply to
 * a write cannot be refused, so above the whole budget the largest connections are closed.
 */
import type { Clock, Timer } from '../../io/clock.ts';
import type { Logger } from '../../io/logger.ts';
import type { Connection } from '../../io/network.ts';
import { isWrite } from '../../kv/operations/operation.ts';
import { answerBytes, type RequestBatch } from '../../kv/operations/request_batch.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { ALLOWANCE_BYTES, ReadAdmission, type Reader } from './read_admission.ts';
import type { WriteAdmission } from './write_admission.ts';

export interface MemoryHolder {
  readonly heldBytes: number;
  /** The value of `heldBytes` when this connection was last added to the total. */
  countedBytes: number;
  /** Whether the client has neither sent nor read anything since time `ms`, and is not waiting for the node. */
  isIdleSince(ms: number): boolean;
  /** Closes the connection at once and frees its memory. */
  evict(): void;
}

export const MEMORY_FULL =
  'overloaded: the memory for clients is used up, so long commands and answers are refused (memory-bytes)';
const NO_MEMORY = errorResult('overloaded', MEMORY_FULL);
const TIGHT_SHARE = 0.5;
const FULL_SHARE = 0.75;
const WAITING_SHARE = 0.9;
/** Below this share, a node reads the rest of a pipeline without waiting to see whether the client reads its replies. */
const SPARE_SHARE = 0.25;
const PROGRESS_MS = 2000;
const REVIEW_MS = 100;
const STALLED_MS = 10_000;
const LOG_PAUSE_MS = 60_000;

export class ClientMemory {
  /** Number of connections evicted so far. */
  evicted = 0;
  /** The process is short of memory, whatever the connections hold: see `cli/memory_guard.ts`. */
  isPressed = false;
  /** What the clients' searches hold. They wait for it by themselves: see `kv/records/read_memory.ts`. */
  queries: { readonly bytes: number } = { bytes: 0 };
  readonly readers: ReadAdmission<MemoryHolder & Reader>;
  /** The memory of all connections. It may be too high: a connection does not report that a short reply has left. */
  #bytes = 0;
  #reviewAtMs = 0;
  #logAtMs = 0;
  /** For each long pipeline, its connection's `sentBytes` when the last pause began, and the timer while it lasts. */
  readonly #pauses = new WeakMap<MemoryHolder, { readonly sentBytes: number; timer: Timer | null }>();
  readonly #writes: WriteAdmission;
  readonly #budget: { readonly clientBytesMax: number };
  readonly #holders: () => Iterable<MemoryHolder>;
  readonly #seams: { readonly clock: Clock; readonly logger: Logger };

  constructor(
    budget: { readonly clientBytesMax: number },
    holders: () => Iterable<MemoryHolder>,
    seams: { clock: Clock; logger: Logger },
    admission: { readonly writes: WriteAdmission; readonly waitMs: number },
  ) {
    this.#writes = admission.writes;
    this.readers = new ReadAdmission<MemoryHolder & Reader>(this, seams.clock, admission.waitMs);
    this.#budget = budget;
    this.#holders = holders;
    this.#seams = seams;
  }

  get bytes(): number {
    return this.#bytes + this.readers.pausedBytes + this.queries.bytes;
  }

  /** It shrinks as vector indexes grow. */
  get bytesMax(): number {
    return this.#budget.clientBytesMax;
  }

  get isBacklogged(): boolean {
    return this.#writes.isBacklogged;
  }

  get isTight(): boolean {
    return this.isPressed || this.bytes >= TIGHT_SHARE * this.bytesMax;
  }

  get allowsOneReader(): boolean {
    return this.isPressed || this.bytes >= FULL_SHARE * this.bytesMax;
  }

  /** Searches make others wait, but are no reason to refuse them. */
  get isFull(): boolean {
    return this.bytes - this.queries.bytes >= FULL_SHARE * this.bytesMax;
  }

  get hasNoRoomToWait(): boolean {
    return this.#lastingBytes >= WAITING_SHARE * this.bytesMax;
  }

  /** Commands that are executing free their memory by themselves, so they are no reason to refuse or close anybody. */
  get #lastingBytes(): number {
    return this.bytes - this.readers.executingBytes - this.queries.bytes;
  }

  recount(): number {
    for (const holder of this.#holders()) this.count(holder);
    return this.bytes;
  }

  /** Recounts one connection. This may evict any connection. */
  update(holder: MemoryHolder): void {
    this.count(holder);
    if (this.isFull) this.review();
  }

  /** Connections may read beyond their own limits. */
  get hasSpare(): boolean {
    return this.#bytes < SPARE_SHARE * this.bytesMax;
  }

  /** Call it when the connection has closed. Its pause would otherwise outlive a stop. */
  remove(holder: MemoryHolder): void {
    this.#pauses.get(holder)?.timer?.cancel();
    this.update(holder);
  }

  /**
   * For a client that goes on sending while it leaves its replies unread. It may read nothing before it has sent all, so it
   * waits only as long as it is seen to read. Otherwise it is closed once memory is full.
   * @param askAgain Called when a pause is over.
   */
  limitPipeline(
    holder: MemoryHolder,
    client: { readonly id: number; readonly connection: Connection },
    askAgain: () => void,
  ): 'read' | 'pause' {
    this.count(holder);
    if (this.hasSpare) return 'read';
    const [last, { sentBytes = 0 }] = [this.#pauses.get(holder), client.connection];
    if (last !== undefined && last.timer !== null) return 'pause';
    if (last?.sentBytes !== sentBytes) {
      const timer = this.#seams.clock.after(PROGRESS_MS, () => {
        this.#pauses.set(holder, { sentBytes, timer: null });
        askAgain();
      });
      this.#pauses.set(holder, { sentBytes, timer });
      return 'pause';
    }
    if (this.isFull) this.recount();
    if (!this.isFull) return 'read';
    this.#seams.logger.log('warn', 'pipeline-too-long', {
      client: client.id,
      remote: client.connection.remote,
      bytes: holder.countedBytes,
      why: 'the client sends commands without reading their replies, and the memory for clients is used up (memory-bytes)',
    });
    this.#evict(holder);
    return 'read';
  }

  /** While memory is full, replaces long results of reads by an error. A read changes nothing, so refusing it late is safe. */
  refuseLongReads(
    batch: RequestBatch,
    results: readonly Result[],
    connection: Connection,
  ): readonly Result[] {
    if (!this.isFull) return results;
    let room = ALLOWANCE_BYTES - connection.bufferedBytes;
    return results.map((result, at) => {
      const bytes = answerBytes(result);
      if (!isWrite(batch[at]) && bytes > Math.max(room, MEMORY_FULL.length)) return NO_MEMORY;
      room -= bytes;
      return result;
    });
  }

  /** Recounts one connection, and evicts none. */
  count(holder: MemoryHolder): void {
    const { heldBytes } = holder;
    this.#bytes += heldBytes - holder.countedBytes;
    holder.countedBytes = heldBytes;
  }

  review(): void {
    const { clock, logger } = this.#seams;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#reviewAtMs && this.#lastingBytes <= this.bytesMax) return;
    this.#reviewAtMs = nowMs + REVIEW_MS;
    const bytes = this.recount();
    if (this.isFull && nowMs >= this.#logAtMs) {
      this.#logAtMs = nowMs + LOG_PAUSE_MS;
      logger.log('warn', 'client-memory-full', { bytes, bytes_max: this.bytesMax, evicted: this.evicted });
    }
    const isOver = this.#lastingBytes > this.bytesMax;
    const candidates = [...this.#holders()].filter(
      (holder) => isOver || (holder.countedBytes > ALLOWANCE_BYTES && holder.isIdleSince(nowMs - STALLED_MS)),
    );
    for (const holder of candidates.sort((a, b) => b.countedBytes - a.countedBytes)) {
      if (this.#lastingBytes < FULL_SHARE * this.bytesMax) return;
      this.#evict(holder);
    }
  }

  #evict(holder: MemoryHolder): void {
    holder.evict();
    this.evicted++;
    this.count(holder);
  }
}
