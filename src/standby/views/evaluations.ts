/** Runs a standby's transactions and scripts in slices, a few at a time. */

import { Queue } from '../../base/queue.ts';
import { failedEvaluation, type ScriptOptions } from '../../kv/evaluation/evaluation.ts';
import { damageGuard } from '../../kv/reads/stepped_reads.ts';
import type { Evaluated, Transaction } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { Slices } from '../../kv/slices.ts';
import { cancel } from '../../kv/work.ts';
import { KILL_AFTER_MS, KILLED } from '../../replica/mixed_batches.ts';
import { orDefect, type ShardCalls, type Task } from '../../server/cluster/shards/shard_calls.ts';
import { evaluateOnView } from './evaluate_on_view.ts';
import type { View } from './view.ts';

/** Each may build a large answer, and takes a slice of each turn. */
const RUNNING_MAX = 4;
const WAIT_MS = 1;

interface Running {
  readonly view: View;
  readonly request: Transaction | Evaluated;
  readonly slices: Slices<Result>;
  /** Set when it was ended from outside. */
  ending: Result | null;
}

export class Evaluations {
  readonly #options: ScriptOptions;
  readonly #calls: ShardCalls;
  readonly #running = new Set<Running>();
  readonly #waiting = new Queue<() => void>();

  constructor(options: ScriptOptions, calls: ShardCalls) {
    this.#options = options;
    this.#calls = calls;
  }

  get isIdle(): boolean {
    return this.#running.size === 0;
  }

  get isFull(): boolean {
    return this.#running.size >= RUNNING_MAX;
  }

  /** Call it only while `isFull`. */
  awaitRoom(resume: () => void): void {
    this.#waiting.push(resume);
  }

  /** `done` may be called before this returns. */
  run(view: View, request: Running['request'], done: (result: Result) => void): void {
    const slices = new Slices(evaluateOnView(view, request, this.#options));
    const running: Running = { view, request, slices, ending: null };
    view.hold();
    this.#running.add(running);
    this.#calls.start(orDefect(this.#drive(running), 'script'), (result) => {
      cancel(slices.work);
      this.#running.delete(running);
      view.release();
      if (this.#waiting.size > 0) this.#calls.pause(0, this.#resume);
      done(result);
    });
  }

  /** Ends those whose copy is closed, before its stores are. */
  review(): void {
    for (const running of this.#running) {
      const refusal = running.view.parts.refusal();
      if (refusal !== null) end(running, refusal);
    }
  }

  /** SCRIPT KILL. It spares the scripts that end soon, as at a leader. */
  *kill(): Task<Result> {
    const scripts = [...this.#running].filter(({ request }) => request.type !== 'transaction');
    if (scripts.length > 0) yield { pauseMs: KILL_AFTER_MS };
    const slow = scripts.filter((running) => this.#running.has(running));
    for (const running of slow) end(running, failedEvaluation(running.request, KILLED));
    return { type: 'flag', value: slow.length > 0 };
  }

  *#drive(running: Running): Task<Result> {
    const { view, slices } = running;
    const guarded = damageGuard(view.system.machine.onDamage);
    while (running.ending === null) {
      const result = guarded(() => {
        const next = slices.next();
        return next === 'unfinished' ? null : next;
      });
      if (result !== null) return result;
      yield { pauseMs: slices.isWaiting ? WAIT_MS : 0 };
    }
    return running.ending;
  }

  readonly #resume = (): void => {
    if (this.isFull) return;
    // Once the node has stopped, a pause ends at once, and the calls would nest.
    do this.#waiting.shift()?.();
    while (this.#calls.isStopped && this.#waiting.size > 0);
    if (this.#waiting.size > 0) this.#calls.pause(0, this.#resume);
  };
}

function end(running: Running, why: Result): void {
  running.ending ??= why;
  cancel(running.slices.work);
}
