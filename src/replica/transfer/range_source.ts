/**
 * Serves this replica's state, or a key range of it, to a peer that lags, rebuilds or repairs a table. The data comes from a
 * store snapshot taken at the first request. It includes the memtables, so a peer can demand a minimum index.
 *
 * One snapshot is held per peer, until the peer has been idle for a while. Each request names the last key received, so
 * requests can safely be repeated.
 */
import { CorruptionError } from '../../base/errors.ts';
import { rarely } from '../../base/rare.ts';
import { equalBytes } from '../../codec/bytes.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import type { Index, Term } from '../../log/entry.ts';
import { LiveRecords } from '../../lsm/live_records.ts';
import type { ReadSnapshot, Store } from '../../lsm/store.ts';
import type { StoreIterator } from '../../lsm/store_iterator.ts';
import type { NodeId } from '../../raft/message.ts';
import { packRecords, type RangeChunk, type RangeFetch } from './codec.ts';

export interface RangeSourceOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly termAt: (index: Index) => Term;
  /** Whether this replica's state may be served. */
  readonly isSound: () => boolean;
  /** False for a node that has left the group. It hears no answer, so it would have a snapshot held for it for ever. */
  readonly isPeer: (node: NodeId) => boolean;
  readonly chunkBytes: number;
  /** A peer's snapshot is released after this long without a request. */
  readonly idleMs: number;
}

interface HeldSnapshot {
  readonly request: number;
  /** The peer fetches all keys. */
  readonly isWhole: boolean;
  readonly snapshot: ReadSnapshot;
  readonly term: Term;
  askedAtMs: number;
}

const NOTHING = new Uint8Array(0);

export class RangeSource {
  readonly #options: RangeSourceOptions;
  readonly #held = new Map<NodeId, HeldSnapshot>();
  #timer: Timer | null = null;

  constructor(options: RangeSourceOptions) {
    this.#options = options;
  }

  /** Peers that fetch a whole state need the entries after this index. Null if there is no such peer. */
  get heldIndex(): Index | null {
    let index: Index | null = null;
    for (const { isWhole, snapshot } of this.#held.values()) {
      if (isWhole) index = Math.min(index ?? snapshot.sequence, snapshot.sequence);
    }
    return index;
  }

  /** @throws DiskError when tables can't be read. */
  answer(from: NodeId, fetch: RangeFetch): RangeChunk {
    const { store, clock, chunkBytes, isSound, isPeer } = this.#options;
    const { request, low, end, number, after } = fetch;
    if (!isSound() || !isPeer(from)) return refusal(request);
    if (number === 0) this.#hold(from, fetch);
    const held = this.#held.get(from);
    if (held === undefined || held.request !== request) return refusal(request);
    held.askedAtMs = clock.monotonicMs();
    const { snapshot, term } = held;
    let iterator: StoreIterator | null = null;
    try {
      // Throws at once if a table in the range is quarantined.
      iterator = snapshot.iterator({ gte: low, ...(end !== null && { lt: end }), verify: true });
      const records = new LiveRecords(iterator);
      records.seek(number === 0 ? low : after);
      if (number > 0 && records.isValid && equalBytes(records.key, after)) records.next();
      const packed = packRecords(records, chunkBytes);
      const isLast = !records.isValid;
      return {
        type: 'range-chunk',
        request,
        index: snapshot.sequence,
        term,
        number,
        records: packed,
        isLast,
      };
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      // This has no effect if the table has been compacted away meanwhile.
      store.noteDamage(error);
      rarely('a replica that is asked for a range is damaged there as well');
      return refusal(request);
    } finally {
      iterator?.close();
    }
  }

  /** Releases all snapshots. Peers must restart their fetches. */
  release(): void {
    for (const { snapshot } of this.#held.values()) snapshot.release();
    this.#held.clear();
  }

  stop(): void {
    this.#timer?.cancel();
    this.release();
  }

  #releasePeer(peer: NodeId): void {
    this.#held.get(peer)?.snapshot.release();
    this.#held.delete(peer);
  }

  #hold(from: NodeId, { request, low, end, atLeast }: RangeFetch): void {
    const { store, clock, idleMs, termAt } = this.#options;
    if (this.#held.get(from)?.request === request) return;
    this.#releasePeer(from);
    if (store.appliedIndex < atLeast) return;
    const term = termAt(store.appliedIndex);
    const snapshot = store.takeSnapshot();
    const isWhole = low.length === 0 && end === null;
    this.#held.set(from, { request, isWhole, snapshot, term, askedAtMs: clock.monotonicMs() });
    this.#timer ??= clock.after(idleMs, this.#onTimer);
  }

  readonly #onTimer = (): void => {
    const { clock, idleMs } = this.#options;
    const idleSinceMs = clock.monotonicMs() - idleMs;
    let oldestMs = Number.POSITIVE_INFINITY;
    for (const [peer, { askedAtMs }] of this.#held) {
      if (askedAtMs <= idleSinceMs) this.#releasePeer(peer);
      else oldestMs = Math.min(oldestMs, askedAtMs);
    }
    this.#timer = this.#held.size > 0 ? clock.after(oldestMs - idleSinceMs, this.#onTimer) : null;
  };
}

function refusal(request: number): RangeChunk {
  return { type: 'range-chunk', request, index: 0, term: 0, number: -1, records: NOTHING, isLast: false };
}
