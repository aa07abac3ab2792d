/**
 * Runs one client's connection, for every protocol, at a node and at the proxy. A subclass decodes the input and executes it. This
 * class decides when it may, and owns the connection's life:
 *
 *     open ──end──► ending ──close──► closed ──the connection has closed──► destroyed
 *
 * `evict`, or the loss of the connection, leads from any state to `destroyed`.
 *
 * It lets the subclass take steps until that has to wait, and gives way to other connections after much input. It stops reading
 * while too much input waits, or while `read_admission.ts` gives it no permit.
 */

import { containDefect } from '../../base/defects.ts';
import { toError } from '../../base/errors.ts';
import type { Clock } from '../../io/clock.ts';
import type { Connection, ConnectionHandler } from '../../io/network.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import type { ClientMemory, MemoryHolder } from './client_memory.ts';
import type { ConnectionState } from './connection_state.ts';
import type { Reader } from './read_admission.ts';

/** A session starts nothing more while its client leaves this many bytes of replies unread. */
export const UNREAD_BYTES_MAX = 16 * 1024 * 1024;
/** It stops reading while more input than this waits for earlier commands. */
export const WAITING_BYTES_MAX = 64 * 1024;

const NO_ROOM_TO_WAIT = errorResult(
  'overloaded',
  'overloaded: the memory for clients is too short for the commands that follow a blocking one (memory-bytes)',
);

export interface SessionOptions {
  readonly clock: Clock;
  readonly memory: ClientMemory;
  readonly counts: { bytesIn: number };
  /** One turn of the event loop takes no further step after this much input. */
  readonly turnBytes: { readonly value: number };
  /** See `WAITING_BYTES_MAX`. */
  readonly waitingBytes: { readonly value: number };
  /** Most RESP clients read only `after-sending` a whole pipeline, so their input is read on as far as `client_memory.ts` allows. */
  readonly clientReads: 'after-sending' | 'always';
  readonly onFailure: (error: Error) => void;
}

export abstract class ClientSession implements ConnectionHandler, MemoryHolder, Reader {
  countedBytes = 0;
  abstract readonly client: ConnectionState;
  protected readonly connection: Connection;
  /** The client has finished sending, but may still read. One that was killed looks the same, and must not take an element. */
  protected hasInputEnded = false;
  /** Reading is paused. */
  protected isPaused = false;
  /** The caller is inside `proceed`, which will go on by itself. */
  protected isRunning = false;
  readonly #options: SessionOptions;
  #state: 'open' | 'ending' | 'closed' | 'destroyed' = 'open';
  #isYielding = false;
  #isLastTurn = false;

  constructor(connection: Connection, options: SessionOptions) {
    this.connection = connection;
    this.#options = options;
  }

  abstract readonly inputBytes: number;
  abstract readonly isBusy: boolean;
  /** The memory that it holds besides the connection's send buffer. */
  protected abstract readonly ownBytes: number;
  /** The client has neither sent nor read anything since that time, and does not wait for an answer. */
  protected abstract isSilentSince(ms: number): boolean;
  /** Adds the bytes to the input. */
  protected abstract receive(bytes: Uint8Array): void;
  /** Starts some of the input, which may end at once. Returns false if there is nothing to start. */
  protected abstract step(): boolean;
  /** Ends the waits of blocking commands, since the session is ending or its input has ended. */
  protected abstract endWaits(): void;
  /** Frees what it holds. It is called when the session closes, and again when it is destroyed. */
  protected abstract release(): void;
  /** Takes the session off its owner's list. */
  protected abstract forget(): void;

  /** Whether the next step must wait for earlier ones. */
  protected get isFull(): boolean {
    return this.isBusy;
  }

  /** A blocking command waits for its key, and the later commands wait for it. */
  get isBlocked(): boolean {
    return false;
  }

  /** Ends that wait with this answer, unless an attempt in flight finds something. */
  unblock(_answer: Result): void {}
  /** Writes between two replies, and returns the unread bytes. Only a node's session for RESP can. */
  push?(bytes: Uint8Array): number;
  protected afterSteps(): void {}
  /** Reading is about to resume. */
  protected onResume(): void {}

  /** It still takes commands. */
  get isTaking(): boolean {
    return this.#state === 'open';
  }

  get isOpen(): boolean {
    return this.#state === 'open' || this.#state === 'ending';
  }

  protected get isDestroyed(): boolean {
    return this.#state === 'destroyed';
  }

  protected get hasUnread(): boolean {
    return this.connection.bufferedBytes >= UNREAD_BYTES_MAX;
  }

  get heldBytes(): number {
    return this.isDestroyed ? 0 : this.ownBytes + this.connection.bufferedBytes;
  }

