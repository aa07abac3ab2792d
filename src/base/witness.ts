/**
 * Tells the simulator's oracle which log entry belongs to which command of a client. It reports identities, order and time,
 * never what a request means: the oracle works that out from the client's own words. Without a simulator `witness` is null.
 */
export interface Witness {
  /** A connection has taken its next command. The request is null if the node answers the command itself. */
  onCommand(client: { readonly name: string }, request: object | null): void;
  /** A driver's call has become this request. */
  onCall(client: { readonly name: string }, number: number, request: object): void;
  /** `made` acts for `source`: it is a script's effects, a read at another level, or the id of a transaction across shards. */
  onDerived(made: object | string, source: object): void;
  onSent(frameId: number, requests: readonly object[]): void;
  onReceived(frameId: number, requests: readonly object[]): void;
  onProposed(group: number, index: number, term: number, write: object): void;
  /** A read or a script is evaluated at this time of its group. */
  onEvaluated(request: object, timeMs: number): void;
  /** Whether `onApplied` needs the entry's result. */
  wantsResult(group: number, index: number, term: number): boolean;
  /** @param timeMs The state machine's time after the entry. */
  onApplied(group: number, index: number, term: number, result: object | null, timeMs: number): void;
}

export let witness: Witness | null = null;

/** Returns the previous witness. */
export function setWitness(next: Witness | null): Witness | null {
  const previous = witness;
  witness = next;
  return previous;
}
