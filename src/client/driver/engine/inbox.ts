/** The items that a stream has received, and the readers that wait for them. At most one of the two queues is not empty. */
import type { Outcome } from '../../../base/errors.ts';
import { Queue } from '../../../base/queue.ts';

/** Gets the next item, or null at the end. */
export type Reader<Item> = (outcome: Outcome<Item | null>) => void;

/** What scans and feeds have in common. */
export interface Stream<Item> {
  /** The reader is called at once if an item is there. Readers are served in order. */
  next(reader: Reader<Item>): void;
  /** Drops the unread items. Waiting and later readers get the error, or else the end. */
  close(error?: Error): void;
}

interface Slot<Item> {
  readonly item: Item;
  /** Set on the last item of a response. */
  readonly onConsumed: (() => void) | null;
}

const END = { ok: true, value: null } as const;

export class Inbox<Item> {
  readonly #slots = new Queue<Slot<Item>>();
  readonly #readers = new Queue<Reader<Item>>();
  /** What follows the last item; null while more may arrive. */
  #ending: Outcome<null> | null = null;

  get first(): Item | null {
    return this.#slots.first?.item ?? null;
  }

  get hasReaders(): boolean {
    return this.#readers.size > 0;
  }

  /** Adds the items of one response. `onConsumed` is called when the last of them is read. */
  push(items: readonly Item[], onConsumed: () => void): void {
    if (items.length === 0) onConsumed();
    for (const [at, item] of items.entries()) {
      this.#slots.push({ item, onConsumed: at === items.length - 1 ? onConsumed : null });
    }
    this.#serve();
  }

  next(reader: Reader<Item>): void {
    this.#readers.push(reader);
    this.#serve();
  }

  /** No more items will arrive. Readers get those that have, and then the error or the end. */
  end(error?: Error): void {
    this.#ending ??= error === undefined ? END : { ok: false, error };
    this.#serve();
  }

  close(error?: Error): void {
    this.#slots.clear();
    this.end(error);
  }

  #serve(): void {
    for (let reader = this.#readers.first; reader !== null; reader = this.#readers.first) {
      const slot = this.#slots.shift();
      const outcome = slot === null ? this.#ending : ({ ok: true, value: slot.item } as const);
      if (outcome === null) return;
      this.#readers.shift();
      slot?.onConsumed?.();
      reader(outcome);
    }
  }
}
