/** Shows progress: a bar on a terminal, and elsewhere an occasional line, so that logs stay short. */
import ProgressBar from 'progress';
import { formatBytes, formatMs } from '../display/figures.ts';

const BAR = { total: 100, width: 24, complete: '#', incomplete: '.', renderThrottle: 0 };
const REDRAW_MS = 100;
const LINE_MS = 5000;

export class Progress {
  readonly #output: NodeJS.WriteStream;
  readonly #nowMs: () => number;
  #label = '';
  #beganMs = 0;
  #shownMs = 0;
  #notedMs = Number.NEGATIVE_INFINITY;
  #isDrawn = false;

  /** @param nowMs A monotonic clock. */
  constructor(output: NodeJS.WriteStream, nowMs: () => number = () => performance.now()) {
    this.#output = output;
    this.#nowMs = nowMs;
  }

  /** @param label The current phase. A new label restarts the estimate. */
  readonly show = (
    label: string,
    done: number,
    of: number,
    unit: 'bytes' | 'objects' | 'keys' | 'seconds' = 'bytes',
  ): void => {
    const now = this.#nowMs();
    if (label !== this.#label) {
      this.#label = label;
      this.#beganMs = now;
      // A phase that ends quickly prints nothing.
      this.#shownMs = now;
    }
    const isTerminal = this.#output.isTTY;
    if (now - this.#shownMs < (isTerminal ? REDRAW_MS : LINE_MS)) return;
    this.#shownMs = now;
    const share = of === 0 ? 1 : Math.min(1, done / of);
    const shown = Math.min(done, of);
    const amount =
      unit === 'bytes' ? `${formatBytes(shown)} of ${formatBytes(of)}` : `${shown} of ${of} ${unit}`;
    if (!isTerminal) {
      this.#output.write(`${label}: ${Math.floor(100 * share)}%, ${amount}\n`);
      return;
    }
    const leftMs = ((now - this.#beganMs) * (1 - share)) / share;
    const left = share === 0 ? '' : `, ${formatMs(1000 * Math.ceil(leftMs / 1000))} left`;
    const options = { ...BAR, curr: 100 * share, stream: this.#output };
    new ProgressBar(`${label} [:bar] :percent, ${amount}${left}`, options).render();
    this.#isDrawn = true;
  };

  /** Shows a line of text, for work whose total is not known. Elsewhere than on a terminal, the first comes at once. */
  note(text: string): void {
    const now = this.#nowMs();
    if (this.#output.isTTY) {
      // A line that wraps could not be erased.
      this.#output.write(`\r\x1b[K${text.slice(0, (this.#output.columns || 80) - 1)}`);
      this.#isDrawn = true;
    } else if (now - this.#notedMs >= LINE_MS) {
      this.#notedMs = now;
      this.#output.write(`${text}\n`);
    }
  }

  /** Erases the bar. */
  end(): void {
    if (this.#isDrawn) this.#output.write('\r\x1b[K');
    this.#isDrawn = false;
  }

  [Symbol.dispose](): void {
    this.end();
  }
}
