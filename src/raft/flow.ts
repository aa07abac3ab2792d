/** Flow control: these limits bound the leader's queues, despite slow followers or fast clients. */
export interface FlowLimits {
  /** Payload bytes in one append. A single larger entry is still sent. */
  readonly appendBytesMax: number;
  /** Entries in one append. */
  readonly appendEntriesMax: number;
  /** The most appends sent to one follower per event-loop turn. It keeps turns short when there are many small entries. */
  readonly appendsPerTurnMax: number;
  /** The most appends to one follower that may be unacknowledged at a time. */
  readonly inFlightMax: number;
  /** The most payload bytes in unacknowledged appends to one follower. A single append may exceed the limit. */
  readonly inFlightBytesMax: number;
  /** Uncommitted payload bytes of this leader's proposals. One proposal may exceed the limit; further ones are refused. */
  readonly uncommittedBytesMax: number;
  /** A follower with a round trip up to this is near: see `gathering.ts`. Without it, the leader never gathers entries. */
  readonly nearMs?: number;
}

export const DEFAULT_FLOW: FlowLimits = {
  appendBytesMax: 1024 * 1024,
  appendEntriesMax: 1024,
  appendsPerTurnMax: 1,
  inFlightMax: 64,
  inFlightBytesMax: 8 * 1024 * 1024,
  uncommittedBytesMax: 64 * 1024 * 1024,
};
