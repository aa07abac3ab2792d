/** The basic types of a log. The optional brands accept plain numbers, but stop a term from being passed as an index. */

/** Position of an entry in its group's log, from 1. 0 stands for "before the first". */
export type Index = number & { readonly unit?: 'index' };

/** A Raft term, from 1. 0 stands for "before the first election". */
export type Term = number & { readonly unit?: 'term' };

/** A restored, repaired or promoted store shares no history with any cluster, so its terms start again. This one has no leader. */
export const NEW_STORE_TERM: Term = 1;

/** One Raft group among those that share a log, 0 to 2^32 - 1. */
export type GroupId = number & { readonly unit?: 'group' };

export const EntryKind = {
  /** An empty entry that a new leader appends, to commit the entries of earlier terms. */
  Noop: 0,
  Command: 1,
  /** A change of membership. */
  Configuration: 2,
} as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

export interface Entry {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  /** Never changed once the entry exists. */
  readonly payload: Uint8Array;
}
