/**
 * The work that Raft hands to its caller after a turn. Entries are not part of it: Raft appends them directly to its
 * `RaftLog`, and learns through `onDurable` how far they are synced.
 *
 * Safety needs one ordering: `hardState` must be durable before any message of this or a later output is sent. Entries are
 * acknowledged only after `onDurable`, so acknowledgements need no further ordering.
 */
import type { Index, Term } from '../log/entry.ts';
import type { Message, NodeId } from './message.ts';

/** Must survive a crash: a node that forgot its vote could vote twice in a term. */
export interface HardState {
  readonly term: Term;
  readonly vote: NodeId | null;
}

export interface Output {
  hardState: HardState | null;
  readonly messages: Envelope[];
  readonly reads: ReadState[];
  /** A raft snapshot that this node must fetch: see `Raft.restore`. */
  snapshot: SnapshotOffer | null;
  /** More appends are ready than one turn may send: take the next output soon. */
  isUnfinished: boolean;
}

export interface SnapshotOffer {
  /** The node to fetch the snapshot from. */
  readonly from: NodeId;
  /** Index and term of the last entry that the snapshot covers. */
  readonly index: Index;
  readonly term: Term;
}

export interface Envelope {
  readonly to: NodeId;
  readonly message: Message;
}

/** The answer to `readIndex(id)`. */
export interface ReadState {
  readonly id: number;
  /** The read may run once this index is applied. Null if no leader confirmed the read. */
  readonly index: Index | null;
}
