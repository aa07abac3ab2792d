/**
 * Divides the commands of some requests among their shards, in steps. Most need one step. A command whose writes depend on what
 * it reads in another shard, such as RENAME, ends a step, and its writes open the next.
 */
import { addTo } from '../../../base/add_to.ts';
import { assert } from '../../../base/assert.ts';
import { isPoint, keysOf, operationOf } from '../../../kv/operations/operation.ts';
import { answerBytes } from '../../../kv/operations/request_batch.ts';
import { inOnePiece } from '../../../kv/reads/long_answer.ts';
import { answerTooLong } from '../../../kv/requests/answers.ts';
import type { Division, Grouping, StagedStep, Staging } from '../../../kv/requests/division.ts';
import type { Point, Request } from '../../../kv/requests/request.ts';
import { ANSWER_BYTES_MAX } from '../../../kv/requests/request.ts';
import { hasReason, type Result } from '../../../kv/requests/result.ts';
import { aborted } from '../../../kv/transactions/transaction.ts';
import { isError } from '../shards/shard_calls.ts';

export type ShardOf<Shard> = (key: Uint8Array) => Shard;
export type Branch = 'success' | 'failure';

/** Stands for the keys of a command that names none. */
const NO_KEY = new Uint8Array(0);

/** A command of the current step, and where the results of its parts will be. */
interface Placed<Shard> {
  readonly division: Division;
  readonly places: readonly (readonly [Shard, number])[];
}

export function divide<Shard>(point: Point, shardOf: ShardOf<Shard>): Division {
  const keys = keysOf(point);
  if (keys.every(({ key }, at) => at === 0 || shardOf(key) === shardOf(keys[0].key)))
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

/** The commands of a request that name their keys. */
export function pointsOf(request: Request, branch: Branch = 'success'): readonly Point[] {
  return request.type === 'transaction' ? request[branch] : isPoint(request) ? [request] : [];
}

export class TransactionPlan<Shard> {
  readonly points: readonly Point[];
  readonly #requests: readonly Request[];
  readonly #branch: Branch;
  readonly #shardOf: ShardOf<Shard>;
  /** The results of the commands so far. Only the last can be an error. */
  readonly #results: Result[] = [];
  #step: Placed<Shard>[] = [];
  /** The rest of the command that ended the last step. */
  #continued: Division | null = null;

  constructor(requests: readonly Request[], shardOf: ShardOf<Shard>, branch: Branch = 'success') {
    this.points = requests.flatMap((request) => pointsOf(request, branch));
    this.#requests = requests;
    this.#branch = branch;
    this.#shardOf = shardOf;
  }

  /** What the next step stages, if anything. */
  get staging(): Staging | undefined {
    const division = this.#continued;
    return division !== null && 'next' in division ? division.staging : undefined;
  }

  /** A command needs keys that it does not name. */
  get leavesShard(): boolean {
    return hasReason(this.#results.at(-1), 'leaves-shard');
  }

  get isDone(): boolean {
    const last = this.#results.at(-1);
    return (last !== undefined && isError(last)) || this.#results.length === this.points.length;
  }

  /**
   * The results of the requests before the first that has failed, or else the error of the very first. A later one may have failed
   * only because the shards count the commands before it against its limits.
   */
  answers(): Result[] {
    const answers: Result[] = [];
    let [next, bytes] = [0, 0];
    for (const request of this.#requests) {
      const results = this.#results.slice(next, next + pointsOf(request, this.#branch).length);
      next += results.length;
      const last = results[results.length - 1];
      let answer = last;
      if (request.type === 'transaction')
        answer =
          last !== undefined && 'message' in last
            ? aborted(results.length - 1, last.message)
            : { type: 'transaction', branch: this.#branch, results };
      bytes += answerBytes(answer);
      if (bytes > ANSWER_BYTES_MAX) answer = answerTooLong();
      if (isError(answer)) return answers.length === 0 ? [answer] : answers;
      answers.push(answer);
    }
    return answers;
  }

  /** What each shard executes next. */
  nextStep(): Map<Shard, Point[]> {
    const parts = new Map<Shard, Point[]>();
    this.#step = [];
    for (let at = this.#results.length; at < this.points.length; at++) {
      const division = this.#continued ?? divide(inOnePiece(this.points[at]), this.#shardOf);
      this.#continued = null;
      const places = division.parts.map((part) => {
        const shard = this.#shardOf(keysOf(part).at(0)?.key ?? NO_KEY);
        return [shard, addTo(parts, shard, part)] as const;
      });
      this.#step.push({ division, places });
      if ('next' in division) break;
    }
    return parts;
  }

  /** Takes each shard's results of the step. They end at the shard's first error. */
  take(answered: ReadonlyMap<Shard, { readonly results: readonly Result[] }>, staged?: StagedStep): void {
    for (const { division, places } of this.#step) {
      const own = places.flatMap(([shard, at]) => answered.get(shard)?.results[at] ?? []);
      const error = own.find(isError);
      assert(
        error !== undefined || own.length === places.length,
        'a shard answers each part before its first error',
      );
      if (error !== undefined) this.#results.push(error);
      else if ('join' in division) this.#results.push(division.join(own));
      else this.#continued = division.next(own, staged);
      if (this.isDone) return;
    }
  }
}
