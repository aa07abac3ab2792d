/**
 * Cursors for clients that keep them in a double. A SCAN goes on at a key; one of more than six bytes does not fit, so
 * the node remembers it under a number. The oldest are forgotten when there are too many. A number is of use only at the
 * node that gave it out or has learnt it from a script, and only in this life of it: they begin at a place that each life draws anew.
 * It serves only the user who got it: where a scan goes on would tell another one the key.
 */
import type { Random } from '../../io/random.ts';
import { REMEMBERED_CURSORS, SCRIPT_CURSORS } from '../../protocol/scan_commands.ts';
import type { CursorMemory } from '../../script/script_cursors.ts';

export const CURSOR_BYTES_MAX = 16 * 1024 * 1024;
const CURSORS_MAX = 10_000;
/** Of a key that is remembered, beside its bytes. */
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

  /** The number to ask with. */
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
    // The key may be a view of a whole frame.
    this.#add(cursor, new Uint8Array(key), user);
  }

  /** Null: it was forgotten, or never given out here. */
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
