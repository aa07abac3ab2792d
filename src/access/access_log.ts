/** The latest access denials, for `ACL LOG`. They also go to the node's log, at most once a second. */
import type { Clock } from '../io/clock.ts';
import type { Logger } from '../io/logger.ts';

const ENTRIES_MAX = 128;
const PAUSE_MS = 1000;

export interface Refused {
  readonly reason: 'auth' | 'command' | 'key' | 'bucket' | 'channel';
  readonly context: 'toplevel' | 'multi' | 'lua';
  readonly object: string;
  readonly username: string;
}

export interface AccessEntry extends Refused {
  readonly id: number;
  readonly count: number;
  /** Describes the denied connection, in the format of `CLIENT INFO`. */
  readonly client: string;
  readonly firstMs: number;
  readonly lastMs: number;
}

export class AccessLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** The logged denials, oldest first. Repeats of the same denial are counted in one entry. */
  readonly #entries = new Map<string, AccessEntry>();
  #nextId = 0;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  #unlogged = 0;

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Newest first. */
  get entries(): AccessEntry[] {
    return [...this.#entries.values()].reverse();
  }

  add(refused: Refused, from: string, client: string): void {
    const { reason, context, object, username } = refused;
    const name = [reason, context, object, username].join('\n');
    const lastMs = Math.floor(this.#clock.wallMs());
    const before = this.#entries.get(name) ?? { ...refused, id: this.#nextId++, count: 0, firstMs: lastMs };
    this.#entries.delete(name);
    this.#entries.set(name, { ...before, count: before.count + 1, client, lastMs });
    const [oldest] = this.#entries.keys();
    if (this.#entries.size > ENTRIES_MAX) this.#entries.delete(oldest);
    this.#unlogged++;
    if (this.#clock.monotonicMs() < this.#loggedAtMs + PAUSE_MS) return;
    this.#logger.log('warn', 'access-denied', {
      from,
      user: username,
      reason,
      object,
      refused: this.#unlogged,
    });
    this.#loggedAtMs = this.#clock.monotonicMs();
    this.#unlogged = 0;
  }

  clear(): void {
    this.#entries.clear();
  }
}
