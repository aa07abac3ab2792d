/**
 * Caches checked copies of the blocks that point reads have used, within a byte budget. It helps on disks that cannot map
 * files, where every block access would be a read. Eviction uses the clock algorithm (Corbató, 1968).
 *
 * Blocks never change, so entries never go stale. Blocks of deleted tables age out.
 */
import { assert } from '../base/assert.ts';

/** Exceeds the block count of any table, so table and block number combine into one key. */
const BLOCKS_MAX = 2 ** 24;

interface Slot {
  readonly key: number;
  readonly bytes: Uint8Array;
  wasUsed: boolean;
}

export class BlockCache {
  readonly #budgetBytes: number;
  readonly #slots: Slot[] = [];
  readonly #byKey = new Map<number, Slot>();
  #hand = 0;
  #bytes = 0;
  hits = 0;
  misses = 0;

  /** @param budgetBytes Must be positive. Larger blocks are not cached. */
  constructor(budgetBytes: number) {
    assert(budgetBytes > 0, 'the cache budget is positive', { budgetBytes });
    this.#budgetBytes = budgetBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get(table: number, block: number): Uint8Array | null {
    const slot = this.#byKey.get(keyOf(table, block));
    if (slot === undefined) {
      this.misses++;
      return null;
    }
    this.hits++;
    slot.wasUsed = true;
    return slot.bytes;
  }

  /** Caches `bytes`, which must not change afterwards. The block must not be cached yet. */
  add(table: number, block: number, bytes: Uint8Array): void {
    if (bytes.length > this.#budgetBytes) return;
    while (this.#bytes + bytes.length > this.#budgetBytes) this.#evict();
    const slot = { key: keyOf(table, block), bytes, wasUsed: false };
    assert(!this.#byKey.has(slot.key), 'a block is cached only once', { table, block });
    this.#byKey.set(slot.key, slot);
    // Insert just before the clock hand, so that the new block is visited last.
    const slots = this.#slots;
    const at = Math.min(this.#hand, slots.length);
    slots.push(slots[at] ?? slot);
    slots[at] = slot;
    this.#hand = at + 1;
    this.#bytes += bytes.length;
  }

  #evict(): void {
    const slots = this.#slots;
    for (;;) {
      if (this.#hand >= slots.length) this.#hand = 0;
      const slot = slots[this.#hand];
      if (!slot.wasUsed) break;
      slot.wasUsed = false;
      this.#hand++;
    }
    const [dropped] = slots.splice(this.#hand, 1, slots[slots.length - 1]);
    slots.pop();
    this.#byKey.delete(dropped.key);
    this.#bytes -= dropped.bytes.length;
  }
}

function keyOf(table: number, block: number): number {
  return table * BLOCKS_MAX + block;
}
