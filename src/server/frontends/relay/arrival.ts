/**
 * Keeps the stale reads of a proxy's client from going back in time when they change their node.
 *
 * An **arrival** names the node that has served the client's last stale read, and when those reads came to it from another one. A state
 * that is complete as of that time contains all that they saw elsewhere. The proxy only keeps the text, so no two clocks are compared.
 */

import type { StaleLevel } from '../../../kv/requests/request.ts';

export class Arrival {
  readonly text: string;
  readonly #ageMs: number;

  /**
   * @param last The text of the client's last arrival. Empty before its first stale read, which may be of any age.
   * @param runId Differs between nodes, and between the starts of one.
   */
  constructor(last: string, runId: string, nowMs: number) {
    const [id, time] = last.split(' ', 2);
    const isHere = id === runId && Number(time) <= nowMs;
    const atMs = last === '' ? Number.NEGATIVE_INFINITY : isHere ? Number(time) : nowMs;
    this.text = `${runId} ${atMs}`;
    this.#ageMs = nowMs - atMs;
  }

  /** The read level, with no state allowed from before the arrival. */
  limit(readLevel: StaleLevel): StaleLevel {
    return { ...readLevel, maxAgeMs: Math.min(readLevel.maxAgeMs, Math.floor(this.#ageMs)) };
  }
}
