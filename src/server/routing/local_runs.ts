/** Executes runs on this node's replica, for its own clients and for peers that forward theirs. */
import { isWrite } from '../../kv/operation.ts';
import type { Request } from '../../kv/request.ts';
import type { Run, RunDone } from '../../kv/run.ts';
import { LargeWrites } from './large_writes.ts';
import { type Requester, STOPPING } from './router_job.ts';
import type { RouterOptions } from './router_options.ts';
import { upgradeRefusal } from './run_frames.ts';

export class LocalRuns {
  readonly #options: RouterOptions;
  /** Queues large writes from peers. Sharing the queue of this node's clients could make two nodes wait for each other. */
  readonly #largeWrites: LargeWrites;

  constructor(options: RouterOptions) {
    this.#options = options;
    // Allow half of the timeout, because the forwarding peer's timeout is already running.
    this.#largeWrites = new LargeWrites(options.clock, options.timeouts.answerMs / 2);
  }

  /** Proposes only writes that every member understands: an unknown entry would stop that member. */
  execute(run: Run, done: RunDone, requester: Requester | null = null): void {
    const { replica, earliestMember } = this.#options;
    const earliest = earliestMember();
    const isRefused = (request: Request): boolean =>
      isWrite(request) && upgradeRefusal(request, earliest) !== null;
    const end = earliest === null ? -1 : run.findIndex(isRefused);
    const refusal = end === 0 ? upgradeRefusal(run[0], earliest) : null;
    if (refusal !== null) done({ results: [refusal], refusal: null });
    else replica.execute(end < 0 ? run : run.slice(0, end), done, requester);
  }

  /** A run that this node cannot execute returns to the peer. It is never forwarded again, so runs cannot loop. */
  executeForPeer(run: Run, done: RunDone): void {
    if (!this.#options.replica.isLeader || !LargeWrites.isLarge(run)) {
      this.execute(run, done);
      return;
    }
    this.#largeWrites.add(run, {
      start: (release) =>
        this.execute(run, (outcome) => {
          release();
          done(outcome);
        }),
      refuse: (why) =>
        done(
          why === STOPPING ? { results: [], refusal: why } : { results: run.map(() => why), refusal: null },
        ),
    });
  }

  stop(): void {
    this.#largeWrites.stop(STOPPING);
  }
}
