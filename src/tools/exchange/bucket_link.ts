/** The connection for import and export. It retries everything, so send only reads and writes numbered in a session. */
import { type Address, formatAddress } from '../../base/address.ts';
import type { Outcome } from '../../base/errors.ts';
import { ClientError } from '../../client/client_error.ts';
import type { CommandParts } from '../../client/command_connection.ts';
import { isTransient } from '../../client/error_reason.ts';
import { type Attempt, type Failure, firstError, isInDoubt, Link, type Pipeline } from '../../client/link.ts';
import type { ClientReply, OnItem } from '../../client/reply_reader.ts';
import { type AccessOptions, type ClientSeams, seamsFor } from '../../client/seams.ts';
import { resultOf, type Steps } from '../../io/steps.ts';

export interface LinkOptions {
  /** Nodes of one cluster, tried in turn. */
  readonly addresses: readonly Address[];
  readonly bucket: string;
  readonly access: AccessOptions;
  /** Timeout for one pipeline, including all retries. */
  readonly timeoutMs: number;
  /** Set it for a Redis server, which has no such command. */
  readonly errorCodes?: 'off';
}

/** An attempt gets this share of the timeout, so that a hung node leaves time for the others. */
const ATTEMPT_SHARE = 1 / 4;

/** A range has as many members as were asked for, however long they are. The exporter asks for fewer if its page is larger. */
const RANGE_BYTES_MAX = 24 * 1024 * 1024;

function arrayBytesMax([verb]: CommandParts): number {
  return verb === 'LRANGE' || verb === 'XRANGE' ? RANGE_BYTES_MAX : Number.POSITIVE_INFINITY;
}

export class BucketLink {
  readonly #options: LinkOptions;
  readonly #clock: ClientSeams['clock'];
  readonly #link: Link;
  /** A mistyped address should fail at once, so the first connection gets only one dial per address. */
  #dialsLeft: number;
  #isClosed = false;

  constructor(options: LinkOptions, seams = seamsFor(options.access)) {
    const { addresses, timeoutMs, errorCodes = 'required' } = options;
    const attemptMs = timeoutMs * ATTEMPT_SHARE;
    this.#options = options;
    this.#clock = seams.clock;
    this.#link = new Link(
      { addresses, dialMs: attemptMs, replyMs: attemptMs, errorCodes, arrayBytesMax },
      seams,
    );
    this.#dialsLeft = addresses.length;
  }

  get bucket(): string {
    return this.#options.bucket;
  }

  /**
   * @param onDoubt Called when an attempt has failed but may still take effect. If it returns true, no other attempt follows.
   * @param onItem Takes the items of a long reply, which is then not held in memory.
   * @throws ClientError `CONNECTION` at the timeout, `REPLY` if the login or the bucket is refused.
   */
  send(
    commands: readonly CommandParts[],
    onDoubt?: (failure: Failure) => unknown,
    onItem?: OnItem,
  ): Promise<ClientReply[]> {
    return new Promise((resolve, reject) =>
      this.#start({ commands, onItem }, onDoubt, (outcome) =>
        outcome.ok ? resolve(outcome.value) : reject(outcome.error),
      ),
    );
  }

  /** `send` as steps, in the pipeline's bucket if it names one. */
  exchange(pipeline: Pipeline, onDoubt?: (failure: Failure) => unknown): Steps<ClientReply[]> {
    return resultOf(
      (done) => this.#start(pipeline, onDoubt, done),
      () => {},
    );
  }

  /** Like `send`, but throws the first error reply. */
  async ask(commands: readonly CommandParts[]): Promise<ClientReply[]> {
    return requireSuccess(await this.send(commands));
  }

  /** Tries once, if there is a connection, and ignores the outcome. */
  *notify(command: CommandParts): Steps<void> {
    if (this.#link.isConnected) yield (done) => this.#link.attempt({ commands: [command] }, () => done(null));
  }

  /** Also ends the retries of a pipeline in flight. */
  close(): void {
    this.#isClosed = true;
    this.#link.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  #start(
    pipeline: Pipeline,
    onDoubt: ((failure: Failure) => unknown) | undefined,
    done: (outcome: Outcome<ClientReply[]>) => void,
  ): void {
    const { bucket, timeoutMs } = this.#options;
    const link = this.#link;
    if (this.#isClosed) {
      done({ ok: false, error: new ClientError('CLOSED', 'not sent: the link is closed') });
      return;
    }
    link.retry(
      { ...pipeline, bucket: pipeline.bucket ?? bucket },
      {
        deadlineMs: this.#clock.monotonicMs() + timeoutMs,
        isFinal: (attempt) => {
          const isGivenUp = isInDoubt(attempt) && onDoubt?.(attempt) === true;
          return this.#isFinal(attempt) || isGivenUp;
        },
        done: (attempt) => {
          if (!attempt.ok || this.#isClosed) link.close();
          done(attempt.ok ? { ok: true, value: attempt.replies } : attempt);
        },
        onDeadline: (why) => {
          const what = `gave up on ${formatAddress(link.address)} after ${timeoutMs / 1000} s: ${why}`;
          done({ ok: false, error: new ClientError('CONNECTION', what) });
        },
      },
    );
  }

  #isFinal(attempt: Attempt): boolean {
    if (attempt.ok || attempt.stage !== 'dial') this.#dialsLeft = Number.POSITIVE_INFINITY;
    if (attempt.ok || this.#isClosed) return true;
    this.#dialsLeft--;
    return attempt.error.code === 'REPLY' ? !isTransient(attempt.error.message) : this.#dialsLeft <= 0;
  }
}

export function requireSuccess(replies: ClientReply[]): ClientReply[] {
  const error = firstError(replies);
  if (error !== undefined) throw new ClientError('REPLY', error);
  return replies;
}
