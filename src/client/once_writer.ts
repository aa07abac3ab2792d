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
import { CommandConnection, type CommandParts } from './command_connection.ts';
import type { ClientReply } from './reply_reader.ts';
import type { ClientSeams } from './seams.ts';

export interface OnceWriterOptions {
  readonly addresses: readonly Address[];
  readonly timeoutMs: number;
  readonly idleMs: number;
}

/** A session that was idle for this part of its time is left to expire: what is sent then should not find it gone. */
const IDLE_PART_MAX = 0.5;
const PAUSE_MS = 100;
/** A node that stands still does not close its connections. */
const ATTEMPT_MS = 5000;
/** After these a repetition makes sense: nothing was executed, or nobody can tell and the session can. */
const TRANSIENT_CODES = ['UNAVAILABLE ', 'OVERLOADED ', 'UNKNOWN '];
/** The same in the words of nodes that know no codes. */
export const TRANSIENT: readonly string[] = [
  'ERR no leader',
  'ERR the leader ',
  'ERR overloaded',
  'ERR too many connections',
  'ERR unknown outcome',
  'ERR the node is stopping',
  'ERR this node',
  'ERR what this node holds',
  'ERR leadership is being handed over',
  'ERR the disk of the leader has no space',
];

/** Of all refusals, the one that does not say that nothing was carried out; from nodes that know codes and from others. */
const UNKNOWN = /^(UNKNOWN |ERR unknown outcome)/;
const DENIED = /^(NOAUTH|WRONGPASS|NOPERM) /;

interface Job {
  readonly parts: CommandParts;
  readonly done: (outcome: Outcome<ClientReply>) => void;
}

interface Answer {
  readonly reply: ClientReply;
  /** Why an attempt before this one may have been carried out all the same; null: none was. */
  readonly unheard: string | null;
}

/** What became of one attempt. */
type Fate =
  | { readonly type: 'answered'; readonly reply: ClientReply }
  /** It never left. */
  | { readonly type: 'unsent'; readonly why: string }
  | { readonly type: 'unheard'; readonly why: string };

export class OnceWriter {
  readonly #options: OnceWriterOptions;
  readonly #seams: ClientSeams;
  readonly #jobs = new Queue<Job>();
  #isBusy = false;
  #connection: CommandConnection | null = null;
  #session: number | null = null;
  /** Of the last write in the session. */
  #number = 0;
  /** When the session was last known to be used. */
  #usedAtMs = 0;
  #dials = 0;
  /** Why the node takes no command by this connection, if it has said so. */
  #turnedAway: string | null = null;
  /** Told when all is done; null: it is not to be closed. */
  #onClosed: (() => void)[] | null = null;
  /** All is done, and whoever waited for it has been told. */
  #isClosed = false;

  constructor(options: OnceWriterOptions, seams: ClientSeams) {
    this.#options = options;
    this.#seams = seams;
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
        this.#disconnect();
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
        const { reply, unheard } = outcome.value;
        if (reply.type !== 'error' || !reply.text.startsWith(`ERR session ${session} is not open`)) {
          this.#usedAtMs = sentAtMs;
          this.#end(job, { ok: true, value: reply });
          return;
        }
        this.#session = null;
        if (unheard !== null) {
          const what = `session ${session} has expired before the write was answered`;
          const error = new ClientError('CONNECTION', `unknown outcome: ${what}: ${unheard}`);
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

  /** Repeats a command, at one node after the other, until it is answered. */
  #ask(parts: CommandParts, deadlineMs: number, done: (outcome: Outcome<Answer>) => void): void {
    let unheard: string | null = null;
    const attempt = (): void => {
      this.#attempt(parts, (fate) => {
        const isAnswer = fate.type === 'answered';
        // A denial says nothing about an earlier attempt.
        if (isAnswer && !isTransient(fate.reply) && (unheard === null || !DENIED.test(textOf(fate.reply)))) {
          done({ ok: true, value: { reply: fate.reply, unheard } });
          return;
        }
        const why = isAnswer ? textOf(fate.reply) : fate.why;
        if (fate.type === 'unheard' || UNKNOWN.test(why)) unheard = why;
        // Whatever was wrong with this node, another may do better.
        this.#disconnect();
        if (this.#nowMs() >= deadlineMs) done(this.#late(why));
        else this.#seams.clock.after(PAUSE_MS, attempt);
      });
    };
    attempt();
  }

  #attempt(parts: CommandParts, done: (fate: Fate) => void): void {
    this.#connect((connection) => {
      if (typeof connection === 'string') {
        done(
          DENIED.test(connection)
            ? { type: 'answered', reply: { type: 'error', text: connection } }
            : { type: 'unsent', why: connection },
        );
        return;
      }
      let isOver = false;
      const end = (fate: Fate): void => {
        if (isOver) return;
        isOver = true;
        patience.cancel();
        done(fate);
      };
      const patience = this.#seams.clock.after(ATTEMPT_MS, () =>
        end({ type: 'unheard', why: `no answer within ${ATTEMPT_MS} ms` }),
      );
      connection.ask(parts, (outcome) => {
        if (outcome.ok) end({ type: 'answered', reply: outcome.value });
        else {
          const { error } = outcome;
          const isUnsent = error instanceof ClientError && error.code === 'CLOSED';
          if (this.#turnedAway !== null) end({ type: 'unsent', why: this.#turnedAway });
          else end({ type: isUnsent ? 'unsent' : 'unheard', why: error.message });
        }
      });
    });
  }

  /** To the next node, if there is no connection; `done` is told why there is none. */
  #connect(done: (connection: CommandConnection | string) => void): void {
    if (this.#connection !== null) {
      done(this.#connection);
      return;
    }
    const { addresses } = this.#options;
    const address = addresses[this.#dials++ % addresses.length];
    const connection = new CommandConnection(this.#seams, address, ATTEMPT_MS, (error) => {
      if (error === null) {
        this.#connection = connection;
        this.#turnedAway = null;
        connection.ask(['ERRORS', 'CODES'], (outcome) => {
          if (outcome.ok && isTransient(outcome.value)) this.#turnedAway = textOf(outcome.value);
        });
        done(connection);
      } else done(error.message);
    });
  }

  #disconnect(): void {
    this.#connection?.close();
    this.#connection = null;
  }

  /** One attempt: it expires by itself. */
  #endSession(done: () => void): void {
    if (this.#session === null || this.#connection === null) done();
    else this.#attempt(['SESSION', 'CLOSE', String(this.#session)], done);
  }

  #nowMs(): number {
    return this.#seams.clock.monotonicMs();
  }

  #late(why: string): Outcome<never> {
    const what = `not answered within ${this.#options.timeoutMs} ms: ${why}`;
    return { ok: false, error: new ClientError('CONNECTION', what) };
  }
}

function isTransient(reply: ClientReply): boolean {
  if (reply.type !== 'error') return false;
  return [...TRANSIENT_CODES, ...TRANSIENT].some((start) => reply.text.startsWith(start));
}

function textOf(reply: ClientReply): string {
  return reply.type === 'error' ? reply.text : '';
}
