/** The replies to the BACKUP subcommands that take cuts and read the log, shared by the node and the tool. See `table_transfer.ts`. */
import { EnvelopeError } from '../../base/errors.ts';
import { VarintReader, varintSize, writeVarint } from '../../codec/varint.ts';
import type { Entry, EntryKind, GroupId, Index, Term } from '../../log/entry.ts';
import type { Ancestor } from './promotion.ts';

/** The key in the system bucket that names the cluster's history. A restore deletes it. */
export const HISTORY_KEY = 'history';
/** Stands in REPORT for the age, if the backup has no complete base. */
export const NO_MOMENT = 'NONE';
/** A restore from a history sets this key to the digits with which the new history's name must begin. */
export const ORIGIN_KEY = 'history-origin';
/** The longest time for which MARK may put off commits. */
export const COMMIT_DELAY_MS_MAX = 250;

/** The slots of a group are those from its first to just below `end`. The first group has all or none. */
export interface GroupSlots {
  readonly group: GroupId;
  readonly end: number;
}

/** The last entry in a leader's log. */
export interface MarkedEntry extends GroupSlots {
  readonly index: Index;
  readonly term: Term;
}

/** The answer to MARK. */
export interface Marked {
  readonly node: number;
  /** Null until the first group has stored it. */
  readonly history: string | null;
  readonly wallMs: number;
  readonly members: readonly { readonly id: number; readonly address: string }[];
  /** The groups of which the node has a usable replica that votes or leads. */
  readonly hosted: readonly GroupId[];
  readonly led: readonly MarkedEntry[];
  /** Without it, a follower of the last release takes no CUT. */
  readonly takesCuts: true;
  /** The addresses of the cluster that serves in the place of this retired one. */
  readonly successor?: readonly string[];
  /** The nearest comes first. */
  readonly ancestors?: readonly MarkedAncestor[];
  /** See `Shards.standbys`. Absent if the node does not say, and the follower then keeps those that it knows. */
  readonly standbys?: readonly string[];
}

export type MarkedAncestor = Pick<Ancestor, 'history' | 'timeMs' | 'heldAtMs' | 'isPlanned'>;

/** The answer to CONFIRM. */
export interface Confirmed {
  /** All marked entries are committed, and their groups still have the same leader and slots. */
  readonly holds: boolean;
  /** An entry after a marked one was committed before CONFIRM arrived. */
  readonly isOvertaken: boolean;
  /** See `ManifestState`. */
  readonly mark: number;
}

/** The answer to CUT: what the leaders have answered to MARK and CONFIRM. */
export interface CutAttempt {
  readonly entries: readonly MarkedEntry[];
  readonly answers: readonly Confirmed[];
}

/** Consecutive entries of one group. */
export interface EntryRun {
  readonly group: GroupId;
  readonly firstIndex: Index;
  /** See `packEntries`. */
  readonly entries: Uint8Array;
}

/** The answer to LOG. */
export interface LogPiece extends EntryRun {
  /** `behind`: ask again, or elsewhere. `gone`: this replica has deleted the entries. */
  readonly status: 'entries' | 'behind' | 'gone';
  /** Of the entry before `firstIndex`. The checksum is of its payload, and null if only its term is left. */
  readonly termBefore: Term;
  readonly checksumBefore: number | null;
}

/** Each entry is three varints, its term, kind and length, and then its payload. Indices are left out. */
export function packEntries(entries: readonly Entry[]): Uint8Array {
  let size = 0;
  for (const { term, payload } of entries)
    size += varintSize(term) + 1 + varintSize(payload.length) + payload.length;
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const { term, kind, payload } of entries) {
    at = writeVarint(bytes, writeVarint(bytes, writeVarint(bytes, at, term), kind), payload.length);
    bytes.set(payload, at);
    at += payload.length;
  }
  return bytes;
}

/** The payloads are views of `bytes`. @throws EnvelopeError `FORMAT` */
export function unpackEntries(bytes: Uint8Array, firstIndex: Index): Entry[] {
  const entries: Entry[] = [];
  for (const cursor = new EntryCursor(bytes, firstIndex); cursor.next();) entries.push(cursor.entry());
  return entries;
}

/** Walks through packed entries, and makes objects only of those that are asked for. */
export class EntryCursor {
  /** Of the current entry. At the end it stays at the last one. */
  index: Index;
  readonly #bytes: Uint8Array;
  readonly #reader: VarintReader;
  #term: Term = 0;
  #kind = 0;
  #start = 0;

  constructor(bytes: Uint8Array, firstIndex: Index) {
    this.index = firstIndex - 1;
    // A view of a Buffer costs more than one of a plain array.
    this.#bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#reader = new VarintReader(this.#bytes);
  }

  /** Returns false at the end. @throws EnvelopeError `FORMAT` */
  next(): boolean {
    const reader = this.#reader;
    if (reader.offset === this.#bytes.length) return false;
    this.#term = reader.read();
    this.#kind = reader.read();
    const length = reader.read();
    if (Math.min(this.#term, this.#kind, length) < 0 || reader.offset + length > this.#bytes.length)
      throw new EnvelopeError('FORMAT', 'a log entry is cut short');
    this.#start = reader.offset;
    reader.offset += length;
    this.index++;
    return true;
  }

  /** Its payload is a view of the packed bytes. */
  entry(): Entry {
    const payload = this.#bytes.subarray(this.#start, this.#reader.offset);
    return { index: this.index, term: this.#term, kind: this.#kind as EntryKind, payload };
  }

  /** The entries after the current one, still packed. */
  rest(): Uint8Array {
    return this.#bytes.subarray(this.#reader.offset);
  }
}
