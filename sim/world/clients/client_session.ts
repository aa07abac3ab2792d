/**
 * The sessions of a simulated client that repeats its writes until they are answered, at whatever node, under the numbers
 * that they had at first: each must take effect once. When a session has expired the client opens another, and what was
 * sent in the old one and not answered stays of unknown outcome.
 */
import { TIME_MS_MAX } from '../../../src/kv/request.ts';
import type { Operation, OperationKind } from '../../check/history.ts';

/** A numbered write. */
export interface OnceWrite {
  readonly operation: Operation;
  readonly bucket: number;
  readonly words: readonly string[];
  /** The session whose number it has. */
  readonly session: string;
  /** How often it was sent. */
  attempts: number;
}

/** Of what a session is asked to do once; `exec` ends a transaction that is queued on a connection. */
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
/** As the server's window: a write that is this far behind the newest cannot be repeated any more. */
const WINDOW = 64;
const US_PER_MS = 1000;
const BACK_OFF_MS = 10;
const BACK_OFF_DOUBLINGS_MAX = 9;

export class ClientSession {
  readonly #idleMs: number;
  #id: string | null = null;
  #count = 0;
  /** A time before the session was last used. */
  #usedAtUs = 0;
  /** Sent and not answered, on connections that have ended or with an outcome that was not known: in order. */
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

  /** For how long to wait at most before asking again: longer each time, or repetitions alone would fill a slow log. */
  get backOffMsMax(): number {
    const attempts = Math.max(0, ...this.#unanswered.map((write) => write.attempts));
    return BACK_OFF_MS << Math.min(attempts, BACK_OFF_DOUBLINGS_MAX);
  }

  /** What opens one; asked for again when the answer was lost. */
  get opening(): readonly string[] {
    return ['SESSION', 'OPEN', 'PX', String(this.#idleMs)];
  }

  /** @param askedAtUs When it was asked for. */
  onOpened(id: string, askedAtUs: number): void {
    this.#id = id;
    this.#count = 0;
    this.#usedAtUs = askedAtUs;
  }

  /** A write of it was answered. */
  onUsed({ session, operation }: OnceWrite): void {
    if (session === this.#id) this.#usedAtUs = Math.max(this.#usedAtUs, operation.invokedAt);
  }

  /**
   * The server does not know the session of this write any more.
   *
   * @param skewMsMax By how much the servers' clocks may differ; null: by anything.
   * @returns why that is wrong; null: it has had the time to expire
   */
  onGone({ session }: OnceWrite, nowUs: number, skewMsMax: number | null): string | null {
    // Several of its writes may have been under way.
    if (session !== this.#id) return null;
    this.#id = null;
    const idleMs = (nowUs - this.#usedAtUs) / US_PER_MS;
    if (skewMsMax === null || idleMs >= this.#idleMs - skewMsMax) return null;
    return `session ${session} is gone ${idleMs} ms after it was used, and was to last ${this.#idleMs} ms`;
  }

  /** Null: it is asked without a number. */
  number(operation: Operation, bucket: number, words: readonly string[]): OnceWrite | null {
    if (this.#id === null || !ONCE.has(operation.kind)) return null;
    if (this.#idleMs < TIME_MS_MAX) operation.mayBeVoid = true;
    const numbered = ['SESSION', 'DO', this.#id, String(++this.#count), ...words];
    return { operation, bucket, words: numbered, session: this.#id, attempts: 1 };
  }

  /** It is to be asked again. */
  keep(write: OnceWrite): void {
    this.#unanswered.push(write);
  }

  /** What is to be asked again now, in order. */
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
