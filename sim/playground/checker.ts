/**
 * Checks that what the clients and the visitor saw is linearizable. It models GET, SET and DEL of one key. After any other
 * command that may change a key, that key is no longer checked: its later values would prove nothing.
 *
 * Keys are checked when the verdict is asked for, so a replay checks each only once.
 */
import { History, type Operation } from '../check/history.ts';
import { checkLinearizability } from '../check/linearizability.ts';
import type { Failure } from '../database/world/result.ts';
import { describeWrongAnswer, fewestOperations, wrongAnswerIn } from '../report/evidence.ts';
import { VISITOR } from './world_options.ts';

export interface Violation extends Failure {
  /** The fewest operations that show it. */
  readonly operations: readonly Operation[];
  readonly atUs: number;
}

/** Keeps one check within some tens of milliseconds. */
const STATES_MAX = 50_000;

export class Checker {
  readonly history = new History();
  /** The node to which each operation was sent, by the operation's id. */
  readonly receivers = new Map<number, number>();
  /** For each key, the time from which it is not checked. */
  readonly #uncheckedSinceUs = new Map<string, number>();
  #allUncheckedSinceUs = Number.POSITIVE_INFINITY;
  readonly #changedKeys = new Set<string>();
  readonly #undecidedKeys = new Set<string>();
  #violation: Violation | null = null;

  invoke(
    client: number,
    kind: 'get' | 'set' | 'delete',
    key: string,
    value: string | null,
    nowUs: number,
  ): Operation {
    const operation = this.history.invoke(client, key, kind, value, nowUs);
    // A client's requests may go to different nodes, so only real time orders them.
    operation.isRepeated = true;
    return operation;
  }

  ok(operation: Operation, result: string | null, nowUs: number): void {
    this.history.ok(operation, result, nowUs);
    if (operation.kind === 'get') this.#changedKeys.add(operation.key);
  }

  /** The operation did not take effect and never will. */
  refused(operation: Operation): void {
    this.history.fail(operation);
    if (operation.kind !== 'get') this.#changedKeys.add(operation.key);
  }

  stopChecking(keys: readonly string[] | 'all', nowUs: number): void {
    if (keys === 'all') this.#allUncheckedSinceUs = Math.min(this.#allUncheckedSinceUs, nowUs);
    else for (const key of keys) this.#uncheckedSinceUs.set(key, Math.min(this.#endUs(key), nowUs));
  }

  /** The keys that were used, but that the verdict does not cover. */
  uncheckedKeys(): string[] {
    const isUnchecked = (key: string): boolean =>
      Number.isFinite(this.#endUs(key)) || this.#undecidedKeys.has(key);
    return this.history.keys().filter(isUnchecked);
  }

  /** The earliest wrong answer, or null. */
  violation(): Violation | null {
    if (this.#violation !== null) return this.#violation;
    const found = [...this.#changedKeys].flatMap((key) => this.#check(key) ?? []);
    this.#changedKeys.clear();
    this.#violation = found.sort((a, b) => a.atUs - b.atUs)[0] ?? null;
    return this.#violation;
  }

  #endUs(key: string): number {
    return Math.min(this.#allUncheckedSinceUs, this.#uncheckedSinceUs.get(key) ?? Number.POSITIVE_INFINITY);
  }

  #check(key: string): Violation | null {
    const endUs = this.#endUs(key);
    const isEvidence = ({ kind, invokedAt, returnedAt }: Operation): boolean =>
      kind === 'get' ? returnedAt !== null && returnedAt <= endUs : invokedAt <= endUs;
    const operations = this.history.operations().filter((one) => one.key === key && isEvidence(one));
    const verdict = checkLinearizability(operations, { statesMax: STATES_MAX });
    if (verdict.ok === null) this.#undecidedKeys.add(key);
    else this.#undecidedKeys.delete(key);
    return verdict.ok === false ? explain(verdict.operations, this.receivers) : null;
  }
}

/** @param prefix The shortest history that is not linearizable. It ends with the wrong answer. */
function explain(prefix: readonly Operation[], receivers: ReadonlyMap<number, number>): Violation {
  const operations = fewestOperations(prefix);
  const answer = wrongAnswerIn(operations);
  const client = answer?.client === VISITOR ? 'You' : `Client ${answer?.client}`;
  const receiver = answer && receivers.get(answer.id);
  const node = receiver === undefined ? null : `node ${receiver}`;
  return {
    check: 'linearizability',
    message: describeWrongAnswer('linearizability', operations, { client, node }),
    operations,
    atUs: answer?.returnedAt ?? 0,
  };
}
