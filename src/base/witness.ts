/**
 * Tells the simulator's oracle which log entry belongs to which command of a client. It reports identities, order and time,
 * never what a request means: the oracle works that out from the client's own words. Without a simulator `witness` is null.
 */
export interface Witness {
  /** A connection has taken its next command. The request is null if the node answers the command itself. */
  onCommand(client: { readonly name: string }, request: object | null): void;
  /** A driver's call has become this request. */
  onCall(client: { readonly name: string }, number: number, request: object): void;
  /** A proxy has put the commands of these numbers, from one connection, into the body of a call. */
  onRelaying(client: { readonly name: string }, numbers: readonly number[], body: object): void;
  /** A driver or a proxy sends this body under this id. */
  onCallSent(connection: object, id: number, body: object): void;
  /** The command at this position of a proxy's call has become this request. The connection is the node's end. */
  onRelayed(connection: object, id: number, position: number, request: object | null): void;
  /** `made` executes these requests together, in order. */
  onMerged(made: object, sources: readonly object[]): void;
  /** `made` acts for `source`: it is a script's effects, or a read at another level. */
  onDerived(made: object, source: object): void;
  /** A transaction across shards has evaluated the request with this result, and is about to commit. */
  onCommitting(txn: string, request: object, result: object | null): void;
  onSent(frameId: number, requests: readonly object[]): void;
  onReceived(frameId: number, requests: readonly object[]): void;
  onProposed(group: number, index: number, term: number, write: object): void;
  /** A read or a script is evaluated at this time of its group. */
  onEvaluated(request: object, timeMs: number): void;
  /** A read without locks has seen these times of its shards. */
  onReadAcross(request: object, shards: readonly { readonly first: number; readonly nowMs: number }[]): void;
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