  isIdleSince(ms: number): boolean {
    return !this.#options.memory.readers.isPaused(this) && this.isSilentSince(ms);
  }

  wake(): void {
    this.proceed();
  }

  /** Takes no more commands, and closes the connection when those in flight are answered. */
  end(): void {
    if (!this.isTaking) return;
    this.stopTaking();
    this.endWaits();
    this.proceedLater();
  }

  evict(): void {
    this.#enter('destroyed');
    this.connection.destroy();
  }

  onData(bytes: Uint8Array): void {
    if (!this.isTaking) return;
    const { clock, counts, memory } = this.#options;
    this.client.heardAtMs = clock.monotonicMs();
    counts.bytesIn += bytes.length;
    this.receive(bytes);
    // Evict idle connections first, so that this client is refused only if memory is still full.
    if (memory.isFull) memory.update(this);
    this.proceed();
  }

  onEnd(): void {
    this.hasInputEnded = true;
    this.endWaits();
    this.wake();
  }

  onClose(): void {
    this.#enter('destroyed');
    this.forget();
  }

  protected readonly proceed = (): void => {
    if (this.isRunning) return;
    this.isRunning = true;
    try {
      const { parser } = this.client;
      const restBytes = parser.unreadBytes - this.#options.turnBytes.value;
      while (this.isOpen && !this.#mustWait() && this.#hasPermit()) {
        if (parser.unreadBytes < restBytes && !this.#isLastTurn) this.yieldTurn();
        else if (!this.step()) break;
      }
      this.applyBackPressure();
      this.afterSteps();
      this.#options.memory.update(this);
    } catch (error) {
      // Nobody knows which of its commands have started, so none can be answered.
      if (containDefect(error, 'connection')) this.evict();
      else this.#options.onFailure(toError(error));
    }
    this.isRunning = false;
  };

  /** Results arrive inside the router or the replica, which the next commands must not re-enter. */
  protected proceedLater(): void {
    this.#options.clock.later(this.proceed);
  }

  /** Takes no more steps in this turn of the event loop. */
  protected yieldTurn(): void {
    this.#isYielding = true;
    this.#options.clock.later(() => {
      this.#isYielding = false;
      this.proceed();
    });
  }

  /** Like `proceed`, but leaves nothing for a later turn. */
  protected finish(): void {
    this.#isLastTurn = true;
    this.proceed();
  }

  protected stopTaking(): void {
    if (this.isTaking) this.#state = 'ending';
  }

  /** Closes the connection once the bytes that were written have left. */
  protected close(): void {
    if (!this.isOpen) return;
    this.#enter('closed');
    this.connection.close();
  }

  protected applyBackPressure(): void {
    const { memory, waitingBytes, clientReads, clock } = this.#options;
    if (!this.isOpen) return;
    const hasMuchInput = this.client.parser.unreadBytes > waitingBytes.value;
    let wanted: 'pause' | 'read';
    if (hasMuchInput && this.hasUnread && clientReads === 'after-sending') {
      // This connection waits for its own client, so it needs no permit.
      memory.readers.leave(this);
      wanted = memory.limitPipeline(this, this.client, this.proceed);
    } else {
      const hasPermit = this.#hasPermit();
      const hasBacklog = hasMuchInput && (!hasPermit || this.#mustWait());
      // The end of a blocked client's connection comes after its backlog. If nobody read that far, a dead client would take an element.
      const hasRoom = !hasBacklog || (this.isBlocked && memory.hasSpare);
      // A busy session starts nothing, and a driver's may have blocked calls. For them the limit on the backlog is enough.
      wanted = hasRoom && (hasPermit || this.isBusy || clientReads === 'always') ? 'read' : 'pause';
      if (wanted === 'pause' && this.isBlocked) clock.later(this.#endUnwatchedWait);
    }
    if (this.isPaused === (wanted === 'pause')) return;
    this.isPaused = !this.isPaused;
    if (this.isPaused) this.connection.pause();
    else {
      this.onResume();
      this.connection.resume();
    }
  }

  #enter(state: 'closed' | 'destroyed'): void {
    this.#state = state;
    this.#options.memory.readers.leave(this);
    this.release();
  }

  readonly #endUnwatchedWait = (): void => {
    if (this.isPaused) this.unblock(NO_ROOM_TO_WAIT);
  };

  #hasPermit(): boolean {
    return this.#isLastTurn || this.#options.memory.readers.admits(this);
  }

  #mustWait(): boolean {
    return this.isFull || this.hasUnread || (this.#isYielding && !this.#isLastTurn);
  }
}
