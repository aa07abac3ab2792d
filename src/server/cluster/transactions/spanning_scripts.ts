/** Counts the scripts that this node has run across shards, so that an operator can find them and give their keys a tag. */

import { isEvaluated, type Request } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { digestOf } from '../../../script/libraries/redis.ts';

/** An application that builds its scripts from data has ever new ones. The least recently run are dropped. */
const DIGESTS_MAX = 256;
const SHOWN_MAX = 16;

export class SpanningScripts {
  count = 0;
  /** Least recently run first. */
  readonly #runs = new Map<string, number>();
  readonly #digests = new WeakMap<Uint8Array, string>();
  readonly #requests = new WeakSet<Request>();

  /** A request that needs several shards has got its result. */
  add(request: Request, result: Result): void {
    const hasRun = result.type !== 'error' || result.code === 'invalid' || result.code === 'aborted';
    if (!isEvaluated(request) || !hasRun) return;
    this.#requests.add(request);
    const scripts =
      request.type === 'script' ? [request] : request.steps.filter((step) => step.type === 'script');
    this.count += Math.max(1, scripts.length);
    for (const script of scripts) {
      const digest = this.#digests.get(script.source) ?? digestOf(script.source);
      const runs = this.#runs.get(digest) ?? 0;
      this.#requests.add(script);
      this.#digests.set(script.source, digest);
      this.#runs.delete(digest);
      this.#runs.set(digest, runs + 1);
    }
    for (const oldest of this.#runs.keys()) {
      if (this.#runs.size <= DIGESTS_MAX) break;
      this.#runs.delete(oldest);
    }
  }

  has(request: Request): boolean {
    return this.#requests.has(request);
  }

  /** The most frequent ones, as `digest=runs,...`. */
  describe(): string {
    const sorted = [...this.#runs].sort(([, one], [, other]) => other - one);
    return sorted
      .slice(0, SHOWN_MAX)
      .map((pair) => pair.join('='))
      .join(',');
  }
}
