/** INFO's section Errorstats: the error replies by their first word. */

import type { Fields } from '../fields.ts';

/** A script can reply with any word. */
const CODES_MAX = 128;

export class ErrorCounts {
  readonly #counts = new Map<string, number>();

  /** @param start The beginning of the reply. */
  add(start: string): void {
    const code = /^\w+(?=\s)/.exec(start)?.[0] ?? 'ERR';
    const count = this.#counts.get(code) ?? 0;
    if (count > 0 || this.#counts.size < CODES_MAX) this.#counts.set(code, count + 1);
  }

  fields(): Fields {
    return Object.fromEntries(
      [...this.#counts].map(([code, count]) => [`errorstat_${code}`, `count=${count}`]),
    );
  }
}
