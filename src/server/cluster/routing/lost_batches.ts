/**
 * Finds out what became of batches whose answers were lost, so that their clients see only a pause.
 *
 * 1. A fence commits (`write_order.ts`). Each batch's entries are then before it in the log, or never in it.
 * 2. The leader **recalls** the batches' entries by their origins (`replica/recent_results.ts`). If it has started or got a raft
 *    snapshot since a batch was sent, it cannot know. Then this node's own replica is asked.
 * 3. Only a prefix of a batch can commit. That prefix gets its results, and the rest is sent again.
 *
 * All batches that are lost together share one fence and one recall.
 */

import { addTo } from '../../../base/add_to.ts';
import { rarely, sometimes } from '../../../base/rare.ts';
import { resultOfEffects } from '../../../kv/evaluation/evaluation.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import { decodePredictions } from '../../../kv/requests/origin.ts';
import { isEvaluated, type Request } from '../../../kv/requests/request.ts';
import { errorResult, type Result } from '../../../kv/requests/result.ts';
import { ANSWER_LOST, type RecalledEntry, recalledOf } from '../../../replica/recent_results.ts';
import type { OwnOrigin } from './origins.ts';
import { isUnknown, type Job, NO_LEADER } from './router_job.ts';

const FORGOTTEN = errorResult(
  'unknown',
  'the answer was lost, and no replica remembers it: the write may or may not have taken effect',
);

type Ask = (request: Request, done: (result: Result) => void) => void;

export interface LostBatchesOptions {
  /** The request must have no origin. */
  readonly askLeader: Ask;
  readonly askOwnReplica: Ask;
  /** These are the results of the executed prefix of the job's batch, which may be empty. */
  readonly onRecalled: (job: Job, results: readonly Result[]) => void;
  /** Called with the results that `add` was given, when the truth cannot be had. */
  readonly onUnknown: (job: Job, results: readonly Result[]) => void;
}

interface Lost {
  readonly job: Job;
  readonly origin: OwnOrigin;
  readonly unknown: readonly Result[];
}

export class LostBatches {
  readonly #options: LostBatchesOptions;
  readonly #lost = new Set<Lost>();
  #isAsking = false;

  constructor(options: LostBatchesOptions) {
    this.#options = options;
  }

  get size(): number {
    return this.#lost.size;
  }

  /** The job waits for the next `ask`. @param unknown Its results if nothing is found out by its deadline. */
  add(job: Job, origin: OwnOrigin, unknown: readonly Result[]): void {
    this.#lost.add({ job, origin, unknown });
  }

  /** Asks about all lost batches, unless an earlier question is open. If it fails, they wait for the next call. */
  ask(): void {
    if (this.#isAsking || this.#lost.size === 0) return;
    this.#isAsking = true;
    const { askLeader, askOwnReplica } = this.#options;
    // The fence says nothing about batches that are lost later.
    const fenced = [...this.#lost];
    askLeader({ type: 'tick' }, (result) => {
      if (result.type === 'error') this.#isAsking = false;
      else {
        this.#recall(fenced, askLeader, (forgotten) => {
          this.#isAsking = false;
          if (forgotten === null) return;
          for (const lost of forgotten) this.#lost.delete(lost);
          this.#askOwnReplica(forgotten, askOwnReplica);
          this.ask();
        });
      }
    });
  }

  /** Gives up the jobs that are past their deadline or stranded without a leader. */
  expire(nowMs: number, isStranded: (job: Job) => boolean): void {
    for (const lost of this.#lost) {
      if (lost.job.answerDeadlineMs > nowMs && !isStranded(lost.job)) continue;
      this.#lost.delete(lost);
      this.#options.onUnknown(lost.job, lost.unknown);
    }
  }

  #askOwnReplica(forgotten: readonly Lost[], ask: Ask): void {
    if (forgotten.length === 0) return;
    rarely('the leader has forgotten a lost batch');
    const { onRecalled, onUnknown } = this.#options;
    ask(recallOf(forgotten), (result) => {
      const known = resultsOf(forgotten, result);
      for (const lost of forgotten) {
        const results = known?.get(lost);
        if (results === undefined)
          onUnknown(
            lost.job,
            lost.unknown.map((one) => (isUnknown(one) ? FORGOTTEN : one)),
          );
        else onRecalled(lost.job, results);
      }
    });
  }

  /** Calls `done` with the batches that the leader cannot know about, or with null if it has not answered. */
  #recall(fenced: readonly Lost[], ask: Ask, done: (forgotten: readonly Lost[] | null) => void): void {
    ask(recallOf(fenced), (result) => {
      const known = resultsOf(fenced, result);
      for (const [lost, results] of known ?? [])
        if (this.#lost.delete(lost)) this.#options.onRecalled(lost.job, results);
      done(known && fenced.filter((lost) => this.#lost.has(lost)));
    });
  }
}

function recallOf(batches: readonly Lost[]): Request {
  return {
    type: 'recall',
    sender: batches[0].origin.sender,
    numbers: batches.map(({ origin }) => origin.number),
  };
}

/** The results of each batch that the replica knows about. Null if it has answered with an error. */
function resultsOf(batches: readonly Lost[], answer: Result): Map<Lost, Result[]> | null {
  const recalled = recalledOf(answer);
  if (recalled === null) return null;
  const entries = new Map<number, RecalledEntry[]>();
  for (const entry of recalled.entries) addTo(entries, entry.number, entry);
  const known = batches.filter(({ origin }) => recalled.forgottenIndex <= origin.afterIndex);
  return new Map(known.map((lost) => [lost, executedPrefix(lost, entries.get(lost.origin.number) ?? [])]));
}

/** The results up to the batch's last entry. The reads and scripts after it have changed nothing, and may run again. */
function executedPrefix({ job, origin }: Lost, entries: readonly RecalledEntry[]): Result[] {
  const predicted = origin.predictions ?? [];
  const applied: Result[] = [];
  for (const { position, result, predictions } of entries) {
    applied[position] = result;
    if (predictions !== null) decodePredictions(predictions, predicted);
  }
  if (applied.length > 0) sometimes('a lost batch was executed');
  else sometimes('a lost batch was not executed');
  return job.batch.slice(0, applied.length).map((request, at) => {
    if (!(at in applied)) return predicted[at] ?? NO_LEADER;
    if (isWrite(request) && !isEvaluated(request)) return applied[at];
    return resultOfEffects(predicted[at] ?? ANSWER_LOST, applied[at]);
  });
}
