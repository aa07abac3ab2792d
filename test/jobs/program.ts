/** A producer or worker in a process group of its own, since Celery and RQ start further processes. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { onTestFailed, onTestFinished } from 'vitest';

export interface Command {
  readonly words: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

const SHOWN_CHARACTERS = 4000;
/** Kills a process group when its own input ends. That also happens when the tests are interrupted. */
const REAPER = 'read -r _; kill -s KILL -- "-$0"';

/** It ends with the current test. If that fails, the end of its standard error is shown. */
export class Program {
  readonly exitCode: Promise<number | null>;
  errors = '';
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #reaper: ChildProcessWithoutNullStreams;

  constructor({ words, env }: Command, onLine: (line: string) => void = () => {}) {
    this.#child = spawn(words[0], words.slice(1), { env: { ...process.env, ...env }, detached: true });
    this.#reaper = spawn('sh', ['-c', REAPER, String(this.pid)], { detached: true });
    this.#child.on('exit', () => this.#reaper.stdin.end());
    this.exitCode = once(this.#child, 'close').then(([code]) => code);
    createInterface(this.#child.stdout).on('line', onLine);
    this.#child.stderr.on('data', (bytes) => {
      this.errors += bytes;
    });
    onTestFailed(() => console.error(`${words.join(' ')}\n${this.errors.slice(-SHOWN_CHARACTERS)}`));
    onTestFinished(() => this.kill());
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  send(line: string): void {
    this.#child.stdin.write(`${line}\n`);
  }

  async kill(): Promise<void> {
    this.#reaper.stdin.end();
    await this.exitCode;
  }
}
