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
import { answerBytes, isUnavailable, type RunDone } from '../kv/run.ts';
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
    const { refusal, term, propose } = this.#options;
    const results: Result[] = [];
    /** One for this call, and one for each proposal under way. */
    let open = 1;
    const close = (): void => {
      if (--open > 0) return;
      const count = results.findLastIndex((result) => !isUnavailable(result)) + 1;
      done({ results: results.slice(0, count), refusal: results[count] ?? null });
    };
    let bytes = 0;
    for (const [at, request] of run.entries()) {
      const timeMs = entryTimeOf(this.#options.timeMs());
      const effects = refusal() ?? this.#forecast.evaluate(request, term(), timeMs);
      if ('type' in effects) {
        results[at] = effects;
        break;
      }
      open++;
      propose(effects.write, timeMs, (outcome) => {
        results[at] = outcome.refusal ?? resultOfEffects(effects.result, outcome.results[0]);
        close();
      });
      bytes += answerBytes(effects.result);
      // A result at this point is a refusal.
      if (results[at] !== undefined || bytes > RUN_BYTES || isTimeUp()) break;
    }
    close();
  }
}
