/** Executes runs on this node's replica, for its own clients and for peers that forward theirs. */
import { isWrite } from '../../kv/operation.ts';
import type { Request } from '../../kv/request.ts';
import type { Caller, Run, RunDone } from '../../kv/run.ts';
import { CALLER_GONE } from '../../replica/refusal.ts';
import { LargeWrites } from './large_writes.ts';
import { ForwardingCaller, LateRuns } from './late_runs.ts';
import { STOPPING } from './router_job.ts';
import type { RouterOptions } from './router_options.ts';
import { type Question, upgradeRefusal } from './run_frames.ts';

export class LocalRuns {
  readonly #options: RouterOptions;
  /** Queues large writes from peers. Sharing the queue of this node's clients could make two nodes wait for each other. */
  readonly #largeWrites: LargeWrites;
  readonly #late: LateRuns;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#late = new LateRuns(options.replica);
    // Allow half of the timeout, because the forwarding peer's timeout is already running.
    this.#largeWrites = new LargeWrites(options.clock, options.timeouts.answerMs / 2);
  }

  /** Proposes only writes that every member understands: an unknown entry would stop that member. */
  execute(run: Run, done: RunDone, caller: Caller | null): void {
    const { replica, earliestMember } = this.#options;
    const earliest = earliestMember();
    const isRefused = (request: Request): boolean =>
      isWrite(request) && upgradeRefusal(request, earliest) !== null;
    const end = earliest === null ? -1 : run.findIndex(isRefused);
    const refusal = end === 0 ? upgradeRefusal(run[0], earliest) : null;
    if (refusal !== null) done({ results: [refusal], refusal: null });
    else replica.execute(end < 0 ? run : run.slice(0, end), done, caller);
  }

  /** A run that this node cannot execute returns to the peer. It is never forwarded again, so runs cannot loop. */
  executeForPeer(frame: Question, run: Run, done: RunDone): void {
    if (frame.kind === 'run' && frame.abandoned !== undefined) this.#late.onFence(frame.abandoned);
    const term = frame.kind === 'run' ? frame.term : undefined;
    const caller = term === undefined ? null : new ForwardingCaller(this.#late, frame.id, term);
    if (!this.#options.replica.isLeader || !LargeWrites.isLarge(run)) {
      this.#executeUnlessLate(run, done, caller);
      return;
    }
    this.#largeWrites.add(run, {
      start: (release) => {
        const finish: RunDone = (outcome) => {
          release();
          done(outcome);
        };
        this.#executeUnlessLate(run, finish, caller);
      },
      refuse: (why) =>
        done(
          why === STOPPING ? { results: [], refusal: why } : { results: run.map(() => why), refusal: null },
        ),
    });
  }

  #executeUnlessLate(run: Run, done: RunDone, caller: Caller | null): void {
    if (caller?.hasGivenUp === true) done({ results: [], refusal: CALLER_GONE });
    else this.execute(run, done, caller);
  }

  stop(): void {
    this.#largeWrites.stop(STOPPING);
  }
}
