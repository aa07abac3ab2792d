/** Shows the progress of long work as the command line does, but seldom: a campaign runs for hours, and logs must stay short. */
import { Progress } from '../../src/cli/progress.ts';

type ProgressOutput = { readonly isTTY?: boolean; write(text: string): unknown };

const REDRAW_MS = 500;
const LINE_MS = 60_000;

export class ProgressLine {
  readonly #progress: Progress;
  readonly #nowMs: () => number;
  readonly #everyMs: number;
  #shownAtMs: number;

  /**
   * @param nowMs Monotonic.
   * @param lineMs The time between two lines, without a terminal.
   */
  constructor(
    output: ProgressOutput = process.stderr,
    nowMs: () => number = () => globalThis.performance.now(),
    lineMs = LINE_MS,
  ) {
    this.#progress = new Progress(output as NodeJS.WriteStream, () => this.#shownAtMs);
    this.#everyMs = output.isTTY ? REDRAW_MS : lineMs;
    this.#nowMs = nowMs;
    this.#shownAtMs = nowMs();
  }

  /** @param describe Called when it is time to show something. */
  show(describe: () => string): void {
    const nowMs = this.#nowMs();
    if (nowMs - this.#shownAtMs < this.#everyMs) return;
    this.#shownAtMs = nowMs;
    this.#progress.note(describe());
  }

  /** Clears the line on a terminal. Call it before printing other text, and at the end. */
  end(): void {
    this.#progress.end();
  }
}
