/**
 * `OnceClient` without promises, so that the simulator can run it. The driver's engine makes each write take effect once. Its calls
 * have no order, so this gives it one write at a time.
 */

import { type Address, isSameAddress } from '../base/address.ts';
import type { Outcome } from '../base/errors.ts';
import { Queue } from '../base/queue.ts';
import { ClientError } from './client_error.ts';
import type { CommandParts } from './command_connection.ts';
import { DriverError, hasCode } from './driver/driver_error.ts';
import type { Dial } from './driver/engine/channel.ts';
import { Engine } from './driver/engine/engine.ts';
import type { ClientReply } from './reply_reader.ts';
import type { ClientSeams } from './seams.ts';
import { SessionChannel } from './session_channel.ts';

export interface OnceWriterOptions {
  readonly addresses: readonly Address[];
  readonly timeoutMs: number;
  readonly idleMs: number;
}

/** A session is replaced once it has been idle for this share of its lifetime, so that it cannot expire during a write. */
const IDLE_PART_MAX = 0.5;
/** Without a map of leaders the engine draws a node. With this it stays at its oldest connection. */
const FIRST = { below: () => 0 };

export class OnceWriter {
  readonly #options: OnceWriterOptions;
  readonly #seams: ClientSeams;
  /** The first is running. Each calls its argument when it has ended. */
  readonly #jobs = new Queue<(next: () => void) => void>();
  /** Null before the first write, and after one that has failed: its timer must not keep the process alive. */
  #engine: Engine | null = null;
  /** When the session was last known to be used. */
  #usedAtMs = 0;
  /** The session of a write that has failed but may still take effect, or 0. Closing it keeps that write from following later ones. */
  #sessionInDoubt = 0n;
  #isClosed = false;

  constructor(options: OnceWriterOptions, seams: ClientSeams) {
    this.#options = options;
    this.#seams = seams;
  }

  /** @param done Receives the reply, which may be an error reply, or a ClientError as described at `OnceClient.write`. */
  write(parts: CommandParts, done: (outcome: Outcome<ClientReply>) => void): void {
    if (this.#isClosed) {
      done({ ok: false, error: new ClientError('CLOSED', 'not sent: the client was closed') });
      return;
    }
    this.#add((next) =>
      this.#send(parts, (outcome) => {
        done(outcome.ok ? outcome : { ok: false, error: clientErrorOf(outcome.error) });
        if (outcome.ok) next();
        else this.#closeEngine(next);
      }),
    );
  }

  /** Waits for pending writes, tries to close the session, and closes the connections. */
  close(done: () => void): void {
    this.#isClosed = true;
    this.#add((next) =>
      this.#closeEngine(() => {
        done();
        next();
      }),
    );
  }

  #add(job: (next: () => void) => void): void {
    const next = (): void => {
      this.#jobs.shift();
      this.#jobs.first?.(next);
    };
    this.#jobs.push(job);
    if (this.#jobs.size === 1) job(next);
  }

  #send(parts: CommandParts, done: (outcome: Outcome<ClientReply>) => void): void {
    const { clock } = this.#seams;
    const { timeoutMs, idleMs } = this.#options;
    const startedAtMs = clock.monotonicMs();
    this.#engine ??= this.#newEngine();
    const engine = this.#engine;
    const write = (restMs: number): void => {
      engine.call({ case: 'resp', value: parts }, { timeoutMs: restMs }, (outcome) => {
        this.#usedAtMs = startedAtMs;
        this.#sessionInDoubt = !outcome.ok && mayHaveApplied(outcome.error) ? engine.sessionId : 0n;
        done(outcome);
      });
    };
    if (startedAtMs - this.#usedAtMs >= idleMs * IDLE_PART_MAX) engine.sessionId = 0n;
    if (this.#sessionInDoubt === 0n) write(timeoutMs);
    else
      engine.call(
        { case: 'closeSession', value: { session: this.#sessionInDoubt } },
        { timeoutMs },
        (closed) => (closed.ok ? write(startedAtMs + timeoutMs - clock.monotonicMs()) : done(closed)),
      );
  }

  #newEngine(): Engine {
    const { addresses, idleMs } = this.#options;
    const { network, clock } = this.#seams;
    const dial: Dial = (address, owner) =>
      new SessionChannel(
        address,
        1 + addresses.findIndex((one) => isSameAddress(one, address)),
        this.#seams,
        owner,
      );
    return new Engine({ addresses, login: dial, sessionIdleMs: idleMs }, { network, clock, random: FIRST });
  }

  #closeEngine(done: () => void): void {
    const engine = this.#engine;
    this.#engine = null;
    if (engine === null) done();
    else engine.close(done);
  }
}

function mayHaveApplied(error: Error): boolean {
  return !(error instanceof DriverError) || error.mayHaveApplied;
}

function clientErrorOf(error: Error): ClientError {
  if (mayHaveApplied(error)) return new ClientError('CONNECTION', `unknown outcome: ${error.message}`);
  return new ClientError(hasCode(error, 'TIMEOUT') ? 'CONNECTION' : 'REPLY', error.message);
}
