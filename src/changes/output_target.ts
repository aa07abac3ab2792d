/** JSON Lines on standard output. A slow reader makes the stream wait. */
import { fdatasync, fstatSync } from 'node:fs';
import { promisify } from 'node:util';
import type { ChangeEvent } from '../backup/changes/event.ts';
import { toDiskError } from '../io/node/disk_error.ts';
import { LineEncoder } from './event_json.ts';
import type { Target } from './target.ts';

const NAME = 'standard output';

/** The reader of the pipe has ended, as `head` does. */
export class ReaderGone extends Error {}

export class OutputTarget implements Target {
  readonly #encoder = new LineEncoder();
  readonly #output: typeof process.stdout;

  constructor(output: typeof process.stdout) {
    this.#output = output;
    // Each write's callback gets the error too.
    output.on('error', () => {});
  }

  write(events: readonly ChangeEvent[]): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#output.write(this.#encoder.encode(events), (error?: NodeJS.ErrnoException | null) => {
        if (!error) resolve();
        else reject(error.code === 'EPIPE' ? new ReaderGone() : toDiskError('append', NAME, error));
      });
    });
  }

  async confirm(): Promise<void> {
    const { fd } = this.#output;
    if (!fstatSync(fd).isFile()) return;
    await promisify(fdatasync)(fd).catch((error: unknown) => {
      throw toDiskError('sync', NAME, error);
    });
  }

  async close(): Promise<void> {}
}
