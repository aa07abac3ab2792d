/**
 * Short SCAN cursors, for clients that store a cursor in a double. A scan resumes at a key, and a key of more than six bytes
 * does not fit, so the node stores the key under a number. Numbers start at a random value, so that nodes do not share any.
 * `cursor_exchange.ts` brings each cursor to the other nodes.
 *
 * A cursor that was used is needed only for a retry, so such cursors are evicted first: a fast scan does not evict the cursor
 * of a slow one. Only its own user may use a cursor, since it would reveal the key to others.
 */

import type { Random } from '../../../io/random.ts';
import {
  type FurtherRows,
  type OpenCursor,
  REMEMBERED_CURSORS,
  SCRIPT_CURSORS,
} from '../../../protocol/scan_cursor.ts';
import type { CursorMemory } from '../../../script/script_cursors.ts';
import { CURSOR_BYTES_MAX } from '../../options/memory_plan.ts';
import type { BlockPlace, HeldRows } from './held_rows.ts';

export const CURSORS_MAX = 10_000;
/** Used cursors keep a place for every this many unused ones, so that abandoned scans leave room for retries. */
const UNUSED_PER_USED = 4;
/** Memory of an entry, not counting its key. */
const OVERHEAD_BYTES = 100;
const DELETED_MAX = 1000;
const START = new Uint8Array(0);

/** The `share` of a scan of all slots. */
export const ALL_SLOTS = 0;

export interface Cursor {
  readonly number: bigint;
  readonly key: Uint8Array;
  readonly user: string;
  /** Names the slots that the scan covers: see `master_share.ts`. */
  readonly share: number;
  /** Where its next rows are, if a node holds them. */
  readonly held?: BlockPlace | undefined;
}

export class CursorTable implements CursorMemory {
  /** These report what this node's clients and scripts do, not what it learns. */
  onIssued: (cursor: Cursor) => void = () => {};
  onUsed: (number: bigint) => void = () => {};
  onHeld: (place: BlockPlace) => void = () => {};
  /** Either number is 0 if only the other thing is gone. */
  onGone: (rows: number, cursor: bigint) => void = () => {};
  readonly #random: Random;
  readonly #rows: HeldRows | null;
  /** Both oldest first. */
  readonly #unused = new Map<bigint, Cursor>();
  readonly #used = new Map<bigint, Cursor>();
  /** The latest that were deleted, oldest first. The news of a cursor may arrive after its deletion. */
  readonly #deleted = new Set<bigint>();
  #bytes = 0;
  #next: bigint | null = null;
  #nextForScript: bigint | null = null;

  constructor(random: Random, rows: HeldRows | null = null) {
    this.#rows = rows;
    this.#random = random;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#bytes === 0;
  }

