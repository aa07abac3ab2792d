/** A leader's record of the clients that wait for one key, at any node. */

import type { OfKey, Point } from '../../../kv/requests/request.ts';
import type { Index } from '../../../log/entry.ts';
import type { NodeId } from '../../../raft/message.ts';

/** One blocked client. */
export interface Place {
  readonly node: NodeId;
  readonly ticket: number;
  readonly request: Point;
  readonly requestBytes: number;
  /** When it began to wait, on this node's monotonic clock. */
  readonly sinceMs: number;
  readonly lines: Line[];
  /** If it waits for many keys: what it asks of each. */
  readonly parts: Map<Line, Point[]> | null;
  lapsesAtMs: number;
  /** The number of its call. Calls are numbered from 1, in order; 0 means not called. */
  call: number;
  calledAtMs: number;
  /** Its node has announced an attempt. */
  isComing: boolean;
  /** The entry of that attempt, once it is proposed. */
  attemptIndex: Index | null;
}

export class Line implements OfKey {
  readonly name: string;
  readonly bucket: string;
  readonly key: Uint8Array;
  /** In the order in which they have joined. */
  readonly places = new Set<Place>();
  /** The places that are called, in the order of their calls. */
  readonly called = new Set<Place>();
  /** The last proposed entry that may add to the key. */
  addedIndex: Index;
  /** The waiters have been called for what the entries up to here have added. */
  checkedIndex: Index = -1;
  /** The key did not exist when this entry was the last applied. */
  missingIndex: Index = -1;
  /** The waiters have changed since the last check began. */
  isStale = true;
  isChecking = false;

  constructor(name: string, { bucket, key }: OfKey, addedIndex: Index) {
    this.name = name;
    this.bucket = bucket;
    this.key = key;
    this.addedIndex = addedIndex;
  }

  /** The key may hold an element that belongs to a waiter whose pop is not in the log yet. */
  get isReserved(): boolean {
    if (this.places.size === 0) return false;
    return this.checkedIndex < this.addedIndex || this.awaits(Number.POSITIVE_INFINITY);
  }

  /** Whether a call up to that number still waits for its attempt. */
  awaits(lastCall: number): boolean {
    for (const { call, attemptIndex } of this.called) if (attemptIndex === null) return call <= lastCall;
    return false;
  }

  oldestFirst(): Place[] {
    return [...this.places].sort((one, other) => one.sinceMs - other.sinceMs);
  }
}
