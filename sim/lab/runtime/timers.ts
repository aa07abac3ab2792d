/** `node:timers` and `node:timers/promises`, on a process's clock. */
import { promisify } from 'node:util';
import type { Timer } from '../../../src/io/clock.ts';
import { type EventLoop, TURN_MS } from './event_loop.ts';
import { callbackOf } from './overlay.ts';

type Kind = 'timeout' | 'interval' | 'immediate';

interface WaitOptions {
  readonly signal?: AbortSignal;
  readonly ref?: boolean;
}

/** The timers that the application has turned into numbers. */
interface Numbered {
  readonly timers: Map<number, Timeout>;
  last: number;
}

const DELAY_MS_MAX = 2 ** 31 - 1;

class Timeout {
  readonly #loop: EventLoop;
  readonly #numbered: Numbered;
  readonly #id: number;
  readonly #kind: Kind;
  readonly #ms: number;
  readonly #enter: (task: () => void) => void;
  /** Null once it is cleared. */
  #task: (() => void) | null;
  #timer: Timer | null = null;
  #hasRef = true;

  constructor(loop: EventLoop, numbered: Numbered, kind: Kind, [callback, delay, ...args]: unknown[]) {
    const ms = Number(delay);
    this.#loop = loop;
    this.#numbered = numbered;
    this.#id = ++numbered.last;
    this.#kind = kind;
    this.#ms = kind === 'immediate' ? TURN_MS : ms >= 1 && ms <= DELAY_MS_MAX ? Math.trunc(ms) : 1;
    this.#enter = loop.entrance();
    this.#task = callbackOf(callback).bind(this, ...args);
    this.refresh();
  }

  refresh(): this {
    if (this.#task === null) return this;
    this.#timer?.cancel();
    this.#timer = this.#loop.after(this.#ms, () => this.#fire(), this.#enter);
    return this.#hasRef ? this.ref() : this;
  }

  ref(): this {
    this.#hasRef = true;
    if (this.#timer !== null) this.#loop.hold(this);
    return this;
  }

  unref(): this {
    this.#hasRef = false;
    this.#loop.release(this);
    return this;
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  close(): this {
    this.#task = null;
    this.#stop();
    return this;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  [Symbol.toPrimitive](): number {
    this.#numbered.timers.set(this.#id, this);
    return this.#id;
  }

  #stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#numbered.timers.delete(this.#id);
    this.#loop.release(this);
  }

  #fire(): void {
    if (this.#kind !== 'interval') this.#stop();
    try {
      this.#task?.();
    } finally {
      if (this.#kind === 'interval') this.refresh();
    }
  }
}

function abortError({ reason }: AbortSignal): Error {
  return Object.assign(new Error('The operation was aborted', { cause: reason }), {
    name: 'AbortError',
    code: 'ABORT_ERR',
  });
}

export function timersOf(loop: EventLoop) {
  const numbered: Numbered = { timers: new Map(), last: 0 };
  const start = (kind: Kind, ...args: unknown[]): Timeout => new Timeout(loop, numbered, kind, args);
  const clear = (timer: unknown): void => {
    (timer instanceof Timeout ? timer : numbered.timers.get(Number(timer)))?.close();
  };
  const promises = promisesOf(start);
  const callbacks = {
    setTimeout: (...args: unknown[]) => start('timeout', ...args),
    setInterval: (...args: unknown[]) => start('interval', ...args),
    setImmediate: (callback: unknown, ...args: unknown[]) => start('immediate', callback, 0, ...args),
    clearTimeout: clear,
    clearInterval: clear,
    clearImmediate: clear,
  };
  for (const name of ['setTimeout', 'setImmediate'] as const)
    Object.assign(callbacks[name], { [promisify.custom]: promises[name] });
  return { ...callbacks, promises };
}

function promisesOf(start: (kind: Kind, ...args: unknown[]) => Timeout) {
  const wait = (kind: Kind, ms: unknown, value: unknown, { signal, ref }: WaitOptions = {}) =>
    new Promise((resolve, reject) => {
      if (signal?.aborted) throw abortError(signal);
      const onEnd = (): void => {
        timer.close();
        signal?.removeEventListener('abort', onEnd);
        if (signal?.aborted) reject(abortError(signal));
        else resolve(value);
      };
      const timer = start(kind, onEnd, ms);
      if (ref === false) timer.unref();
      signal?.addEventListener('abort', onEnd);
    });
  return {
    setTimeout: (ms: unknown, value: unknown, options?: WaitOptions) => wait('timeout', ms, value, options),
    setImmediate: (value: unknown, options?: WaitOptions) => wait('immediate', 0, value, options),
    async *setInterval(ms: unknown, value: unknown, { signal, ref }: WaitOptions = {}) {
      let due = 0;
      let wake = (): void => {};
      const onDue = (): void => {
        due++;
        wake();
      };
      const timer = start('interval', onDue, ms);
      if (ref === false) timer.unref();
      signal?.addEventListener('abort', onDue);
      try {
        for (; ; due--) {
          if (due === 0 && !signal?.aborted)
            await new Promise<void>((resolve) => {
              wake = resolve;
            });
          if (signal?.aborted) throw abortError(signal);
          yield value;
        }
      } finally {
        timer.close();
        signal?.removeEventListener('abort', onDue);
      }
    },
    scheduler: {
      wait: (ms: unknown, options?: WaitOptions) => wait('timeout', ms, undefined, options),
      yield: () => wait('immediate', 0, undefined),
    },
  };
}
