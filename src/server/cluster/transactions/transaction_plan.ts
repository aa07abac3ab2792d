/**
 * Divides the commands of a transaction among its shards, in rounds. Most transactions need one. A command whose writes
 * depend on what it reads in another shard, such as RENAME, ends a round, and its writes open the next.
 */
import { addTo } from '../../../base/add_to.ts';
import { assert } from '../../../base/assert.ts';
import { keysOf, operationOf } from '../../../kv/operations/operation.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { inOnePiece } from '../../../kv/reads/long_answer.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import type { Division, Grouping } from '../../../kv/requests/division.ts';
import type { Point, Request } from '../../../kv/requests/request.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { aborted } from '../../../kv/transactions/transaction.ts';
import type { Shard } from '../shards/shard.ts';
import { isError } from '../shards/shard_calls.ts';

export type ShardOf = (key: Uint8Array) => Shard;

/** A command of the current round, and where the results of its parts will be. */
interface Placed {
  readonly division: Division;
  readonly places: readonly (readonly [Shard, number])[];
}

export function divide(point: Point, shardOf: ShardOf): Division {
  if (new Set(keysOf(point).map(({ key }) => shardOf(key))).size <= 1)
    return { parts: [point], join: ([result]) => result };
  const group: Grouping = (keys) => {
    const groups = new Map<Shard, number[]>();
    for (const [at, key] of keys.entries()) addTo(groups, shardOf(key), at);
    return [...groups.values()];
  };
  const division = operationOf(point).divide?.(inOnePiece(point), group);
  assert(division !== undefined, 'a command of several keys can be divided', { type: point.type });
  return division;
}

export class TransactionPlan {
  /** The results of the commands so far. Only the last can be an error. */
  readonly results: Result[] = [];
  readonly #points: readonly Point[];
  readonly #shardOf: ShardOf;
  #round: Placed[] = [];
  /** The rest of the command that ended the last round. */
  #continued: Division | null = null;

  constructor(points: readonly Point[], shardOf: ShardOf) {
    this.#points = points;
    this.#shardOf = shardOf;
  }

  get hasFailed(): boolean {
    return this.results.length > 0 && isError(this.results[this.results.length - 1]);
  }

  get isDone(): boolean {
    return this.hasFailed || this.results.length === this.#points.length;
  }

  /** The client's result, once the plan is done. */
  resultFor({ type }: Request, branch: 'success' | 'failure'): Result {
    const { results } = this;
    const last = results[results.length - 1];
    if (type === 'transaction' && this.hasFailed && 'message' in last)
      return aborted(results.length - 1, last.message);
    const result: Result = type === 'transaction' ? { type, branch, results } : last;
    return answerBytes(result) > ANSWER_BYTES_MAX ? answerTooLong() : result;
  }

  /** What each shard executes next. */
  nextRound(): Map<Shard, Point[]> {
    const parts = new Map<Shard, Point[]>();
    this.#round = [];
    for (let at = this.results.length; at < this.#points.length; at++) {
      const division = this.#continued ?? divide(this.#points[at], this.#shardOf);
      this.#continued = null;
      const places = division.parts.map((part) => {
        const shard = this.#shardOf(keysOf(part)[0].key);
        return [shard, addTo(parts, shard, part)] as const;
      });
      this.#round.push({ division, places });
      if ('next' in division) break;
    }
    return parts;
  }

  /** Takes each shard's results of the round. They end at the shard's first error. */
  take(results: ReadonlyMap<Shard, readonly Result[]>): void {
    for (const { division, places } of this.#round) {
      const own = places.flatMap(([shard, at]) => results.get(shard)?.[at] ?? []);
      const error = own.find(isError);
      assert(
        error !== undefined || own.length === places.length,
        'a shard answers each part before its first error',
      );
      if (error !== undefined) this.results.push(error);
      else if ('join' in division) this.results.push(division.join(own));
      else this.#continued = division.next(own);
      if (this.hasFailed) return;
    }
  }
}
