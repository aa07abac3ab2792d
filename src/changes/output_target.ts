/** JSON Lines on standard output. A slow reader makes the stream wait. */
import { fdatasync, fstatSync, writeFileSync } from 'node:fs';
import { attempt, toDiskError } from '../io/node/disk_error.ts';
import type { Steps } from '../io/steps.ts';
import { LineEncoder } from './event_json.ts';
import type { StreamEvent } from './stream/event.ts';
import type { Target } from './target.ts';

const NAME = 'standard output';

/** The reader of the pipe has ended, as `head` does. */
export class ReaderGone extends Error {}

export class OutputTarget implements Target {
  readonly encoder = new LineEncoder();
  readonly #output: typeof process.stdout;
  readonly #isFile: boolean;

  constructor(output: typeof process.stdout) {
    this.#output = output;
    this.#isFile = fstatSync(output.fd).isFile();
    // Each write's callback gets the error too.
    output.on('error', () => {});
  }

  *write(events: readonly StreamEvent[]): Steps<void> {
    const lines = this.encoder.encode(events);
    // Node's stream for a file takes a short write, as on a full disk, for a whole one.
    if (this.#isFile) return attempt('append', NAME, () => writeFileSync(this.#output.fd, lines));
    yield (done) =>
      this.#output.write(lines, (error?: NodeJS.ErrnoException | null) => {
        if (!error) done(null);
        else done(error.code === 'EPIPE' ? new ReaderGone() : toDiskError('append', NAME, error));
      });
  }

  *confirm(): Steps<void> {
    if (!this.#isFile) return;
    yield (done) => fdatasync(this.#output.fd, (error) => done(error && toDiskError('sync', NAME, error)));
  }

  close(): void {}
}
