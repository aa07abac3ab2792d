/**
 * The committed log as explorers need it: the writes to their buckets, and the state machine's time after each entry. An
 * entry is recorded when it first appears in any log, and counts once it is committed.
 */

import { type PackedWrites, unpackWrites } from '../../../src/kv/packed_writes.ts';
import type { Request, Write } from '../../../src/kv/request.ts';
import { decodeWrite, type TimedWrite } from '../../../src/kv/write_codec.ts';
import { isExplorerBucket } from './buckets.ts';

export interface CommittedWrite {
  readonly index: number;
  readonly write: Write;
}

/** An entry's timestamp, and its write if that concerns an explorer. */
interface RecordedEntry {
  readonly timeMs: number;
  readonly isTimeless: boolean;
  readonly write: Write | null;
}

const TIMELESS: ReadonlySet<Write['type']> = new Set(['set', 'delete', 'delete-range']);

export class EntryLog {
  readonly #committedTermAt: (index: number) => number | null;
  /** By index and term. */
  readonly #noted = new Map<string, RecordedEntry>();
  /** The state machine's time after each committed entry. Position 0 is unused. */
  readonly #times: number[] = [0];
  readonly #writes: CommittedWrite[] = [];

  /** @param committedTermAt Returns null for an index that is not committed. */
  constructor(committedTermAt: (index: number) => number | null) {
    this.#committedTermAt = committedTermAt;
  }

  /** Records an entry that has appeared in some log. @param payload Valid only during the call. */
  note(index: number, term: number, payload: Uint8Array, { timeMs, write }: TimedWrite): void {
    const buckets = bucketsOf(write);
    const isOwned = buckets.some(isExplorerBucket) || (buckets.length === 0 && write.type !== 'tick');
    const isTimeless = TIMELESS.has(write.type);
    const kept = isOwned ? asInModel(decodeWrite(payload.slice()).write) : null;
    this.#noted.set(`${index}/${term}`, { timeMs, isTimeless, write: kept });
  }

  /** The index of the last committed entry. */
  get lastIndex(): number {
    this.#settle();
    return this.#times.length - 1;
  }

  /** The state machine's time after it has applied entry `index`. */
  timeAt(index: number): number {
    return this.#times[Math.min(index, this.lastIndex)];
  }

  /** The first committed write after `index` that satisfies `isMeant`, or null. */
  next(index: number, isMeant: (committed: CommittedWrite) => boolean): CommittedWrite | null {
    this.#settle();
    let first = this.#writes.length;
    while (first > 0 && this.#writes[first - 1].index > index) first--;
    return this.#writes.slice(first).find(isMeant) ?? null;
  }

  /** Processes the entries committed since the last call. */
  #settle(): void {
    for (let index = this.#times.length; ; index++) {
      const term = this.#committedTermAt(index);
      if (term === null) return;
      const name = `${index}/${term}`;
      const noted = this.#noted.get(name);
      this.#noted.delete(name);
      const before = this.#times[index - 1];
      const isMoved = noted !== undefined && (before > 0 || !noted.isTimeless);
      this.#times.push(isMoved ? Math.max(before, noted.timeMs) : before);
      if (noted !== undefined && noted.write !== null) this.#writes.push({ index, write: noted.write });
    }
  }
}

/** COPY and MEMORY USAGE have two requests each, which differ only for vector sets. The model knows the earlier ones. */
function asInModel<R extends Request>(request: R): R {
  const known: Request = request;
  switch (known.type) {
    case 'packed-writes':
      return asInModel(asTransaction(known)) as R;
    case 'copy-any':
      return { ...request, type: 'copy' };
    case 'describe':
      return known.aspect === 'all-bytes' ? { ...request, aspect: 'bytes' } : request;
    case 'transaction':
      return { ...request, success: known.success.map(asInModel), failure: known.failure.map(asInModel) };
    case 'session-write':
    case 'lane-write':
      return { ...request, write: asInModel(known.write) };
    default:
      return request;
  }
}

function asTransaction(packed: PackedWrites): Write {
  return { type: 'transaction', guards: packed.guards, success: [...unpackWrites(packed)], failure: [] };
}

/** The buckets that a write names. */
export function bucketsOf(write: Write): string[] {
  switch (write.type) {
    case 'packed-writes':
      return bucketsOf(asTransaction(write));
    case 'transaction':
      return [...write.guards, ...write.success, ...write.failure].map(({ bucket }) => bucket);
    case 'session-write':
    case 'lane-write':
      return bucketsOf(write.write);
    default:
      return 'bucket' in write ? [write.bucket] : [];
  }
}
