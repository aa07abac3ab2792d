/** Flow control: these limits bound the leader's queues, despite slow followers or fast clients. */
export interface FlowLimits {
  /** Payload bytes in one append. A single larger entry is still sent. */
  readonly appendBytesMax: number;
  /** Entries in one append. */
  readonly appendEntriesMax: number;
  /** Appends to one follower per turn. This keeps turns short when there are many small entries. */
  readonly appendsPerTurnMax: number;
  /** Unacknowledged appends to one follower. */
  readonly inFlightMax: number;
  /** Payload bytes of those appends. One append may exceed the limit. */
  readonly inFlightBytesMax: number;
  /** Uncommitted payload bytes of this leader's proposals. One proposal may exceed the limit; further ones are refused. */
  readonly uncommittedBytesMax: number;
}

export const DEFAULT_FLOW: FlowLimits = {
  appendBytesMax: 1024 * 1024,
  appendEntriesMax: 1024,
  appendsPerTurnMax: 1,
  inFlightMax: 64,
  inFlightBytesMax: 8 * 1024 * 1024,
  uncommittedBytesMax: 64 * 1024 * 1024,
};
