/** Records the clients' operations, their times and their answers: the input of the linearizability check. */

export type OperationKind =
  | 'set'
  | 'get'
  | 'delete'
  | 'exists'
  | 'cas'
  | 'setnx'
  | 'increment'
  | 'append'
  | 'getset'
  | 'mget'
  | 'mset'
  | 'scan'
  | 'txn'
  | 'exec'
  | 'drop';

export interface Operation {
  readonly id: number;
  readonly client: number;
  /** The key, or the first key of a multi-key operation. */
  readonly key: string;
  readonly kind: OperationKind;
  /** The value to write or append, or the amount of an increment. */
  readonly argument: string | null;
  /** The value that a cas expects. */
  readonly expected?: string | null;
  /** The keys of an mget, the keys and values of an mset, the steps of a transaction, or the keys of a dropped bucket. */
  readonly parts?: readonly Part[];
  /** The expiry of the value that a set writes. */
  readonly expiry?: Expiry;
  /** The condition under which a transaction runs. */
  readonly guard?: KeyGuard;
  /** Integer time, of any unit. */
  readonly invokedAt: number;
  /** Null: the outcome is unknown. A write may then take effect at any time after its invocation, or never. */
  returnedAt: number | null;
  /** The value that a get or getset returned (null for no key); '1' or '0' for exists, cas and setnx; an increment's sum. */
  result: string | null;
  /** The operation got no reply but took effect by `returnedAt`, possibly after its client's later operations. */
  isNarrowed?: true;
  /** The operation was retried in a session, so it may have taken effect after its client's later operations. */
  isRepeated?: true;
  /** The operation's session may have expired, so a log entry does not prove that it took effect. */
  mayBeVoid?: true;
  /** The values of an mget, or the result of each transaction step (null for a write). */
  results?: readonly (string | null)[];
  /** The entries that a scan returned. The keys have no bucket prefix. */
  entries?: readonly (readonly [key: string, value: string])[];
}

/** When a written value expires, in the unit of `invokedAt`. */
export interface Expiry {
  /** The earliest time at which the value may vanish. */
  readonly earliestAt: number;
  /** The value must be gone this long after the write. Null if the clocks give no bound. */
  readonly latestAfter: number | null;
}

/** A condition on a key's value. Null means that the key must not exist. */
export interface KeyGuard {
  readonly key: string;
  readonly expected: string | null;
}

/** The fields that only some kinds of operation have. */
export type Details = Pick<Operation, 'expected' | 'parts' | 'guard' | 'expiry'>;

export interface Part {
  readonly key: string;
  /** The value to write, or null for a read. */
  readonly value: string | null;
}

export class History {
  /** By id, in invocation order. */
  readonly #operations = new Map<number, Operation>();
  readonly #pending = new Set<Operation>();
  #refused: Operation[] = [];
  /** The number of operations on each key. */
  readonly #keys = new Map<string, number>();
  #asked = 0;
  /** The number of operations that definitely failed. */
  #undone = 0;
  /** Whether checked operations are kept for reports, instead of being discarded. */
  isKept = true;
  /** Called when an operation returns or is abandoned. */
  onEnded: (operation: Operation) => void = () => {};
  /** Called when an operation fails or its outcome becomes unknown. */
  onGivenUp: (operation: Operation, outcome: 'unknown' | 'refused') => void = () => {};

  invoke(
    client: number,
    key: string,
    kind: Operation['kind'],
    argument: string | null,
    at: number,
    details: Details = {},
  ): Operation {
    const id = this.#asked++;
    const operation = {
      id,
      client,
      key,
      kind,
      argument,
      expected: null,
      invokedAt: at,
      returnedAt: null,
      result: null,
      ...details,
    };
    this.#operations.set(id, operation);
    this.#pending.add(operation);
    if (namesKey(operation)) this.#keys.set(key, (this.#keys.get(key) ?? 0) + 1);
    return operation;
  }

  ok(operation: Operation, result: string | null, at: number): void {
    operation.result = result;
    operation.returnedAt = at;
    this.#pending.delete(operation);
    this.onEnded(operation);
  }

  /** Records that the operation did not take effect and never will. */
  fail(operation: Operation): void {
    this.#undo(operation);
    this.#refused.push(operation);
    this.onGivenUp(operation, 'refused');
  }

  /** Records that the operation's outcome is unknown. */
  unknown(operation: Operation): void {
    operation.returnedAt = null;
    this.#pending.delete(operation);
    this.onGivenUp(operation, 'unknown');
    this.onEnded(operation);
  }

  /** Discards a checked operation, unless the history is kept. */
  forget(id: number): void {
    if (!this.isKept) this.#operations.delete(id);
  }

  /** Removes and returns the refused operations. */
  takeRefused(): readonly Operation[] {
    const taken = this.#refused;
    this.#refused = [];
    return taken;
  }

  /**
   * Settles operations of unknown outcome.
   * @param find Returns the time by which the operation took effect, `never` if it cannot take effect, or null if unknown.
   */
  narrow(find: (operation: Operation) => number | 'never' | null): void {
    for (const operation of [...this.#operations.values()]) {
      if (operation.returnedAt !== null) continue;
      const found = find(operation);
      if (found === 'never') this.#undo(operation);
      else if (found !== null) {
        operation.returnedAt = Math.max(found, operation.invokedAt);
        operation.isNarrowed = true;
      }
    }
  }

  /** The operations that definitely failed. */
  refused(): readonly Operation[] {
    return this.#refused;
  }

  /** The operations that have not been discarded. */
  operations(): readonly Operation[] {
    return [...this.#operations.values()];
  }

  /** The operations in flight. */
  get pending(): ReadonlySet<Operation> {
    return this.#pending;
  }

  /** The number of operations so far, without those that definitely failed. */
  get count(): number {
    return this.#asked - this.#undone;
  }

  /** The keys of all operations except scans and drops, sorted. */
  keys(): string[] {
    return [...this.#keys.keys()].sort();
  }

  #undo(operation: Operation): void {
    this.#operations.delete(operation.id);
    this.#pending.delete(operation);
    this.#undone++;
    if (!namesKey(operation)) return;
    const left = (this.#keys.get(operation.key) ?? 1) - 1;
    if (left > 0) this.#keys.set(operation.key, left);
    else this.#keys.delete(operation.key);
  }
}

function namesKey({ kind }: Operation): boolean {
  return kind !== 'scan' && kind !== 'drop';
}
