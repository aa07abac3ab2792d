/**
 * A simulated process that runs the TypeScript driver's engine. Several callers share it. It gives their calls random
 * timeouts, cancels some, and breaks its own connections while writes are in flight, so that replies get lost.
 *
 * Every call must end by its deadline, with an error that the faults explain. A closed engine must hold no timer or socket.
 */
import type { Outcome } from '../../../../src/base/errors.ts';
import { sometimes } from '../../../../src/base/rare.ts';
import { DriverError } from '../../../../src/client/driver/driver_error.ts';
import { Engine } from '../../../../src/client/driver/engine/engine.ts';
import {
  type Answer,
  type Body,
  canWrite,
  type Kind,
} from '../../../../src/client/driver/engine/requests.ts';
import type { DriverSeams } from '../../../../src/client/driver/engine/seams.ts';
import type { Address } from '../../../../src/io/network.ts';
import { ReadLevel } from '../../../../src/wire/envelopedb_pb.ts';
import { SimClock } from '../../../env/clock.ts';
import { SimProcess } from '../../../env/process.ts';
import type { SimRandom } from '../../../env/random.ts';
import type { WorldState } from '../state.ts';
import { cutOff, hangUp, loseAnswers } from './outages.ts';

export const TIMEOUT_MS_MAX = 8000;
const TIMEOUTS_MS = [5, 300, 2000, ...Array<number>(9).fill(TIMEOUT_MS_MAX)];
const CANCEL_PERMILLE = 20;
const LEASE_PERMILLE = 200;
/** Most writes are applied and answered within this time. */
const ANSWERED_MS = 12;
/** The longer outage outlasts a short session. */
const OUTAGES_MS = [200, 1500];
/** Long enough for a split or a session's expiry to come between a write and its repeat. */
const DEAF_MS = [400, 1000, 2000];
const DEAF_EVERY_MS_MAX = 2500;
const RECONNECT_MS = 100;

/** How a call ended: with its answer, without any effect, or in doubt. */
export type Ending<T> = T | 'refused' | 'unknown';

export interface Sent<K extends Kind> {
  readonly body: Body<K>;
  /** A command that is sent as a read. */
  readonly onlyReads?: boolean;
}

/** Whether the engine gives the call a lane and a number. */
export function isNumbered({ body, onlyReads }: Sent<Kind>): boolean {
  return canWrite(body) && onlyReads !== true;
}

export class SimDriver {
  readonly name: string;
  readonly world: WorldState;
  readonly random: SimRandom;
  /** The calls that have not ended. */
  pending = 0;
  /** The calls that may write. The engine numbers them from 1. */
  writes = 0;
  /** Callers stop, and so do the driver's own faults. */
  isCalm = false;
  /** Its session expires while a pop waits. */
  hasShortSession = false;
  readonly #process: SimProcess;
  readonly #seams: DriverSeams;
  readonly #breakPermille: number;
  #engine: Engine;

