/** The messages between Raft nodes. Each carries the sender's term; a pre-vote carries the term after it. */
import type { Entry, Index, Term } from '../log/entry.ts';

/** Id of a group member, starting at 1. */
export type NodeId = number & { readonly unit?: 'node' };

/** How the leader confirms its leadership for a read: by a round of heartbeats, or by its lease if it holds one. */
export type ReadBasis = 'round' | 'lease';

export type Message =
  /** "Would you vote for me?" Changes nothing at the receiver (thesis, section 9.6). */
  | { readonly type: 'pre-vote'; readonly term: Term; readonly lastIndex: Index; readonly lastTerm: Term }
  | { readonly type: 'pre-vote-reply'; readonly term: Term; readonly granted: boolean }
  /** `transfer`: the leader requested this election, so voters respond even though they have a live leader. */
  | {
      readonly type: 'vote';
      readonly term: Term;
      readonly lastIndex: Index;
      readonly lastTerm: Term;
      readonly transfer: boolean;
    }
  | { readonly type: 'vote-reply'; readonly term: Term; readonly granted: boolean }
  | AppendMessage
  /** All entries up to `matchIndex` equal the leader's and are durable at the sender. */
  | { readonly type: 'append-accepted'; readonly term: Term; readonly matchIndex: Index }
  /**
   * The sender's log does not match the leader's at `rejectedIndex`. The hint names the sender's last entry before that
   * index whose term is at most the append's `prevTerm`. No entry after the hint can match.
   */
  | {
      readonly type: 'append-rejected';
      readonly term: Term;
      readonly rejectedIndex: Index;
      readonly hintIndex: Index;
      readonly hintTerm: Term;
    }
  /** `commitIndex` is capped at what the receiver is known to hold; `round` confirms leadership for reads. */
  | {
      readonly type: 'heartbeat';
      readonly term: Term;
      readonly commitIndex: Index;
      readonly round: number;
      /** Send time in whole milliseconds since this leader's election. The reply echoes it, and leases count from it. */
      readonly sentAtMs: number;
    }
  | {
      readonly type: 'heartbeat-reply';
      readonly term: Term;
      readonly round: number;
      /** Echoed from the heartbeat. Null in a reply to an earlier term, which does not extend a lease. */
      readonly sentAtMs: number | null;
    }
  /** A follower requests a read index. `id` is never reused, not even after a restart. */
  | { readonly type: 'read-index'; readonly term: Term; readonly id: number; readonly basis: ReadBasis }
  /** The follower may run the reads of this request once it has applied `index`. */
  | { readonly type: 'read-index-reply'; readonly term: Term; readonly id: number; readonly index: Index }
  /**
   * The leader has compacted entries that the receiver needs. The receiver must fetch a snapshot at `index`, whose entry has
   * term `snapshotTerm`. It replies with `append-accepted` after installing the snapshot, however long that takes.
   */
  | {
      readonly type: 'snapshot-offer';
      readonly term: Term;
      readonly index: Index;
      readonly snapshotTerm: Term;
    }
  /** Requests copies of entries that are damaged in the sender's log, identified by index and term. */
  | {
      readonly type: 'refetch-request';
      readonly term: Term;
      /** Sorted in ascending order. */
      readonly indices: readonly Index[];
      readonly terms: readonly Term[];
    }
  /** Reports on the requested entries. An entry that the reply omits is simply not answered yet. */
  | {
      readonly type: 'refetch-reply';
      readonly term: Term;
      /** Sorted by index, possibly with gaps. */
      readonly entries: readonly Entry[];
      /** The sender certainly has no entry with this index and the requested term. */
      readonly absent: readonly Index[];
      /** The sender's copy is damaged too, or the sender has lost entries and may have had it. */
      readonly cannotSay: readonly Index[];
      /** If requested entries were compacted, the index of a snapshot that covers them; otherwise 0. */
      readonly snapshotIndex: Index;
      readonly snapshotTerm: Term;
    }
  /** Leadership transfer: the receiver, whose log is up to date, campaigns at once (thesis, section 3.10). */
  | { readonly type: 'timeout-now'; readonly term: Term };

export interface AppendMessage {
  readonly type: 'append';
  readonly term: Term;
  /** The entry before the first of `entries`: the receiver must hold the same one. */
  readonly prevIndex: Index;
  readonly prevTerm: Term;
  readonly commitIndex: Index;
  readonly entries: readonly Entry[];
}
