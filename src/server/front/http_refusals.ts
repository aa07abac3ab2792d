import type { Connection } from '../../io/network.ts';
import type { NodeOptions } from '../node_options.ts';

const PAUSE_MS = 60_000;

export class HttpRefusals {
  readonly #options: Pick<NodeOptions, 'id' | 'clock' | 'logger'>;
  #toldAtMs = Number.NEGATIVE_INFINITY;
  /** Refusals since the last log line. */
  #untold = 0;

  constructor(options: NodeOptions) {
    this.#options = options;
  }

  readonly onRefused = (connection: Connection): void => {
    const { id, clock, logger } = this.#options;
    this.#untold++;
    const nowMs = clock.monotonicMs();
    if (nowMs < this.#toldAtMs + PAUSE_MS) return;
    const why = 'a browser or another HTTP client sent a request to this port; nothing of it was carried out';
    const fields = { node: id, from: connection.remote, refused: this.#untold, why };
    logger.log('warn', 'http-refused', fields);
    this.#toldAtMs = nowMs;
    this.#untold = 0;
  };
}
