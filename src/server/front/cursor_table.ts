/**
 * Short SCAN cursors, for clients that store a cursor in a double. A scan resumes at a key, and a key of more than six bytes
 * does not fit, so the node stores the key under a number. The oldest entries are evicted first.
 *
 * A cursor is valid only on the node that issued it or learnt it from a script, and only until a restart: numbers start at a
 * random value. Only its own user may use it, since it would reveal the key to others.
 */
import type { Random } from '../../io/random.ts';
import { REMEMBERED_CURSORS, SCRIPT_CURSORS } from '../../protocol/scan_cursor.ts';
import type { CursorMemory } from '../../script/script_cursors.ts';

export const CURSOR_BYTES_MAX = 16 * 1024 * 1024;
const CURSORS_MAX = 10_000;
/** Memory of an entry, not counting its key. */
const OVERHEAD_BYTES = 100;

export class CursorTable implements CursorMemory {
  readonly #random: Random;
  /** Oldest first. */
  readonly #keys = new Map<bigint, { readonly key: Uint8Array; readonly user: string }>();
  #bytes = 0;
  #next: bigint | null = null;
  #nextForScript: bigint | null = null;

  constructor(random: Random) {
    this.#random = random;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return this.#keys.size === 0;
  }

  /** Returns the new cursor. */
  remember(key: Uint8Array, user: string): bigint {
    this.#next ??= REMEMBERED_CURSORS + BigInt(this.#random.below(2 ** 30)) * 2n ** 21n;
    this.#add(this.#next, key, user);
    return this.#next++;
  }

  rememberForScript(key: Uint8Array, user: string): bigint {
    this.#nextForScript ??= SCRIPT_CURSORS + BigInt(this.#random.below(2 ** 30)) * 2n ** 14n;
    this.#add(this.#nextForScript, key, user);
    return this.#nextForScript++;
  }

  learn(cursor: bigint, key: Uint8Array, user: string): void {
    // Copy the key, since it may be a view that would keep a whole network frame alive.
    this.#add(cursor, new Uint8Array(key), user);
  }

  /** Returns null if the cursor was evicted, is unknown here, or belongs to another user. */
  find(cursor: bigint, user: string): Uint8Array | null {
    const found = this.#keys.get(cursor);
    return found?.user === user ? found.key : null;
  }

  #add(cursor: bigint, key: Uint8Array, user: string): void {
    this.#forget(cursor);
    this.#keys.set(cursor, { key, user });
    this.#bytes += key.length + OVERHEAD_BYTES;
    for (const oldest of this.#keys.keys()) {
      if (this.#bytes <= CURSOR_BYTES_MAX && this.#keys.size <= CURSORS_MAX) break;
      this.#forget(oldest);
    }
  }

  #forget(cursor: bigint): void {
    const found = this.#keys.get(cursor);
    if (found === undefined) return;
    this.#keys.delete(cursor);
    this.#bytes -= found.key.length + OVERHEAD_BYTES;
  }
}
