/** Stops and resumes reading a client's connection, for the sessions of all protocols. */
import type { Connection } from '../../io/network.ts';

/** A session starts nothing more while its client leaves this many bytes of replies unread. */
export const UNREAD_BYTES_MAX = 16 * 1024 * 1024;
/** It stops reading while more input than this waits for earlier commands. */
export const WAITING_BYTES_MAX = 64 * 1024;

export class BackPressure {
  isPaused = false;
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  set(wanted: 'pause' | 'read'): void {
    if (this.isPaused === (wanted === 'pause')) return;
    this.isPaused = !this.isPaused;
    if (this.isPaused) this.#connection.pause();
    else this.#connection.resume();
  }
}
