/**
 * Runs of scripts at the leader, in order of arrival. Each is evaluated (`forecast.ts`) and its effects are proposed at once. After
 * a slice of time the queue gives way, so that many slow scripts do not keep heartbeats from leaving.
 */
import { toError } from '../base/errors.ts';
import { Queue } from '../base/queue.ts';
import { maybe } from '../base/rare.ts';
import type { Timer } from '../io/clock.ts';
import { resultOfEffects } from '../kv/evaluation.ts';
import { type Evaluated, errorResult, type Result, type Write } from '../kv/request.ts';
import { answerBytes, outcomeOfOne, type RunDone, type RunOutcome } from '../kv/run.ts';
import { entryTimeOf } from '../kv/write_codec.ts';
import type { Term } from '../log/entry.ts';
import { Forecast } from './forecast.ts';
import { NOT_LEADER } from './proposals.ts';
import type { ReplicaOptions } from './replica_options.ts';

export interface ScriptQueueOptions extends ReplicaOptions {
  /** Why this node runs no script now; null: it does. */
  readonly refusal: () => Result | null;
  readonly term: () => Term;
  readonly timeMs: () => number;
  readonly propose: (write: Write, timeMs: number, done: RunDone) => void;
}

interface Waiting {
  readonly run: readonly Evaluated[];
  readonly done: RunDone;
  readonly deadlineMs: number;
}

const SLICE_MS = 10;
/** A run ends early when its answers are longer. */
const RUN_BYTES = 1024 * 1024;
const OVERLOADED = errorResult('overloaded', 'overloaded: too many scripts wait');

export class ScriptQueue {
  readonly #options: ScriptQueueOptions;
  readonly #forecast: Forecast;
  readonly #waiting = new Queue<Waiting>();
  #pause: Timer | null = null;

  constructor(options: ScriptQueueOptions) {
    this.#options = options;
    this.#forecast = new Forecast(options);
  }

  get isIdle(): boolean {
    return this.#waiting.size === 0;
  }

  /** `done` as in `Replica.execute`. */
  add(run: readonly Evaluated[], done: RunDone): void {
    const { clock, answerTimeoutMs } = this.#options;
    if (this.isIdle) clock.later(this.#work);
    this.#waiting.push({ run, done, deadlineMs: clock.monotonicMs() + answerTimeoutMs / 2 });
  }

  /** Entries have been applied: memory may be freed. */
  onApplied(): void {
    this.#forecast.dropIfStale(this.#options.term());
  }

  stop(): void {
    this.#pause?.cancel();
    while (!this.isIdle) this.#waiting.shift()?.done({ results: [], refusal: NOT_LEADER });
  }

  readonly #work = (): void => {
    const { clock, onFailure } = this.#options;
    const untilMs = clock.monotonicMs() + SLICE_MS;
    const isTimeUp = (): boolean => clock.monotonicMs() >= untilMs || maybe('slow-script');
    try {
      for (let next = this.#waiting.shift(); next !== null; next = this.#waiting.shift()) {
        if (clock.monotonicMs() > next.deadlineMs)
          next.done({ results: next.run.map(() => OVERLOADED), refusal: null });
        else this.#carryOut(next, isTimeUp);
        if (isTimeUp()) break;
      }
      if (!this.isIdle) this.#pause = clock.after(0, this.#work);
    } catch (error) {
      onFailure(toError(error));
    }
  };

  /** Proposes a prefix of the run. The entries are consecutive: when one is lost, so are those after it. */
  #carryOut({ run, done }: Waiting, isTimeUp: () => boolean): void {
    const { refusal, term, propose, upgradeRefusal } = this.#options;
    const outcomes = new OutcomesInOrder(done);
    let count = 0;
    let bytes = 0;
    do {
      const at = count++;
      const timeMs = entryTimeOf(this.#options.timeMs());
      const evaluated = refusal() ?? this.#forecast.evaluate(run[at], term(), timeMs);
      const effects = 'type' in evaluated ? evaluated : (upgradeRefusal?.(evaluated.write) ?? evaluated);
      if ('type' in effects) outcomes.set(at, outcomeOfOne(run[at], effects));
      else {
        bytes += answerBytes(effects.result);
        propose(effects.write, timeMs, (outcome) =>
          outcomes.set(at, {
            ...outcome,
            results: outcome.results.map((applied) => resultOfEffects(effects.result, applied)),
          }),
        );
      }
      // One that has its outcome already was not proposed.
    } while (count < run.length && !outcomes.has(count - 1) && bytes <= RUN_BYTES && !isTimeUp());
    outcomes.set(count, { results: [], refusal: null });
  }
}

/** Joins the outcomes of single requests into that of their run, which ends at the first one without a result. */
class OutcomesInOrder {
  readonly #outcomes: RunOutcome[] = [];
  readonly #results: Result[] = [];
  #done: RunDone | null;

  constructor(done: RunDone) {
    this.#done = done;
  }

  has(at: number): boolean {
    return this.#outcomes[at] !== undefined;
  }

  set(at: number, outcome: RunOutcome): void {
    this.#outcomes[at] = outcome;
    for (let done = this.#done; done !== null && this.has(this.#results.length); done = this.#done) {
      const {
        results: [result],
        refusal,
      } = this.#outcomes[this.#results.length];
      if (result !== undefined) this.#results.push(result);
      else {
        this.#done = null;
        done({ results: this.#results, refusal });
      }
    }
  }
}
