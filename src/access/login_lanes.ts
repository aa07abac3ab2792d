/**
 * Slows down password guessing. Logins with the same host and user share a lane, and are checked one at a time. A failure
 * blocks the lane for a fixed time. Opening more connections therefore does not help, and other hosts and users are not
 * delayed.
 */
import type { Clock, Timer } from '../io/clock.ts';

const FAILURE_MS = 250;
/** The most logins that may queue for one host and user. Further ones fail without a password check. */
const LANE_MAX = 10_000;

export interface Login {
  /** A digest of the password. Queued logins with the same wrong password fail together, so they cost only one delay. */
  readonly guess: string;
  /** Whether the login's connection has closed. */
  readonly isAbandoned: () => boolean;
  readonly check: (done: (isRight: boolean) => void) => void;
  readonly done: (isRight: boolean) => void;
}

export class LoginLanes {
  readonly #clock: Clock;
  readonly #lanes = new Map<string, Set<Login>>();
  readonly #timers = new Set<Timer>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(name: string, login: Login): void {
    const lane = this.#lanes.get(name);
    if (lane === undefined) {
      this.#lanes.set(name, new Set());
      this.#check(name, login);
    } else if (lane.size < LANE_MAX) lane.add(login);
    else login.done(false);
  }

  stop(): void {
    this.#lanes.clear();
    for (const timer of this.#timers) timer.cancel();
  }

  #check(name: string, login: Login): void {
    const clock = this.#clock;
    const failsAtMs = clock.monotonicMs() + FAILURE_MS;
    login.check((isRight) => {
      const end = (): void => {
        login.done(isRight);
        this.#next(name);
      };
      if (isRight) {
        clock.later(end);
        return;
      }
      const timer = clock.after(Math.max(0, failsAtMs - clock.monotonicMs()), () => {
        this.#timers.delete(timer);
        const lane = this.#lanes.get(name);
        for (const other of lane ?? []) {
          if (other.guess !== login.guess) continue;
          lane?.delete(other);
          other.done(false);
        }
        end();
      });
      this.#timers.add(timer);
    });
  }

  #next(name: string): void {
    const lane = this.#lanes.get(name);
    for (const login of lane ?? []) {
      lane?.delete(login);
      if (login.isAbandoned()) continue;
      this.#check(name, login);
      return;
    }
    this.#lanes.delete(name);
  }
}
