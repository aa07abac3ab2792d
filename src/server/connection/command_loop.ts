/**
 * Paces a connection whose commands execute in order, at a node or at the proxy. It lets the session start batches until one is
 * in flight, gives way to other connections after much input, and stops reading while too much waits, or while
 * `read_admission.ts` gives it no permit.
 *
 * While the client leaves its replies unread the loop still reads, as far as `client_memory.ts` allows: most clients send a whole
 * pipeline before they read any of its replies.
 */
import { toError } from '../../base/errors.ts';
import type { Clock } from '../../io/clock.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { BackPressure, UNREAD_BYTES_MAX } from './back_pressure.ts';
import type { ClientMemory, MemoryHolder } from './client_memory.ts';
import type { ConnectionState } from './connection_state.ts';
import type { Reader } from './read_admission.ts';

const NO_ROOM_TO_WAIT = errorResult(
  'overloaded',
  'overloaded: the memory for clients is too short for the commands that follow a blocking one (memory-bytes)',
);

export interface LoopedSession extends MemoryHolder, Reader {
  readonly isOpen: boolean;
  /** A blocking command waits for its key. */
  readonly isBlocked: boolean;
  /** Ends that wait with this answer, unless an attempt in flight finds something. */
  unblock(answer: Result): void;
  /** Starts the next batch, which may end at once. Returns false if the input has none. */
  step(): boolean;
  afterSteps?(): void;
  /** Reading is about to resume. */
  onResume?(): void;
}

export interface LoopOptions {
  readonly clock: Clock;
  readonly memory: ClientMemory;
  /** One turn of the event loop begins no further batch after this much input. */
  readonly turnBytes: { readonly value: number };
  /** See `WAITING_BYTES_MAX`. */
  readonly waitingBytes: { readonly value: number };
  readonly onFailure: (error: Error) => void;
}

export class CommandLoop {
  readonly #session: LoopedSession;
  readonly #client: ConnectionState;
  readonly #options: LoopOptions;
  readonly #backPressure: BackPressure;
  #isRunning = false;
  #isYielding = false;
  #isLastTurn = false;

  constructor(session: LoopedSession, client: ConnectionState, options: LoopOptions) {
    this.#session = session;
    this.#client = client;
    this.#options = options;
    this.#backPressure = new BackPressure(client.connection);
  }

  /** The caller is inside `proceed`, which will go on by itself. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  get isPaused(): boolean {
    return this.#backPressure.isPaused;
  }

  get hasUnread(): boolean {
    return this.#client.connection.bufferedBytes >= UNREAD_BYTES_MAX;
  }

  readonly proceed = (): void => {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const session = this.#session;
    try {
      const { parser } = this.#client;
      const restBytes = parser.unreadBytes - this.#options.turnBytes.value;
      while (session.isOpen && !this.#mustWait() && this.#hasPermit()) {
        if (parser.unreadBytes < restBytes && !this.#isLastTurn) this.yieldTurn();
        else if (!session.step()) break;
      }
      this.applyBackPressure();
      session.afterSteps?.();
      this.#options.memory.update(session);
    } catch (error) {
      this.#options.onFailure(toError(error));
    }
    this.#isRunning = false;
  };

  /** Starts no more batches in this turn of the event loop. */
  yieldTurn(): void {
    this.#isYielding = true;
    this.#options.clock.later(() => {
      this.#isYielding = false;
      this.proceed();
    });
  }

  /** Like `proceed`, but leaves nothing for a later turn. */
  finish(): void {
    this.#isLastTurn = true;
    this.proceed();
  }

  applyBackPressure(): void {
    const { memory, waitingBytes } = this.#options;
    const session = this.#session;
    if (!session.isOpen) return;
    const hasBacklog = this.#client.parser.unreadBytes > waitingBytes.value && this.#mustWait();
    let wanted: 'pause' | 'read';
    if (hasBacklog && this.hasUnread) {
      // This connection waits for its own client, so it needs no permit.
      memory.readers.leave(session);
      wanted = memory.limitPipeline(session, this.#client, this.proceed);
    } else {
      // A busy session starts nothing, so the limit on its backlog is enough.
      const mayRead = this.#hasPermit() || session.isBusy;
      // The end of a blocked client's connection comes after its backlog. If nobody read that far, a dead client would take an element.
      wanted = mayRead && (!hasBacklog || (session.isBlocked && memory.hasSpare)) ? 'read' : 'pause';
      if (wanted === 'pause' && session.isBlocked) this.#options.clock.later(this.#endUnwatchedWait);
    }
    if (wanted === 'read' && this.isPaused) session.onResume?.();
    this.#backPressure.set(wanted);
  }

  readonly #endUnwatchedWait = (): void => {
    if (this.isPaused) this.#session.unblock(NO_ROOM_TO_WAIT);
  };

  #hasPermit(): boolean {
    return this.#isLastTurn || this.#options.memory.readers.admits(this.#session);
  }

  #mustWait(): boolean {
    return this.#session.isBusy || this.hasUnread || (this.#isYielding && !this.#isLastTurn);
  }
}