  /** Oldest first. */
  get unused(): Cursor[] {
    return [...this.#unused.values()];
  }

  /** Returns the new cursor. */
  remember(key: Uint8Array, user: string, share = ALL_SLOTS): bigint {
    return this.#issue({ number: this.#nextNumber(), key, user, share });
  }

  /** Like `remember`, and holds the rows for the new cursor. */
  rememberWithRows(key: Uint8Array, user: string, further: FurtherRows): bigint {
    const number = this.#nextNumber();
    const held = further.blocks.length === 0 ? undefined : { rows: Number(number), block: 0 };
    if (held !== undefined) {
      this.#rows?.hold({ ...held, ...further, revision: this.#rows.revision });
      this.onHeld(held);
    }
    return this.#issue({ number, key, user, share: ALL_SLOTS, held });
  }

  /** Like `find`, with the cursor's held rows. */
  open(number: bigint, user: string): OpenCursor | null {
    const bytes = this.find(number, user);
    if (bytes === null) return null;
    const held = this.get(number)?.held;
    const placeAt = (ahead: number): BlockPlace | undefined => held && { ...held, block: held.block + ahead };
    const drop = (cursor: bigint): void => {
      this.#rows?.drop(held?.rows ?? 0);
      this.forget(cursor);
      this.onGone(held?.rows ?? 0, cursor);
    };
    return {
      bytes,
      block: (ahead) => held && this.#rows?.piece({ ...held, block: held.block + ahead }, 1)?.blocks[0],
      next: (key, ahead) =>
        this.#issue({ number: this.#nextNumber(), key, user, share: ALL_SLOTS, held: placeAt(ahead) }),
      dropRows: () => drop(0n),
      delete: () => drop(number),
    };
  }

  /** The block that the cursor needs next, if this node lacks it. */
  lackedBlockOf(number: bigint): BlockPlace | null {
    const held = this.get(number)?.held;
    return held !== undefined && this.#rows?.piece(held, 1) === null ? held : null;
  }

  forget(number: bigint): void {
    const found = this.get(number);
    if (found !== undefined) this.#bytes -= bytesOfCursor(found);
    this.#unused.delete(number);
    this.#used.delete(number);
    this.#deleted.add(number);
    const [oldest] = this.#deleted;
    if (this.#deleted.size > DELETED_MAX) this.#deleted.delete(oldest);
  }

  rememberForScript(key: Uint8Array, user: string): bigint {
    this.#nextForScript ??= SCRIPT_CURSORS + BigInt(this.#random.below(2 ** 30)) * 2n ** 14n;
    return this.#issue({ number: this.#nextForScript++, key, user, share: ALL_SLOTS });
  }

  learn(number: bigint, key: Uint8Array, user: string, share = ALL_SLOTS, held?: BlockPlace): void {
    // The rows are not idle while a client reads them at another node.
    if (held !== undefined) this.#rows?.piece(held, 0);
    if (this.get(number) !== undefined || this.#deleted.has(number)) return;
    this.#add({ number, key, user, share, held });
  }

  get(number: bigint): Cursor | undefined {
    return this.#unused.get(number) ?? this.#used.get(number);
  }

  /**
   * Returns the key at which a scan of all slots continues. Null if the cursor was evicted, is unknown here, or belongs to
   * another user. A cursor of fewer slots has passed keys of the others, so that scan begins again.
   */
  find(number: bigint, user: string): Uint8Array | null {
    const found = this.get(number);
    if (found?.user !== user) return null;
    if (this.markUsed(number)) this.onUsed(number);
    return found.share === ALL_SLOTS ? found.key : START;
  }

  isUnused(number: bigint): boolean {
    return this.#unused.has(number);
  }

  /** Returns whether the cursor was known and unused. */
  markUsed(number: bigint): boolean {
    const found = this.#unused.get(number);
    if (found !== undefined) this.#used.set(number, found);
    return this.#unused.delete(number);
  }

  #nextNumber(): bigint {
    this.#next ??= REMEMBERED_CURSORS + BigInt(this.#random.below(2 ** 30)) * 2n ** 21n;
    return this.#next++;
  }

  #issue(cursor: Cursor): bigint {
    this.#add(cursor);
    this.onIssued(cursor);
    return cursor.number;
  }

  #add(cursor: Cursor): void {
    const [unused, used] = [this.#unused, this.#used];
    // The key may be a view that would keep a whole slab or network frame alive.
    unused.set(cursor.number, { ...cursor, key: new Uint8Array(cursor.key) });
    this.#bytes += bytesOfCursor(cursor);
    while (this.#bytes > CURSOR_BYTES_MAX || unused.size + used.size > CURSORS_MAX) {
      const cursors = used.size * UNUSED_PER_USED >= unused.size ? used : unused;
      const [oldest] = cursors.values();
      cursors.delete(oldest.number);
      this.#bytes -= bytesOfCursor(oldest);
    }
  }
}

export function bytesOfCursor({ key }: Cursor): number {
  return key.length + OVERHEAD_BYTES;
}
