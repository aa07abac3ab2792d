/**
 * Compares replies to writes with the committed log. An acknowledged write is already committed, the writes of a connection
 * commit in order, and a refused write never commits. A write of unknown outcome commits before its connection's next
 * command, or never. The linearizability check finds violations of this only if a client reads at the right moment.
 */
import type { Operation } from '../../../check/history.ts';
import { bucketName } from '../clients/workload.ts';

/** Returns the index at which a write is committed, or null if it is not. */
export type FindCommitted = (bucket: string, key: string, value: string) => number | null;

/** The unique value that identifies a write, or null if the operation has none. */
function valueOfWrite({ kind, argument, parts }: Operation): string | null {
  // A multi-key write is identified by its first value, which is written to `operation.key`.
  if (kind === 'mset' || kind === 'txn' || kind === 'exec') return parts?.[0]?.value ?? null;
  // Increments repeat the same amounts, so they are not unique.
  return kind === 'increment' ? null : argument;
}

/** Looks up a write with `find`. Returns null if log entries cannot show whether the operation took effect. */
export function findWrite<T>(
  operation: Operation,
  find: (bucket: string, key: string, value: string) => T,
): T | null {
  return operation.mayBeVoid === true ? null : findEntry(operation, find);
}

/** Like `findWrite`, for a write that is known to have taken effect. */
function findEntry<T>(
  operation: Operation,
  find: (bucket: string, key: string, value: string) => T,
): T | null {
  const value = valueOfWrite(operation);
  if (value === null) return null;
  const [bucket, name] = operation.key.split('/');
  return find(bucketName(Number(bucket)), name, value);
}

/** Checks the acknowledged writes of one connection. */
export class AcknowledgedWrites {
  readonly #find: FindCommitted;
  readonly #onOvertaken: (write: Operation) => void;
  #lastIndex = 0;
  /** The writes that were answered `unknown outcome` since the last command that succeeded. */
  readonly #unknown: Operation[] = [];

  /** @param onOvertaken Called for a write of unknown outcome that must never commit, since a later command has succeeded. */
  constructor(find: FindCommitted, onOvertaken: (write: Operation) => void = () => {}) {
    this.#find = find;
    this.#onOvertaken = onOvertaken;
  }

  addUnknown(write: Operation): void {
    this.#unknown.push(write);
  }

  /** Records a command that has succeeded. Returns the violation, or null. */
  add(operation: Operation): string | null {
    for (const write of this.#unknown.splice(0)) {
      const index = findWrite(write, this.#find);
      if (index === null) this.#onOvertaken(write);
      else this.#lastIndex = Math.max(this.#lastIndex, index);
    }
    if (valueOfWrite(operation) === null) return null;
    const index = findEntry(operation, this.#find);
    const what = `${operation.kind} ${operation.key} ${valueOfWrite(operation)?.slice(0, 20)}`;
    if (index === null) return `${what} was acknowledged and is not committed`;
    // A retried write may have been committed through an earlier connection.
    if (operation.isRepeated === true) return null;
    if (index < this.#lastIndex)
      return `${what} is entry ${index}, and what its client asked before is entry ${this.#lastIndex}`;
    this.#lastIndex = index;
    return null;
  }
}

/** Describes a refused write that took effect, or returns null. */
export function refusedButCommitted(refused: readonly Operation[], find: FindCommitted): string | null {
  for (const operation of refused) {
    const index = findWrite(operation, find);
    if (index !== null) return `${operation.kind} ${operation.key} was refused, and is entry ${index}`;
  }
  return null;
}
