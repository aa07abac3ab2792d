/** What the clients of a workload send. */

/** One character a byte. */
export type Words = readonly string[];

export interface Traffic {
  /** Sent once, before the first operation. */
  readonly setUp?: readonly Words[];
  /** The commands of the n-th operation. */
  readonly commands: (n: number) => readonly Words[];
}
