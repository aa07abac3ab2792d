/**
 * Writes that take effect once, whatever happens to connections and leaders: each has a number in a session of the cluster,
 * and is repeated under it, at one node after the other, until an answer comes. By callbacks, over the seams.
 *
 * One write at a time is under way; those that wait are sent in the order in which they were asked.
 *
 * A session expires when it is not used. Another is opened then, and what was certainly not carried out in the old one is
 * sent there. Of a write that was sent and never answered nobody can tell any more: it is reported and not repeated.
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

/** A session that was idle for this part of its time is left to expire: what is sent then should not find it gone. */
const IDLE_PART_MAX = 0.5;
const POLICY = { dialMs: 5000, replyMs: 5000, errorCodes: 'optional' } as const;

interface Job {
  readonly parts: CommandParts;
  readonly done: (outcome: Outcome<ClientReply>) => void;
}

interface Answer {
  readonly reply: ClientReply;
  /** Why an attempt before this one may have been carried out all the same; null: none was. */
  readonly doubt: string | null;
}

export class OnceWriter {
  readonly #options: OnceWriterOptions;
  readonly #seams: ClientSeams;
  readonly #link: Link;
  readonly #jobs = new Queue<Job>();
  #isBusy = false;
  #session: number | null = null;
  /** Of the last write in the session. */
  #number = 0;
  /** When the session was last known to be used. */
  #usedAtMs = 0;
  /** Told when all is done; null: it is not to be closed. */
  #onClosed: (() => void)[] | null = null;
  /** All is done, and whoever waited for it has been told. */
  #isClosed = false;

  constructor(options: OnceWriterOptions, seams: ClientSeams) {
    this.#options = options;
    this.#seams = seams;
    this.#link = new Link({ ...POLICY, addresses: options.addresses }, seams);
  }

  /**
   * @param parts A command that writes, as `SESSION DO` takes it.
   * @param done Told the answer, be it an error of the server; ClientError `CONNECTION` when none came in time, or before the
   * session expired: the write may or may not take effect; `CLOSED`: it was not sent.
   */
  write(parts: CommandParts, done: Job['done']): void {
    if (this.#onClosed !== null) {
      done({ ok: false, error: new ClientError('CLOSED', 'not sent: the client was closed') });
      return;
    }
    this.#jobs.push({ parts, done });
    this.#next();
  }

  /** When all writes have been answered, ends the session, as far as a node can be reached, and the connection. */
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

  /** An answer that was lost leaves a session behind that nobody uses, and that expires. */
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
        // A denial says nothing about an earlier attempt.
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

  /** Tries only once, since the session expires anyway. */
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
