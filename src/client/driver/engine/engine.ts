/**
 * The driver without promises: calls over a pool of connections, as `docs/protocol.md` prescribes. It is made of step
 * functions and callbacks over the seams, so the simulator runs this very code.
 */
import type { Address } from '../../../base/address.ts';
import type { Outcome } from '../../../base/errors.ts';
import type { Timer } from '../../../io/clock.ts';
import { CLOSED, errorOf } from '../driver_error.ts';
import { Call, type CallContext, type CallTerms, type Done } from './call.ts';
import { type Dial, FrameChannel, type Login } from './channel.ts';
import { Pool, type PoolOptions } from './pool.ts';
import type { Body, Kind } from './requests.ts';
import { type DriverSeams, TICK_MS } from './seams.ts';
import { Session } from './session.ts';

const OPEN_SESSION = { timeoutMs: 10_000 };
const CLOSE_SESSION = { timeoutMs: 1000 };

export interface EngineOptions extends Pick<PoolOptions, 'cluster'> {
  readonly addresses: readonly Address[];
  /** A function makes the connections itself, in another protocol. */
  readonly login: Login | Dial;
  /** 0 for the cluster's default. */
  readonly sessionIdleMs: number;
  /** Stays connected to all nodes, so that it hears of a new leader while the old one is silent. */
  readonly isEager?: true;
}

export class Engine {
  readonly #context: CallContext;
  #tick: Timer;
  readonly #isEager: boolean;
  #isClosed = false;

  /** Call `connect` next, and `close` in the end even if that fails. */
  constructor({ addresses, login, sessionIdleMs, isEager, cluster }: EngineOptions, seams: DriverSeams) {
    this.#isEager = isEager === true;
    const isOwn = typeof login === 'function';
    const dial: Dial = isOwn ? login : (address, owner) => new FrameChannel(address, login, seams, owner);
    // A proxy may start before the nodes, and `OnceClient` has no step that connects.
    const pool = new Pool({ addresses, dial, isPatient: isOwn || login.relays === true, cluster }, seams);
    const session = new Session((done) => this.#openSession(sessionIdleMs, done));
    this.#context = { seams, pool, session, running: new Set() };
    this.#tick = seams.clock.after(TICK_MS, this.#onTick);
  }

  /** The nodes of the latest map. */
  get nodeIds(): readonly number[] {
    return this.#context.pool.nodeIds;
  }

  get map(): Pick<Pool, 'shardOf' | 'isSplit' | 'reachedAddresses' | 'reachedIds' | 'cluster'> {
    return this.#context.pool;
  }

  /** Succeeds with the first connection, and fails once every address has failed. */
  connect(done: (error: Error | null) => void): void {
    this.#context.pool.wait({
      onConnected: () => done(null),
      onRefused: (failure) => done(errorOf(failure)),
    });
  }

  /**
   * Starts a call. If it cannot be sent at all, `done` is called before this returns.
   * @param onlyNodeId See `Call.onlyNodeId`.
   */
  call<K extends Kind>(body: Body<K>, terms: CallTerms<K>, done: Done<K>, onlyNodeId = 0): Call<K> {
    const call = new Call(this.#context, body, terms, done);
    call.onlyNodeId = onlyNodeId;
    if (this.#isClosed) call.fail(CLOSED);
    else call.start();
    return call;
  }

  /** 0 while there is none. Set it to 0 only while no write runs: the next one then opens a new session. */
  get sessionId(): bigint {
    return this.#context.session.id;
  }

  set sessionId(id: bigint) {
    this.#context.session.id = id;
  }

  /** Fails the running calls, closes the session if a node answers within a second, and drops the connections. Call it once. */
  close(done: () => void): void {
    const { pool, running, session } = this.#context;
    this.#isClosed = true;
    for (const call of running) call.fail(CLOSED);
    const finish = (): void => {
      this.#tick.cancel();
      pool.close();
      done();
    };
    if (session.id === 0n) finish();
    else
      new Call(
        this.#context,
        { case: 'closeSession', value: { session: session.id } },
        CLOSE_SESSION,
        finish,
      ).start();
  }

  #openSession(idleMs: number, done: (outcome: Outcome<bigint>) => void): void {
    this.call({ case: 'openSession', value: { idleMs } }, OPEN_SESSION, (outcome) =>
      done(outcome.ok ? { ok: true, value: outcome.value.number } : outcome),
    );
  }

  readonly #onTick = (): void => {
    const { pool, running, seams } = this.#context;
    this.#tick = seams.clock.after(TICK_MS, this.#onTick);
    pool.onTick();
    if (this.#isEager && !pool.isLoginRefused) pool.dialAll();
    const nowMs = seams.clock.monotonicMs();
    for (const call of running) call.onTick(nowMs);
  };
}
