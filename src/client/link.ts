/**
 * A self-reconnecting connection: it dials a list of addresses in turn, logs in, selects a bucket, times out and retries.
 * It is for the tools, which send pipelines of RESP, also to Redis. Each adds its own retry policy.
 *
 * It uses callbacks and an injected network and clock, so the simulator can run it.
 */
import type { Address } from '../base/address.ts';
import type { Outcome } from '../base/errors.ts';
import { ClientError } from './client_error.ts';
import { CommandConnection, type CommandParts } from './command_connection.ts';
import { isTransient, reasonOf } from './error_reason.ts';
import type { ClientReply, OnItem } from './reply_reader.ts';
import type { ClientSeams } from './seams.ts';

export interface LinkOptions {
  /** Nodes of one cluster. Each new connection goes to the next one. */
  readonly addresses: readonly Address[];
  /** Timeout for connecting and logging in. */
  readonly dialMs: number;
  /** Timeout for the replies to one pipeline, which starts again while they keep coming. A hung node does not close its connections. */
  readonly replyMs: number;
  /** Whether to send `ERRORS CODES`. With `optional` the link does not wait for the reply. */
  readonly errorCodes: 'required' | 'optional' | 'off';
  /** Bounds the memory that a command's reply takes; see `ReplyReader`. */
  readonly arrayBytesMax?: (command: CommandParts) => number;
}

export interface Pipeline {
  /** At least one. */
  readonly commands: readonly CommandParts[];
  /** Omit it for commands that work in any bucket. */
  readonly bucket?: string | undefined;
  /** See `ReplyReader`. Each attempt begins at index 0. */
  readonly onItem?: OnItem | undefined;
}

export interface Failure {
  readonly ok: false;
  /**
   * Where the attempt failed. `setup` sends `ERRORS CODES` and `USE`. Only at `send` may the commands have been executed.
   */
  readonly stage: 'dial' | 'setup' | 'send';
  readonly error: ClientError;
  readonly isTimeout?: true;
}

export type Attempt = { readonly ok: true; readonly replies: ClientReply[] } | Failure;
type Done = (attempt: Attempt) => void;

export interface RetryPolicy {
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  /** Called after each attempt. A reply with a transient error counts as a failure. */
  readonly isFinal: (attempt: Attempt) => boolean;
  /** Receives the final attempt. */
  readonly done: Done;
  /** Called instead of `done` at the deadline, with the last error. */
  readonly onDeadline: (why: string) => void;
}

const RETRY_PAUSE_MS = 100;
/** Fewer may be the replies to the login, or to a few commands of a pipeline. */
const PROGRESS_BYTES = 4096;
const DEFAULT_BUCKET = 'default';

export class Link {
  readonly #options: LinkOptions;
  readonly #seams: ClientSeams;
  #connection: CommandConnection | null = null;
  #bucket = DEFAULT_BUCKET;
  #dials = 0;
  /** The transient error with which the node rejected this connection, such as "too many connections". */
  #rejection: string | null = null;

  constructor(options: LinkOptions, seams: ClientSeams) {
    this.#options = options;
    this.#seams = seams;
  }

  get isConnected(): boolean {
    return this.#connection !== null;
  }

