/**
 * Maps the hash of a key to a node of a memtable, so that most lookups need no search of the index. Keys with the same slot
 * displace each other, and the caller compares the node's key. Every write of a key sets its slot, so a node found here is
 * its key's newest version.
 */

/** Memtable bytes per slot. That is 2.5 slots for a record of 160 bytes. */
const BYTES_PER_SLOT = 64;
const SLOTS_MAX = 2 ** 22;

export class NodeCache {
  readonly #nodes: Int32Array;

  constructor(capacityBytes: number) {
    let slots = 1;
    while (slots * BYTES_PER_SLOT < capacityBytes && slots < SLOTS_MAX) slots *= 2;
    this.#nodes = new Int32Array(slots);
  }

  set(hash: number, node: number): void {
    this.#nodes[hash & (this.#nodes.length - 1)] = node;
  }

  /** Returns 0 if the slot is empty. */
  get(hash: number): number {
    return this.#nodes[hash & (this.#nodes.length - 1)];
  }

  clear(): void {
    this.#nodes.fill(0);
  }
}
