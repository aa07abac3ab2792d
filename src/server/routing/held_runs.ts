/**
 * The runs that peers have forwarded here and that are not answered yet. A run may wait for a long script or a long entry,
 * beyond the peer's timeout. So the peer regularly gets an empty part of the outcome, which restarts that timeout. The replica
 * alone then decides when the run fails, as for this node's own clients. Earlier versions ignore an empty part.
 */
import type { Timer } from '../../io/clock.ts';
import type { PeerFrame } from '../peers/peer_protocol.ts';
import type { RouterOptions } from './router_options.ts';
import type { Question } from './run_frames.ts';

/** The peer's timeout may be shorter than this node's. */
const INTERVAL_MS_MAX = 1000;
const INTERVALS_PER_TIMEOUT = 4;

export interface HeldRun {
  readonly frame: Question;
  readonly answer: (response: PeerFrame) => void;
  /** It has been here since before the last round of reports. */
  isOld: boolean;
}

export class HeldRuns {
  readonly #options: Pick<RouterOptions, 'clock' | 'timeouts' | 'replica'>;
  readonly #runs = new Set<HeldRun>();
  #timer: Timer | null = null;

  constructor(options: RouterOptions) {
    this.#options = options;
  }

  add(frame: Question, answer: HeldRun['answer']): HeldRun {
    const run = { frame, answer, isOld: false };
    // The outcome of a single request has no parts.
    if (frame.kind === 'run') this.#runs.add(run);
    if (this.#timer === null) this.#plan();
    return run;
  }

  delete(run: HeldRun): void {
    this.#runs.delete(run);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #plan(): void {
    const { clock, timeouts } = this.#options;
    const intervalMs = Math.min(INTERVAL_MS_MAX, timeouts.answerMs / INTERVALS_PER_TIMEOUT);
    this.#timer = clock.after(intervalMs, this.#report);
  }

  readonly #report = (): void => {
    this.#timer = null;
    for (const run of this.#runs) {
      const { group, id } = run.frame;
      if (run.isOld && this.#options.replica.isLeader)
        run.answer({ kind: 'outcome', group, id, results: [], refusal: null, isLast: false });
      run.isOld = true;
    }
    if (this.#runs.size > 0) this.#plan();
  };
}
