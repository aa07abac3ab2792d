/**
 * The rows that cursors of FT.AGGREGATE have yet to send, in blocks. They count as clients' memory. A cursor can do without them, so
 * they are dropped when they are idle, when memory is tight, and when any user's rights change.
 */

import type { Clock, Timer } from '../../../io/clock.ts';
import type { ClientMemory, MemoryHolder } from '../../connection/client_memory.ts';

/** Held rows take at most this share of the clients' memory. */
const SHARE = 1 / 4;
const REVIEW_MS = 250;
const BLOCK_OVERHEAD_BYTES = 400;

/** Some of the blocks of one answer, from the place on. */
export interface Piece extends BlockPlace {
  readonly blocks: readonly Uint8Array[];
  readonly idleMs: number;
  /** That of the users when the rows were read. */
  readonly revision: number;
}

export interface BlockPlace {
  /** The number of the first cursor of the answer. */
  readonly rows: number;
  readonly block: number;
}

interface Rows extends Pick<Piece, 'idleMs' | 'revision'> {
  readonly blocks: Map<number, Uint8Array>;
  usedAtMs: number;
}

export class HeldRows implements MemoryHolder {
  heldBytes = 0;
  countedBytes = 0;
  readonly #clock: Clock;
  readonly #memory: Pick<ClientMemory, 'count' | 'bytesMax' | 'isTight'>;
  readonly #users: { readonly revision: number };
  /** The least recently used comes first. */
  readonly #held = new Map<number, Rows>();
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(
    clock: Clock,
    memory: Pick<ClientMemory, 'count' | 'bytesMax' | 'isTight'>,
    users: { readonly revision: number },
  ) {
    this.#clock = clock;
    this.#memory = memory;
    this.#users = users;
  }

  get revision(): number {
    return this.#users.revision;
  }

  /** It keeps as many blocks as fit, and drops other cursors' rows for them. */
  hold({ rows, block, blocks, idleMs, revision }: Piece): void {
    if (this.#isStopped || blocks.length === 0) return;
    const held = this.#held.get(rows) ?? { blocks: new Map(), idleMs, revision, usedAtMs: 0 };
    this.#use(rows, held);
    const bytesMax = SHARE * this.#memory.bytesMax;
    for (const [at, bytes] of blocks.entries()) {
      if (held.blocks.has(block + at)) continue;
      for (const other of this.#held.keys()) {
        if (other === rows || this.heldBytes + bytes.length <= bytesMax) break;
        this.drop(other);
      }
      if (this.heldBytes + bytes.length > bytesMax) break;
      // A view would keep a whole network frame alive.
      held.blocks.set(block + at, bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes));
      this.#count(bytes.length + BLOCK_OVERHEAD_BYTES);
    }
    if (held.blocks.size === 0) this.drop(rows);
    this.#timer ??= this.#clock.after(REVIEW_MS, this.#review);
  }

  /** At most so many blocks from the place on. Null if this node lacks the first. The rows count as used. */
  piece({ rows, block }: BlockPlace, countMax: number): Piece | null {
    const held = this.#held.get(rows);
    if (held === undefined || !this.#isValid(held)) return null;
    this.#use(rows, held);
    const blocks: Uint8Array[] = [];
    for (let next = held.blocks.get(block); next !== undefined && blocks.length < countMax;) {
      blocks.push(next);
      next = held.blocks.get(block + blocks.length);
    }
    return blocks.length === 0 ? null : { rows, block, blocks, idleMs: held.idleMs, revision: held.revision };
  }

  drop(rows: number): void {
    for (const { length } of this.#held.get(rows)?.blocks.values() ?? [])
      this.#count(-length - BLOCK_OVERHEAD_BYTES);
    this.#held.delete(rows);
  }

  isIdleSince(): boolean {
    return true;
  }

  evict(): void {
    for (const rows of this.#held.keys()) this.drop(rows);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.evict();
  }

  #isValid({ revision, usedAtMs, idleMs }: Rows): boolean {
    return revision >= this.revision && this.#clock.monotonicMs() - usedAtMs <= idleMs;
  }

  #use(rows: number, held: Rows): void {
    held.usedAtMs = this.#clock.monotonicMs();
    this.#held.delete(rows);
    this.#held.set(rows, held);
  }

  #count(bytes: number): void {
    this.heldBytes += bytes;
    this.#memory.count(this);
  }

  readonly #review = (): void => {
    for (const [rows, held] of this.#held) if (this.#memory.isTight || !this.#isValid(held)) this.drop(rows);
    this.#timer = this.#held.size === 0 ? null : this.#clock.after(REVIEW_MS, this.#review);
  };
}
