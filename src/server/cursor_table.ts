/**
 * Cursors for clients that keep them in a double. A SCAN goes on at a key; one of more than six bytes does not fit, so
 * the node remembers it under a number. The oldest are forgotten when there are too many. A number is of use only at the
 * node that gave it out, and only in this life of it: they begin at a place that each life draws anew.
 * It serves only the user who got it: where a scan goes on would tell another one the key.
 */
import type { Random } from '../io/random.ts';
import { REMEMBERED_CURSORS } from '../protocol/scan_commands.ts';

export const CURSOR_BYTES_MAX = 16 * 1024 * 1024;
const CURSORS_MAX = 10_000;
/** Of a key that is remembered, beside its bytes. */
const OVERHEAD_BYTES = 100;

export class CursorTable {
  readonly #random: Random;
  /** Oldest first. */
  readonly #keys = new Map<bigint, { readonly key: Uint8Array; readonly user: string }>();
  #bytes = 0;
  #next: bigint | null = null;

  constructor(random: Random) {
    this.#random = random;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** The number to ask with. */
  remember(key: Uint8Array, user: string): bigint {
    this.#next ??= REMEMBERED_CURSORS + BigInt(this.#random.below(2 ** 30)) * 2n ** 21n;
    const cursor = this.#next++;
    this.#keys.set(cursor, { key, user });
    this.#bytes += key.length + OVERHEAD_BYTES;
    for (const [oldest, forgotten] of this.#keys) {
      if (this.#bytes <= CURSOR_BYTES_MAX && this.#keys.size <= CURSORS_MAX) break;
      this.#keys.delete(oldest);
      this.#bytes -= forgotten.key.length + OVERHEAD_BYTES;
    }
    return cursor;
  }

  /** Null: it was forgotten, or never given out here. */
  find(cursor: bigint, user: string): Uint8Array | null {
    const found = this.#keys.get(cursor);
    return found?.user === user ? found.key : null;
  }
}
