/**
 * The session of a simulated client. The client retries each write at any node under its original number until it is
 * answered, and the write must take effect once. When the session expires, the client opens another; the outcome of its
 * unanswered writes stays unknown.
 */
import { TIME_MS_MAX } from '../../../../src/kv/requests/request.ts';
import type { Operation, OperationKind } from '../../../check/history.ts';

/** A write with a sequence number in a session, so that retries take effect only once. */
export interface OnceWrite {
  readonly operation: Operation;
  readonly bucket: number;
  readonly words: readonly string[];
  /** The session that numbered the write. */
  readonly session: string;
  /** How often it was sent. */
  attempts: number;
}

/** The operations that are sent in a session. `exec` is the EXEC of a queued transaction. */
const ONCE: ReadonlySet<OperationKind> = new Set([
  'set',
  'delete',
  'cas',
  'setnx',
  'increment',
  'append',
  'getset',
  'mset',
  'txn',
  'drop',
]);
/** The server accepts retries only for a session's most recent writes, up to this many. */
const WINDOW = 64;
const US_PER_MS = 1000;
const BACK_OFF_MS = 10;
const BACK_OFF_DOUBLINGS_MAX = 9;

export class ClientSession {
  readonly #idleMs: number;
  #id: string | null = null;
  #count = 0;
  /** A lower bound on when the server last saw the session in use. */
  #usedAtUs = 0;
  /** The writes to retry, in order: their connection ended or their outcome was unknown. */
  #unanswered: OnceWrite[] = [];

  constructor(idleMs: number) {
    this.#idleMs = idleMs;
  }

  get isOpen(): boolean {
    return this.#id !== null;
  }

  get hasUnanswered(): boolean {
    return this.#unanswered.length > 0;
  }

  /** The longest wait before a retry. It grows each time, or retries alone would fill a slow log. */
  get backOffMsMax(): number {
    const attempts = Math.max(0, ...this.#unanswered.map((write) => write.attempts));
    return BACK_OFF_MS << Math.min(attempts, BACK_OFF_DOUBLINGS_MAX);
  }

  /** The command that opens a session. */
  get opening(): readonly string[] {
    return ['SESSION', 'OPEN', 'PX', String(this.#idleMs)];
  }

  /** @param askedAtUs When SESSION OPEN was sent. */
  onOpened(id: string, askedAtUs: number): void {
    this.#id = id;
    this.#count = 0;
    this.#usedAtUs = askedAtUs;
  }

  /** Records that a write of the session was answered. */
  onUsed({ session, operation }: OnceWrite): void {
    if (session === this.#id) this.#usedAtUs = Math.max(this.#usedAtUs, operation.invokedAt);
  }

  /**
   * Handles a reply saying that the write's session has expired.
   *
   * @param skewMsMax The largest difference between the servers' clocks, or null if there is no bound.
   * @returns Why the session cannot have expired yet, or null if it can.
   */
  onGone({ session }: OnceWrite, nowUs: number, skewMsMax: number | null): string | null {
    // Several writes in flight may report the same expired session.
    if (session !== this.#id) return null;
    this.#id = null;
    const idleMs = (nowUs - this.#usedAtUs) / US_PER_MS;
    if (skewMsMax === null || idleMs >= this.#idleMs - skewMsMax) return null;
    return `session ${session} is gone ${idleMs} ms after it was used, and was to last ${this.#idleMs} ms`;
  }

  /** Gives the write the session's next sequence number. Returns null if it is sent outside a session. */
  number(operation: Operation, bucket: number, words: readonly string[]): OnceWrite | null {
    if (this.#id === null || !ONCE.has(operation.kind)) return null;
    if (this.#idleMs < TIME_MS_MAX) operation.mayBeVoid = true;
    const numbered = ['SESSION', 'DO', this.#id, String(++this.#count), ...words];
    return { operation, bucket, words: numbered, session: this.#id, attempts: 1 };
  }

  /** Queues the write for a retry. */
  keep(write: OnceWrite): void {
    this.#unanswered.push(write);
  }

  /** Removes and returns the writes to retry, in order. */
  takeUnanswered(): OnceWrite[] {
    const taken = this.#unanswered.slice(0, WINDOW >> 1);
    this.#unanswered = this.#unanswered.slice(taken.length);
    for (const write of taken) {
      write.attempts++;
      write.operation.isRepeated = true;
    }
    return taken;
  }
}