  /** @param onConnected Starts the callers. */
  constructor(world: WorldState, name: string, onConnected: (driver: SimDriver) => void) {
    const { scheduler, network, addresses, options } = world;
    this.name = name;
    this.world = world;
    this.random = world.random.fork(name);
    this.#process = new SimProcess(name, scheduler);
    this.#process.onPanic = (error) => world.fail('client panic', error.stack ?? error.message);
    this.#seams = {
      network: network.attach(this.#process, name),
      clock: new SimClock(scheduler, this.#process, { offsetMs: 0, driftPpm: 0 }),
      random: this.random.fork('engine'),
    };
    this.#breakPermille = this.random.pick([0, 30, 150]);
    // With one address the driver depends on the map. That node must then stay a member.
    const first = options.spares === 0 && this.random.chance(500) ? [this.random.pick(addresses)] : addresses;
    this.#engine = this.#connect(first, onConnected);
  }

  get engine(): Engine {
    return this.#engine;
  }

  get nowUs(): number {
    return this.world.scheduler.nowUs;
  }

  /** Runs the task in the driver's process, after a random time of up to `msMax`. */
  soon(msMax: number, task: () => void): void {
    this.world.scheduler.after(this.random.below(msMax * 1000 + 1), this.#process.guard(task));
  }

  /** Runs `step` again and again until the calm, with pauses. It calls `next` when it has ended. */
  loop(thinkMsMax: number, step: (next: () => void) => void): void {
    this.soon(thinkMsMax, () => this.isCalm || step(() => this.loop(thinkMsMax, step)));
  }

  call<K extends Kind>(body: Body<K>, done: (ending: Ending<Answer<K>>) => void): void {
    this.callWith<K, Answer<K>>({ body }, (outcome) => this.endingOf(outcome), done);
  }

  /** Like `call`, for a caller that expects other errors too. */
  callWith<K extends Kind, T>(
    sent: Sent<K>,
    endingOf: (outcome: Outcome<Answer<K>>) => Ending<T>,
    done: (ending: Ending<T>) => void,
  ): void {
    const { random } = this;
    const { body, onlyReads = false } = sent;
    const isWrite = isNumbered(sent);
    const timeoutMs = this.isCalm ? TIMEOUT_MS_MAX : random.pick(TIMEOUTS_MS);
    const deadlineUs = this.nowUs + (timeoutMs + 1) * 1000;
    const consistency = random.chance(LEASE_PERMILLE) ? { level: ReadLevel.LEASE } : undefined;
    let hasEnded = false;
    const end = (ending: Ending<T>): void => {
      if (hasEnded) this.fail(`a call of ${body.case} ended twice`);
      if (this.nowUs > deadlineUs)
        this.fail(`a call of ${body.case} outlasted its timeout of ${timeoutMs} ms`);
      hasEnded = true;
      this.pending--;
      done(ending);
    };
    this.pending++;
    if (isWrite) this.writes++;
    const call = this.#engine.call<K>(body, { timeoutMs, consistency, onlyReads }, (outcome) =>
      end(endingOf(outcome)),
    );
    if (this.isCalm) return;
    if (isWrite && random.chance(this.#breakPermille)) this.soon(ANSWERED_MS, () => this.#breakConnections());
    if (!random.chance(CANCEL_PERMILLE)) return;
    this.soon(ANSWERED_MS, () => {
      if (hasEnded) return;
      call.cancel();
      end(isWrite ? 'unknown' : 'refused');
    });
  }

  endingOf<T>(outcome: Outcome<T>): Ending<T> {
    if (outcome.ok) return outcome.value;
    const { error } = outcome;
    if (!(error instanceof DriverError)) throw error;
    const { code, mayHaveApplied } = error;
    const isAboutADisk = code === 'CORRUPTION' || code === 'INTERNAL';
    if (code === 'NO_SESSION' && mayHaveApplied)
      sometimes('the session of a driver expires while a write is in doubt');
    else if (code !== 'TIMEOUT' && !(isAboutADisk && this.world.atlas.isAnyInjured))
      this.fail(`${code}: ${error.message}`);
    return mayHaveApplied ? 'unknown' : 'refused';
  }

  /** Breaks its connections. For that long it cannot make new ones. */
  cutOff(outageMs: number): void {
    cutOff(this.world, this.name, outageMs);
  }

  fail(what: string): void {
    this.world.fail('driver', `${this.name}: ${what}`);
  }

  close(): void {
    let isClosed = false;
    this.#process.run(() =>
      this.#engine.close(() => {
        isClosed = true;
      }),
    );
    for (let ms = 0; ms <= 1000 && !isClosed; ms += 10) this.world.advance(10);
    this.world.advance(1);
    const { timers, connections } = this.#process.holdings;
    if (timers + connections > 0)
      this.fail(`holds ${timers} timers and ${connections} connections after closing`);
  }

  #connect(addresses: readonly Address[], onConnected: (driver: SimDriver) => void): Engine {
    const sessionIdleMs = this.random.pick([1000, 0, 0]);
    this.hasShortSession = sessionIdleMs > 0;
    const login = { user: '', password: undefined, clientName: this.name };
    const engine = new Engine({ addresses, login, sessionIdleMs }, this.#seams);
    engine.connect((error) => {
      if (error === null) {
        onConnected(this);
        if (this.random.chance(500))
          this.loop(DEAF_EVERY_MS_MAX, (next) =>
            loseAnswers(this.world, this.name, this.random.pick(DEAF_MS), next),
          );
      } else {
        engine.close(() => {});
        this.soon(RECONNECT_MS, () => {
          this.#engine = this.#connect(
            this.random.chance(900) ? addresses : this.world.addresses,
            onConnected,
          );
        });
      }
    });
    return engine;
  }

  #breakConnections(): void {
    if (this.isCalm) return;
    const draw = this.random.below(1000);
    if (draw >= 500) hangUp(this.world, this.name);
    else this.cutOff(draw < 100 ? this.random.pick(OUTAGES_MS) : 0);
  }
}
