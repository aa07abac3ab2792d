/** A running `envelopedb changes`. It ends with the current test. */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { onTestFinished } from 'vitest';
import { eventually, ProcessCluster } from './cluster.ts';

export interface ChangesEnding {
  readonly code: number | null;
  readonly errors: string;
}

export class ChangesProcess {
  /** Its standard error. */
  errors = '';
  /** Nothing reads its standard output, unless the test does. */
  readonly child: ChildProcessByStdio<null, Readable, Readable>;
  readonly ended: Promise<ChangesEnding>;

  /** @param command Node and its arguments. */
  constructor(
    words: readonly string[],
    env = process.env,
    command = [process.execPath, ...ProcessCluster.program],
  ) {
    const [node, ...program] = command;
    this.child = spawn(node, [...program, 'changes', ...words], { env, stdio: ['ignore', 'pipe', 'pipe'] });
    this.child.stderr.on('data', (bytes) => {
      this.errors += bytes;
    });
    this.ended = Promise.all([once(this.child, 'exit'), once(this.child.stderr, 'close')]).then(
      ([[code]]) => ({
        code,
        errors: this.errors,
      }),
    );
    onTestFinished(async () => void (await this.end('SIGKILL')));
  }

  async says(text: string): Promise<void> {
    await eventually(text, 120_000, async () => {
      if (this.errors.includes(text)) return true;
      if (this.child.exitCode !== null) throw new Error(`the stream has ended: ${this.errors}`);
      return null;
    });
  }

  end(signal: 'SIGTERM' | 'SIGINT' | 'SIGKILL'): Promise<ChangesEnding> {
    this.child.kill(signal);
    return this.ended;
  }
}

export function runChanges(...words: readonly string[]): Promise<ChangesEnding> {
  return new ChangesProcess(words).ended;
}
