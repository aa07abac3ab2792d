/** Tracks the total size of a leader's uncommitted proposals. */
import { assert } from '../base/assert.ts';
import type { Index } from '../log/entry.ts';

export class Uncommitted {
  /** Payload bytes of all entries after `#committed`. */
  bytes = 0;
  #committed: Index;
  /** Payload sizes in log order. The first `#dropped` of them are already committed. */
  #sizes: number[] = [];
  #dropped = 0;

  /** @param last The last index before this leader's election. Entries up to it are not counted. */
  constructor(last: Index) {
    this.#committed = last;
  }

  add(index: Index, bytes: number): void {
    const next = this.#committed + this.#sizes.length - this.#dropped + 1;
    assert(index === next, 'proposals are counted in order', { index, next });
    this.#sizes.push(bytes);
    this.bytes += bytes;
  }

  onCommit(index: Index): void {
    for (; this.#committed < index; this.#committed++) this.bytes -= this.#sizes[this.#dropped++];
    if (this.#dropped * 2 <= this.#sizes.length) return;
    this.#sizes = this.#sizes.slice(this.#dropped);
    this.#dropped = 0;
  }
}
