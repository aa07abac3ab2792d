/**
 * Slows down password guessing. Logins with the same host and user share a queue, and are checked one at a time. A failure
 * blocks the queue for a fixed time. Opening more connections therefore does not help, and other hosts and users are not
 * delayed.
 */
import type { Clock, Timer } from '../io/clock.ts';

const FAILURE_MS = 250;
/** The most logins that may queue for one host and user. Further ones fail without a password check. */
const QUEUE_MAX = 10_000;

export interface Login {
  /** A digest of the password. Queued logins with the same wrong password fail together, so they cost only one delay. */
  readonly guess: string;
  /** Whether the login's connection has closed. */
  readonly isAbandoned: () => boolean;
  readonly check: (done: (isRight: boolean) => void) => void;
  readonly done: (isRight: boolean) => void;
}

export class LoginQueues {
  readonly #clock: Clock;
  readonly #queues = new Map<string, Set<Login>>();
  readonly #timers = new Set<Timer>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(name: string, login: Login): void {
    const queue = this.#queues.get(name);
    if (queue === undefined) {
      this.#queues.set(name, new Set());
      this.#check(name, login);
    } else if (queue.size < QUEUE_MAX) queue.add(login);
    else login.done(false);
  }

  stop(): void {
    this.#queues.clear();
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
        const queue = this.#queues.get(name);
        for (const other of queue ?? []) {
          if (other.guess !== login.guess) continue;
          queue?.delete(other);
          other.done(false);
        }
        end();
      });
      this.#timers.add(timer);
    });
  }

  #next(name: string): void {
    const queue = this.#queues.get(name);
    for (const login of queue ?? []) {
      queue?.delete(login);
      if (login.isAbandoned()) continue;
      this.#check(name, login);
      return;
    }
    this.#queues.delete(name);
  }
}
