/** Writes lines to a stream whose reader may quit early, such as `head` or a pager. */
import type { Writable } from 'node:stream';

/** Output is buffered up to this size. */
const CHUNK_CHARACTERS = 32 * 1024;

export class Printer {
  readonly #stream: Writable;
  #pending = '';
  #isRead = true;
  #failure: Error | null = null;

  constructor(stream: Writable) {
    this.#stream = stream;
    stream.on('error', this.#onError);
  }

  /** Returns false once the reader has quit. Throws any other stream error. */
  async line(text: string): Promise<boolean> {
    this.#pending += `${text}\n`;
    if (this.#pending.length >= CHUNK_CHARACTERS) await this.#flush();
    return this.#isRead;
  }

  async end(): Promise<void> {
    await this.#flush();
  }

  async #flush(): Promise<void> {
    const text = this.#pending;
    this.#pending = '';
    if (!this.#isRead) return;
    await new Promise<void>((resolve) => {
      this.#stream.write(text, (error) => {
        if (error) this.#onError(error);
        resolve();
      });
    });
    if (this.#failure !== null) throw this.#failure;
  }

  readonly #onError = (error: NodeJS.ErrnoException): void => {
    this.#isRead = false;
    if (error.code !== 'EPIPE') this.#failure = error;
  };
}
