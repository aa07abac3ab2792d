/**
 * A workspace is the scratch state of one running task. Workspace 0 serves tasks that finish within a turn. Each `TaskQueue` has two
 * more.
 */
import { Beam } from './beam.ts';

export const THREADS_MAX = 16;
export const WORKSPACES_MAX = 3 + 2 * THREADS_MAX;
/** A task pauses after about this many nanoseconds of work. Work is estimated, never timed. */
export const STEP_WORK = 250_000;

export class Workspace {
  readonly number: number;
  readonly beam = new Beam();
  /** A node was visited if its byte equals `mark`. */
  visited = new Uint8Array(0);
  mark = 0;
  /** The link lists that a walk reads together. With four it waits less for memory, and computes few needless distances. */
  readonly expanded = new Int32Array(4);
  /** Takes the words that are read only to bring them into the processor's cache. */
  touched = 0;
  /** Work done since the last pause. */
  work = 0;

  constructor(number: number) {
    this.number = number;
  }

  /** Returns true, and resets the count, when the task has done `STEP_WORK` of work since its last pause. */
  mustPause(): boolean {
    if (this.work < STEP_WORK) return false;
    this.work = 0;
    return true;
  }

  /** Takes the next `marks` marks, which no byte of `visited` reaches yet. Returns the first; `mark` is the last. */
  forgetVisits(nodes: number, marks = 1): number {
    if (nodes > this.visited.length) this.visited = new Uint8Array(Math.ceil(nodes * 1.25));
    if (this.mark + marks > 255) {
      this.visited.fill(0);
      this.mark = 0;
    }
    this.mark += marks;
    return this.mark - marks + 1;
  }
}