  /** The address that was dialled last. */
  get address(): Address {
    const { addresses } = this.#options;
    return addresses[Math.max(0, this.#dials - 1) % addresses.length];
  }

  /** Sends the pipeline once, and connects first if necessary. Attempts may overlap only on an open connection. */
  attempt({ commands, bucket, onItem }: Pipeline, done: Done): void {
    this.#connect(done, (connection) => {
      const send = (): void => this.#send(connection, 'send', commands, done, onItem);
      // Send USE only to change buckets. A user of the default bucket may not be allowed to run USE.
      if (bucket === undefined || bucket === this.#bucket) send();
      else {
        this.#setUp(connection, ['USE', bucket], done, () => {
          this.#bucket = bucket;
          send();
        });
      }
    });
  }

  /** Sends the pipeline to one node after another, until the policy accepts an attempt or its deadline passes. */
  retry(pipeline: Pipeline, policy: RetryPolicy): void {
    this.attempt(pipeline, (raw) => {
      const attempt = failIfTransient(raw);
      if (policy.isFinal(attempt)) {
        policy.done(attempt);
        return;
      }
      this.close();
      const { clock } = this.#seams;
      if (clock.monotonicMs() < policy.deadlineMs)
        clock.after(RETRY_PAUSE_MS, () => this.retry(pipeline, policy));
      else policy.onDeadline(attempt.ok ? (firstError(attempt.replies) ?? '') : attempt.error.message);
    });
  }

  /** Fails the attempt in flight. The next attempt dials again. */
  close(): void {
    const connection = this.#connection;
    this.#connection = null;
    connection?.close();
  }

  #connect(fail: Done, next: (connection: CommandConnection) => void): void {
    if (this.#connection !== null) {
      next(this.#connection);
      return;
    }
    const { dialMs, errorCodes } = this.#options;
    this.#dials++;
    this.#bucket = DEFAULT_BUCKET;
    this.#rejection = null;
    const connection: CommandConnection = new CommandConnection(
      this.#seams,
      this.address,
      dialMs,
      (error) => {
        if (error !== null) {
          if (this.#connection === connection) this.#connection = null;
          fail({ ok: false, stage: 'dial', error });
        } else if (errorCodes === 'required')
          this.#setUp(connection, ['ERRORS', 'CODES'], fail, () => next(connection));
        else {
          if (errorCodes === 'optional') {
            connection.ask(['ERRORS', 'CODES'], (outcome) => {
              if (outcome.ok && outcome.value.type === 'error' && isTransient(outcome.value.text))
                this.#rejection = outcome.value.text;
            });
          }
          next(connection);
        }
      },
    );
    this.#connection = connection;
  }

  #setUp(connection: CommandConnection, command: CommandParts, fail: Done, next: () => void): void {
    this.#send(connection, 'setup', [command], (attempt) => {
      const refusal = attempt.ok ? firstError(attempt.replies) : undefined;
      if (refusal !== undefined)
        fail({ ok: false, stage: 'setup', error: new ClientError('REPLY', refusal) });
      else if (attempt.ok) next();
      else fail(attempt);
    });
  }

  #send(
    connection: CommandConnection,
    stage: Failure['stage'],
    commands: Pipeline['commands'],
    done: Done,
    onItem?: OnItem,
  ): void {
    const { replyMs, arrayBytesMax } = this.#options;
    const replies: ClientReply[] = [];
    let isOver = false;
    const end: Done = (attempt) => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      if (!attempt.ok) this.close();
      done(attempt);
    };
    let { receivedBytes } = connection;
    const onTimeout = (): void => {
      // A long reply on a slow link takes any time.
      if (
        connection.receivedBytes >= receivedBytes + PROGRESS_BYTES ||
        (onItem && connection.receivedBytes > receivedBytes)
      ) {
        receivedBytes = connection.receivedBytes;
        timer = this.#seams.clock.after(replyMs, onTimeout);
        return;
      }
      const error = new ClientError('CONNECTION', `no answer within ${replyMs} ms`);
      end({ ok: false, stage, error, isTimeout: true });
    };
    let timer = this.#seams.clock.after(replyMs, onTimeout);
    const onReply = (outcome: Outcome<ClientReply>): void => {
      if (outcome.ok) {
        if (replies.push(outcome.value) === commands.length) end({ ok: true, replies });
      } else if (this.#rejection === null) end({ ok: false, stage, error: outcome.error as ClientError });
      else end({ ok: false, stage: 'setup', error: new ClientError('CONNECTION', this.#rejection) });
    };
    connection.askAll(commands, onReply, arrayBytesMax, onItem);
  }
}

/** Whether the commands of a failed attempt may take effect anyway. */
export function isInDoubt(attempt: Attempt): attempt is Failure & { stage: 'send' } {
  if (attempt.ok || attempt.stage !== 'send') return false;
  return attempt.error.code === 'CONNECTION' || reasonOf(attempt.error.message) === 'unknown-outcome';
}

function failIfTransient(attempt: Attempt): Attempt {
  const text = attempt.ok ? errorTextsOf(attempt.replies).find(isTransient) : undefined;
  return text === undefined ? attempt : { ok: false, stage: 'send', error: new ClientError('REPLY', text) };
}

export function firstError(replies: readonly ClientReply[]): string | undefined {
  return errorTextsOf(replies)[0];
}

function errorTextsOf(replies: readonly ClientReply[]): string[] {
  return replies.filter((reply) => reply.type === 'error').map(({ text }) => text);
}
