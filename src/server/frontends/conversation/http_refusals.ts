/** Logs refused HTTP requests at most once a minute, since a web page can send thousands. */
import type { Connection } from '../../../io/network.ts';
import type { NodeOptions } from '../../options/node_options.ts';

const PAUSE_MS = 60_000;

export class HttpRefusals {
  readonly #options: Pick<NodeOptions, 'id' | 'clock' | 'logger'>;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  /** Refusals since the last log line. */
  #unlogged = 0;

  constructor(options: NodeOptions) {
    this.#options = options;
  }

  readonly onRefused = (connection: Connection): void => {
    const { id, clock, logger } = this.#options;
    this.#unlogged++;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#loggedAtMs + PAUSE_MS) return;
    const why = 'a browser or another HTTP client sent a request to this port; nothing of it was carried out';
    const fields = { node: id, from: connection.remote, refused: this.#unlogged, why };
    logger.log('warn', 'http-refused', fields);
    this.#loggedAtMs = nowMs;
    this.#unlogged = 0;
  };
}
