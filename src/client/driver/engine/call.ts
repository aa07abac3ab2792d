/**
 * One call, from its first attempt to its answer, error or deadline: routing, retries and the exactly-once rules.
 *
 * A running call waits for exactly one thing: a connection, a response, the end of a pause, or a new session.
 */
import type { Outcome } from '../../../base/errors.ts';
import type { Timer } from '../../../io/clock.ts';
import type { Error as WireError } from '../../../wire/envelopedb_pb.ts';
import { DriverError, type Failure, failureOf, hasCode } from '../driver_error.ts';
import type { Channel, Receiver } from './channel.ts';
import type { Pool, Waiter } from './pool.ts';
import {
  ANSWERS,
  type Answer,
  type AnswerBody,
  type Body,
  type ConsistencyInit,
  canWrite,
  isStream,
  type Kind,
  keyOf,
  UINT32_MAX,
} from './requests.ts';
import { type Backoff, type DriverSeams, pauseMsOf, TICK_MS } from './seams.ts';
import type { Session } from './session.ts';

const RETRY: Backoff = { firstMs: 5, lastMs: 200 };

/** A node that does not lead has the call because the leader has failed. It finds the next one sooner than the map tells. */
const DETOUR_TICKS = 4;

/** What the engine may do to any of its calls. */
export interface RunningCall {
  onTick(nowMs: number): void;
  fail(failure: Failure): void;
}

export interface CallContext {
  readonly seams: DriverSeams;
  readonly pool: Pool;
  readonly session: Session;
  /** The calls that have started and not ended. */
  readonly running: Set<RunningCall>;
}

export interface CallTerms<K extends Kind = never> {
  /** May be Infinity. */
  readonly timeoutMs: number;
  readonly consistency?: ConsistencyInit;
  /** The key of a body that shows none. Such a call does not wait for a leader that has been replaced. */
  readonly key?: Uint8Array;
  /** A body that could write does not, so it needs no lane. */
  readonly onlyReads?: boolean;
  /** A node would refuse a repeat, so a short silence is no reason for one. */
  readonly isUnrepeatable?: boolean;
  /** Whether a failure that is retried shows that the cluster works on the call. The timeout then begins anew. */
  isProgress?(failure: Failure): boolean;
  /** Called before each attempt. It may bring the body's fields up to date. */
  readonly onSend?: (() => void) | undefined;
  /** Returns a body that is sent in place of giving this answer, or null. It keeps the call's lane and number. */
  amend?(answer: Answer<K>): Body<K> | null;
  /** Sees each response first, and returns true for one after which the attempt goes on. */
  readonly pieces?: { takePiece(answer: Answer<K>): boolean };
}

/** Called once; for a stream, with each response and at last with an error. */
export type Done<K extends Kind> = (outcome: Outcome<Answer<K>>) => void;

export class Call<K extends Kind> implements Receiver, Waiter, RunningCall {
  /** A stream replaces it as it advances, so that the next attempt resumes. Its bytes must not change. */
  body: Body<K>;
  /** If not 0, the call goes to this node only, and is not retried. */
  onlyNodeId = 0;
  /** The node of the latest attempt. The next attempt prefers another. */
  nodeId = 0;
  attempts = 0;
  readonly #context: CallContext;
  readonly #terms: CallTerms<K>;
  readonly #done: Done<K>;
  #timeoutMs: number;
  #deadlineMs = 0;
  /** When the wait of a blocking command ends, once it was sent. */
  #waitEndMs: number | null = null;
  /** Exists only shortly before the deadline. Until then the engine's tick watches it. */
  #deadlineTimer: Timer | null = null;
  #pause: Timer | null = null;
  #isOver = false;
  /** The connection and id of the attempt in flight. */
  #channel: Channel | null = null;
  #id = 0;
  #failures = 0;
  /** The attempt gives way to another leader after so many more ticks. */
  #patientTicks = 0;
  /** It leaves a silent node only once: a long request on a slow link delays the pings to every node. */
  #hasLeftSuspect = false;
  #lastFailure: Failure | null = null;
  /** The lane and number of a write, for all its attempts. -1 for a read. */
  #lane = -1;
  #number = 0n;
  #sessionId = 0n;
  /** An earlier attempt may have taken effect. The call then keeps that attempt's session. */
  #isInDoubt = false;

  constructor(context: CallContext, body: Body<K>, terms: CallTerms<K>, done: Done<K>) {
    this.#context = context;
    this.body = body;
    this.#terms = terms;
    this.#timeoutMs = terms.timeoutMs;
    this.#done = done;
  }

