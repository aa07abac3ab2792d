/**
 * Exactly-once writes, using callbacks and an injected network and clock. Each write gets a number in a cluster session. It
 * is retried under that number, on one node after another, until a reply arrives. One write is in flight at a time; the
 * others wait in order.
 *
 * An idle session expires. The writer then opens a new one, and resends a write only if it was certainly not executed. A
 * write that was sent but never answered is reported as an unknown outcome.
 */

import type { Address } from '../base/address.ts';
import type { Outcome } from '../base/errors.ts';
import { Queue } from '../base/queue.ts';
import { ClientError } from './client_error.ts';
import type { CommandParts } from './command_connection.ts';
import { isDenied } from './error_reason.ts';
import { firstError, isInDoubt, Link } from './link.ts';
import type { ClientReply } from './reply_reader.ts';
import type { ClientSeams } from './seams.ts';

export interface OnceWriterOptions {
  readonly addresses: readonly Address[];
  readonly timeoutMs: number;
  readonly idleMs: number;
}

/** A session is replaced once it has been idle for this share of its lifetime, so that it cannot expire during a write. */
const IDLE_PART_MAX = 0.5;
const POLICY = { dialMs: 5000, replyMs: 5000, errorCodes: 'optional' } as const;

interface Job {
  readonly parts: CommandParts;
  readonly done: (outcome: Outcome<ClientReply>) => void;
}

interface Answer {
  readonly reply: ClientReply;
  /** The error of an earlier attempt that may have been executed, or null if there was none. */
  readonly doubt: string | null;
}

export class OnceWriter {
  readonly #options: OnceWriterOptions;
  readonly #seams: ClientSeams;
  readonly #link: Link;
  readonly #jobs = new Queue<Job>();
  #isBusy = false;
  #session: number | null = null;
  /** The number of the session's last write. */
  #number = 0;
  /** When the session was last known to be used. */
  #usedAtMs = 0;
  /** Callbacks that wait for `close` to finish. Null until `close` is called. */
  #onClosed: (() => void)[] | null = null;
  #isClosed = false;

  constructor(options: OnceWriterOptions, seams: ClientSeams) {
    this.#options = options;
    this.#seams = seams;
    this.#link = new Link({ ...POLICY, addresses: options.addresses }, seams);
  }

  /** @param done Receives the reply, which may be an error reply, or a ClientError as described at `OnceClient.write`. */
  write(parts: CommandParts, done: Job['done']): void {
    if (this.#onClosed !== null) {
      done({ ok: false, error: new ClientError('CLOSED', 'not sent: the client was closed') });
      return;
    }
    this.#jobs.push({ parts, done });
    this.#next();
  }

  /** Waits for pending writes, tries to close the session, and closes the connection. */
  close(done: () => void): void {
    if (this.#isClosed) {
      done();
      return;
    }
    if (this.#onClosed !== null) {
      this.#onClosed.push(done);
      return;
    }
    this.#onClosed = [done];
    this.#next();
  }

  #next(): void {
    if (this.#isBusy) return;
    const job = this.#jobs.shift();
    if (job !== null) {
      this.#isBusy = true;
      this.#write(job, this.#nowMs() + this.#options.timeoutMs);
    } else if (this.#onClosed !== null) {
      this.#isBusy = true;
      this.#endSession(() => {
        this.#link.close();
        this.#isClosed = true;
        for (const done of this.#onClosed ?? []) done();
      });
    }
  }

  #end({ done }: Job, outcome: Outcome<ClientReply>): void {
    this.#isBusy = false;
    done(outcome);
    this.#next();
  }

  #write(job: Job, deadlineMs: number): void {
    this.#useSession(deadlineMs, (opened) => {
      if (!opened.ok) {
        this.#end(job, opened);
        return;
      }
      const session = opened.value;
      const sentAtMs = this.#nowMs();
      const command = ['SESSION', 'DO', String(session), String(++this.#number), ...job.parts];
      this.#ask(command, deadlineMs, (outcome) => {
        if (!outcome.ok) {
          this.#end(job, outcome);
          return;
        }
        const { reply, doubt } = outcome.value;
        if (reply.type !== 'error' || !reply.text.startsWith(`ERR session ${session} is not open`)) {
          this.#usedAtMs = sentAtMs;
          this.#end(job, { ok: true, value: reply });
          return;
        }
        this.#session = null;
        if (doubt !== null) {
          const what = `session ${session} has expired before the write was answered`;
          const error = new ClientError('CONNECTION', `unknown outcome: ${what}: ${doubt}`);
          this.#end(job, { ok: false, error });
        } else if (this.#nowMs() >= deadlineMs) this.#end(job, this.#late(reply.text));
        else this.#write(job, deadlineMs);
      });
    });
  }

  /** Opens a session if needed. If the reply to SESSION OPEN is lost, the unused session expires. */
  #useSession(deadlineMs: number, done: (outcome: Outcome<number>) => void): void {
    const { idleMs } = this.#options;
    const sentAtMs = this.#nowMs();
    if (this.#session !== null && sentAtMs - this.#usedAtMs < idleMs * IDLE_PART_MAX) {
      done({ ok: true, value: this.#session });
      return;
    }
    this.#ask(['SESSION', 'OPEN', 'PX', String(idleMs)], deadlineMs, (outcome) => {
      if (!outcome.ok) {
        done(outcome);
        return;
      }
      const { reply } = outcome.value;
      if (reply.type !== 'integer') {
        const why = reply.type === 'error' ? reply.text : 'SESSION OPEN was not answered with a number';
        done({ ok: false, error: new ClientError('REPLY', why) });
        return;
      }
      this.#session = reply.value;
      this.#number = 0;
      this.#usedAtMs = sentAtMs;
      done({ ok: true, value: reply.value });
    });
  }

  /** Retries a command on one node after another until it gets a final reply. */
  #ask(parts: CommandParts, deadlineMs: number, done: (outcome: Outcome<Answer>) => void): void {
    let doubt: string | null = null;
    const pipeline = { commands: [parts] };
    this.#link.retry(pipeline, {
      deadlineMs,
      isFinal: (attempt) => {
        if (isInDoubt(attempt)) doubt = attempt.error.message;
        const error = attempt.ok ? firstError(attempt.replies) : attempt.error.message;
        // A denial is final only if no earlier attempt may have been executed.
        return isDenied(error ?? '') ? doubt === null : attempt.ok;
      },
      done: (attempt) => {
        const reply: ClientReply = attempt.ok
          ? attempt.replies[0]
          : { type: 'error', text: attempt.error.message };
        done({ ok: true, value: { reply, doubt } });
      },
      onDeadline: (why) => done(this.#late(why)),
    });
  }

  /** Sends SESSION CLOSE without retrying, since an unclosed session expires anyway. */
  #endSession(done: () => void): void {
    if (this.#session === null || !this.#link.isConnected) done();
    else this.#link.attempt({ commands: [['SESSION', 'CLOSE', String(this.#session)]] }, done);
  }

  #nowMs(): number {
    return this.#seams.clock.monotonicMs();
  }

  #late(why: string): Outcome<never> {
    const what = `not answered within ${this.#options.timeoutMs} ms: ${why}`;
    return { ok: false, error: new ClientError('CONNECTION', what) };
  }
}
