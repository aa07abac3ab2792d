/**
 * An in-memory log for the core trial. Appends become durable in batches. A crash restores the last durable contents,
 * including a suffix whose replacement was not yet durable.
 */
import { assert } from '../../../../src/base/assert.ts';
import { type LogDamage, NO_DAMAGE } from '../../../../src/log/damage.ts';
import type { Entry, Index, Term } from '../../../../src/log/entry.ts';
import type { RaftLog } from '../../../../src/raft/raft_log.ts';

interface Content {
  /** The index and term of the entry before the first. */
  readonly base: { readonly index: Index; readonly term: Term };
  /** Only the first `count` entries belong to this version of the log. Later versions share the array. */
  readonly entries: Entry[];
  readonly count: number;
}

export class CoreLog implements RaftLog {
  #live: Content = { base: { index: 0, term: 0 }, entries: [], count: 0 };
  #durable: Content = this.#live;
  durableIndex: Index = 0;
  readonly damage: LogDamage = NO_DAMAGE;

  get firstIndex(): Index {
    return this.#live.base.index + 1;
  }

  get lastIndex(): Index {
    return this.#live.base.index + this.#live.count;
  }

  get lastTerm(): Term {
    return this.termAt(this.lastIndex);
  }

  /** True if some entries are not durable yet. */
  get isDirty(): boolean {
    return this.#live !== this.#durable;
  }

  termAt(index: Index): Term {
    const { base } = this.#live;
    return index === base.index ? base.term : this.entry(index).term;
  }

  entry(index: Index): Entry {
    const { base, entries, count } = this.#live;
    const at = index - base.index - 1;
    if (!(at >= 0 && at < count)) {
      assert(false, 'the log holds what it is asked for', { index, base: base.index });
    }
    return entries[at];
  }

  entries(from: Index, toExclusive: Index, maxBytes: number): Entry[] {
    const found: Entry[] = [];
    let bytes = 0;
    for (let index = from; index < toExclusive; index++) {
      const entry = this.entry(index);
      bytes += entry.payload.length;
      if (found.length > 0 && bytes > maxBytes) break;
      found.push(entry);
    }
    return found;
  }

  append(entry: Entry): void {
    const { base, entries, count } = this.#live;
    const at = entry.index - base.index - 1;
    if (!(at >= 0 && at <= count)) assert(false, 'the log has no gaps', { index: entry.index });
    // Copy the array only when replacing a suffix, so that a plain append stays cheap.
    const shared = at === entries.length ? entries : entries.slice(0, at);
    shared.push(entry);
    this.#live = { base, entries: shared, count: at + 1 };
    this.durableIndex = Math.min(this.durableIndex, entry.index - 1);
  }

  /** Takes effect durably at once, because the snapshot's file is already durable. */
  reset(index: Index, term: Term): void {
    this.#live = { base: { index, term }, entries: [], count: 0 };
    this.#durable = this.#live;
    this.durableIndex = index;
  }

  /** Drops the durable entries up to `index`. */
  compact(index: Index): void {
    const end = Math.min(index, this.durableIndex);
    if (end < this.firstIndex) return;
    const base = { index: end, term: this.termAt(end) };
    this.#durable = shortened(this.#durable, base);
    this.#live = shortened(this.#live, base);
  }

  /** Starts a write, and returns the contents that it will make durable. */
  begin(): Content {
    return this.#live;
  }

  end(batch: Content): void {
    // Ignore a batch that a snapshot has replaced in the meantime.
    if (batch.base.index + batch.count < this.#live.base.index) return;
    this.#durable = shortened(batch, this.#live.base);
    const { entries, count } = this.#durable;
    const { entries: live, base } = this.#live;
    const end = Math.min(count, this.#live.count);
    // Entries that were already durable need no comparison.
    let same = entries === live ? end : Math.max(0, this.durableIndex - base.index);
    while (same < end && entries[same] === live[same]) same++;
    this.durableIndex = Math.max(this.durableIndex, base.index + same);
    if (same === this.#live.count && count === this.#live.count) this.#live = this.#durable;
  }

  crash(): void {
    this.#live = this.#durable;
    this.durableIndex = this.lastIndex;
  }
}

function shortened(content: Content, base: Content['base']): Content {
  const { base: before, entries, count } = content;
  const left = entries.slice(Math.max(0, base.index - before.index), count);
  return { base, entries: left, count: left.length };
}