  start(): void {
    const { running, session } = this.#context;
    running.add(this);
    if (canWrite(this.body) && this.#terms.onlyReads !== true) {
      this.#lane = session.takeLane();
      this.#number = session.nextNumber();
    }
    this.#attempt(this.restartTimeout(this.#timeoutMs));
  }

  /** Sets the deadline anew, and returns the current time. */
  restartTimeout(timeoutMs: number): number {
    const nowMs = this.#context.seams.clock.monotonicMs();
    this.#timeoutMs = timeoutMs;
    this.#deadlineMs = nowMs + timeoutMs;
    this.#deadlineTimer?.cancel();
    this.#deadlineTimer = null;
    if (!this.#isOver) this.#watchDeadline(nowMs);
    return nowMs;
  }

  /** Lets a stream send one more response, if it is still in that attempt. */
  credit(attempt: number): void {
    if (attempt === this.attempts) this.#channel?.credit(this.#id);
  }

  /** Ends the call without calling `done`. A write may still take effect. */
  cancel(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const { pool, running, session } = this.#context;
    this.#channel?.cancel(this.#id);
    this.#channel = null;
    this.#pause?.cancel();
    this.#deadlineTimer?.cancel();
    pool.stopWaiting(this);
    running.delete(this);
    if (this.#lane >= 0) session.freeLane(this.#lane);
  }

  fail({ code, message }: Failure): void {
    const mayHaveApplied = this.#isInDoubt || (this.#lane >= 0 && this.#channel !== null);
    this.#end({ ok: false, error: new DriverError(code, message, { mayHaveApplied }) });
  }

  /** Gives up the attempt in flight, and makes another. */
  repeat(): void {
    if (this.#channel === null) return;
    this.#channel.cancel(this.#id);
    this.#channel = null;
    this.#isInDoubt ||= this.#lane >= 0;
    this.nodeId = 0;
    this.#attemptNow();
  }

  onTick(nowMs: number): void {
    const { key } = this.#terms;
    // The attempt has lasted a whole tick, and its node may be frozen or cut off.
    if (key !== undefined && this.#patientTicks-- <= 0 && this.#context.pool.hasOtherLeader(key, this.nodeId))
      this.repeat();
    else if (this.#channel?.isSuspect === true && this.#mayLeaveSuspect) {
      this.#hasLeftSuspect = true;
      this.repeat();
    }

    if (!this.#isOver) this.#watchDeadline(nowMs);
  }

  get #mayLeaveSuspect(): boolean {
    return (
      !this.#hasLeftSuspect &&
      this.#terms.isUnrepeatable !== true &&
      this.onlyNodeId === 0 &&
      !isStream(this.body) &&
      this.#context.pool.hasResponsiveNode
    );
  }

  #watchDeadline(nowMs: number): void {
    const restMs = this.#deadlineMs - nowMs;
    if (restMs > 2 * TICK_MS || this.#deadlineTimer !== null) return;
    this.#deadlineTimer = this.#context.seams.clock.after(Math.max(0, restMs), () => this.#onDeadline());
  }

  onConnected(): void {
    this.#attemptNow();
  }

  onRefused(failure: Failure): void {
    this.fail(failure);
  }

  onConnectionLost(failure: Failure): void {
    this.#channel = null;
    if (this.#lane >= 0) this.#isInDoubt = true;
    this.#retry(failure);
  }

  onResponse(body: AnswerBody): void {
    if (body.case === 'error') {
      this.#endAttempt();
      this.#onError(body.value);
    } else if (body.case !== ANSWERS[this.body.case]) {
      this.fail({
        code: 'PROTOCOL',
        message: `node ${this.nodeId} answered ${this.body.case} with ${body.case}`,
      });
    } else if (isStream(this.body)) {
      this.#failures = 0;
      this.#lastFailure = null;
      if (body.case !== 'published') this.onlyNodeId = 0;
      if (body.case === 'page' && body.value.next === undefined) this.#endAttempt();
      this.#done({ ok: true, value: body.value as Answer<K> });
    } else if (this.#terms.pieces?.takePiece(body.value as Answer<K>) !== true) {
      this.#endAttempt();
      this.#onAnswer(body.value as Answer<K>);
    }
  }

  #onAnswer(answer: Answer<K>): void {
    const amended = this.#terms.amend?.(answer) ?? null;
    if (amended === null) {
      this.#end({ ok: true, value: answer });
      return;
    }
    this.body = amended;
    this.nodeId = 0;
    this.#attemptNow();
  }

  #attemptNow(): void {
    if (!this.#isOver) this.#attempt(this.#context.seams.clock.monotonicMs());
  }

  #attempt(nowMs: number): void {
    // The difference may exceed the timeout by a rounding error.
    const restMs = Math.ceil(Math.min(this.#timeoutMs, this.#deadlineMs - nowMs));
    if (restMs <= 0) {
      this.#onDeadline();
      return;
    }
    const { pool } = this.#context;
    const { onlyNodeId } = this;
    const channel =
      onlyNodeId === 0
        ? pool.route(this.#terms.key ?? keyOf(this.body), this.nodeId)
        : pool.channelTo(onlyNodeId);
    if (channel !== null) this.#send(channel, restMs > UINT32_MAX ? 0 : restMs);
    else if (onlyNodeId === 0) pool.wait(this);
    else if (pool.isDialling(onlyNodeId)) this.#attemptAfterPause();
    else this.fail({ code: 'CONNECTION', message: `node ${onlyNodeId} is unreachable` });
  }

  #send(channel: Channel, timeoutMs: number): void {
    if (!this.#isInDoubt) this.#sessionId = this.#context.session.id;
    const once =
      this.#lane < 0
        ? undefined
        : { session: this.#sessionId, lane: this.#lane, number: this.#number, repeated: this.#isInDoubt };
    this.#terms.onSend?.();
    const id = channel.nextId();
    const failure = channel.send(
      { id, timeoutMs, once, consistency: this.#terms.consistency, body: this.#withRestOfWait(this.body) },
      this,
    );
    if (failure !== null) {
      this.fail(failure);
      return;
    }
    this.#channel = channel;
    this.#id = id;
    this.nodeId = channel.nodeId;
    this.attempts++;
    const { key } = this.#terms;
    this.#patientTicks =
      key === undefined || this.#context.pool.shardOf(key)?.leader === channel.nodeId ? 1 : DETOUR_TICKS;
  }

  /** A repeat that waited anew would keep its caller beyond the time that it has asked for. */
  #withRestOfWait(body: Body<Kind>): Body<Kind> {
    if (body.case !== 'command' || !body.value.waitMs) return body;
    const nowMs = this.#context.seams.clock.monotonicMs();
    this.#waitEndMs ??= nowMs + body.value.waitMs;
    const waitMs = Math.max(1, Math.round(this.#waitEndMs - nowMs));
    return { case: 'command', value: { ...body.value, waitMs } };
  }

  #endAttempt(): void {
    this.#channel?.release(this.#id);
    this.#channel = null;
  }

  #onError(error: WireError): void {
    const failure = failureOf(error);
    // The node's flag covers the earlier attempts too, since `Once.repeated` told it of them.
    this.#isInDoubt = error.mayHaveApplied || (this.#isInDoubt && error.retryable);
    if (failure.code === 'NO_SESSION' && !this.#isInDoubt && this.#lane >= 0) this.#onNoSession(failure);
    else if (error.retryable) this.#retry(failure);
    else this.fail(failure);
  }

  /** The node vouches that no attempt has taken effect, so the call starts afresh in a new session. */
  #onNoSession(failure: Failure): void {
    this.#lastFailure = failure;
    this.nodeId = 0;
    this.#context.session.replace(this.#sessionId, (error) => {
      if (this.#isOver) return;
      if (error instanceof DriverError && !hasCode(error, 'TIMEOUT')) this.fail(error);
      else if (this.attempts === 1) this.#attemptNow();
      else this.#attemptAfterPause();
    });
  }

  #retry(failure: Failure): void {
    this.#lastFailure = failure;
    if (this.#terms.isProgress?.(failure) === true) this.restartTimeout(this.#timeoutMs);
    if (this.onlyNodeId === 0) this.#attemptAfterPause();
    else this.fail(failure);
  }

  #attemptAfterPause(): void {
    const { clock, random } = this.#context.seams;
    this.#pause = clock.after(pauseMsOf(RETRY, this.#failures++, random), () => this.#attemptNow());
  }

  #onDeadline(): void {
    const last = this.#lastFailure ?? (this.attempts === 0 ? this.#context.pool.lastFailure : null);
    const cause = last === null ? '' : `; the last failure was: ${last.message}`;
    this.fail({
      code: 'TIMEOUT',
      message: `no answer within ${Math.max(0, Math.ceil(this.#timeoutMs))} ms${cause}`,
    });
  }

  #end(outcome: Outcome<Answer<K>>): void {
    if (this.#isOver) return;
    this.cancel();
    this.#done(outcome);
  }
}
