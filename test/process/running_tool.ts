/** A run of `envelopedb` that goes on beside a test or a benchmark. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { eventually, ProcessCluster } from './cluster.ts';

export class RunningTool {
  /** Its standard output and standard error. */
  output = '';
  readonly #name: string;
  readonly #child: ChildProcess;
  readonly #closed: Promise<unknown>;

  constructor(words: readonly string[], env = process.env) {
    this.#name = words[0];
    this.#child = spawn(process.execPath, [...ProcessCluster.program, ...words], {
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.#closed = once(this.#child, 'close');
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.on('data', (bytes) => {
        this.output += bytes;
      });
    }
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  async says(text: string, withinMs = 60_000): Promise<void> {
    await eventually(text, withinMs, async () => {
      if (this.output.includes(text)) return true;
      this.assertRunning();
      return null;
    });
  }

  assertRunning(): void {
    if ((this.#child.exitCode ?? this.#child.signalCode) !== null)
      throw new Error(`envelopedb ${this.#name} has ended: ${this.output}`);
  }

  /** Waits until it ends by itself. Returns the exit code. */
  async ended(): Promise<number | null> {
    await this.#closed;
    return this.#child.exitCode;
  }

  /** Returns the exit code. */
  async end(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<number | null> {
    this.#child.kill(signal);
    return await this.ended();
  }
}
