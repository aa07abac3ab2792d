/**
 * Reports the use of real time, randomness or I/O during a run, with its place. Synchronous sources are wrapped. Timers and
 * asynchronous I/O are seen by an async hook, whichever module starts them.
 *
 * Code that saved a function such as `Date.now` before the run gets past this. Running a seed twice catches that.
 */
import asyncHooks from 'node:async_hooks';
import childProcess from 'node:child_process';
import crypto from 'node:crypto';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { getCallSites } from 'node:util';
import { placesIn } from './errors.ts';
import type { Nondeterminism } from './lab.ts';

type Source = readonly [owner: object, prefix: string, names: readonly string[], kind: Nondeterminism];

export interface GuardOptions {
  readonly tolerate: readonly Nondeterminism[];
  /** False while code runs that is not the lab's. */
  readonly isWatched: () => boolean;
  readonly onUse: (message: string) => void;
}

const ADVICE: Readonly<Record<Nondeterminism, string>> = {
  time: 'real time. Use `sleep` or `clock` from the context',
  randomness: 'real randomness. Use `random` from the context',
  io: 'real I/O. Use `db`, `ask`, `network` or `disk` from the context, and load modules and files before the run',
};
const TIMERS: Readonly<Record<string, string>> = {
  Timeout: 'setTimeout or setInterval',
  Immediate: 'setImmediate',
};
/** Promises, the resources behind `console.log`, and Node's synchronous readers of HTTP and blobs. */
const HARMLESS = new Set([
  'PROMISE',
  'WRITEWRAP',
  'TTYWRAP',
  'PIPEWRAP',
  'SIGNALWRAP',
  'MESSAGEPORT',
  'HTTPINCOMINGMESSAGE',
  'HTTPCLIENTREQUEST',
  'BLOBREADER',
]);
const STACK_FRAMES = 50;
/** More promises than this without a pause mean a loop that never waits. */
const PROMISES_MAX = 1_000_000;

let unwatchedDepth = 0;

/** Runs work that looks real, but has the same result in each run, such as reading a module's file. */
export function unwatched<Result>(work: () => Result): Result {
  unwatchedDepth++;
  try {
    return work();
  } finally {
    unwatchedDepth--;
  }
}

/** `deflateSync` and the like only compute, but make the same resource as the forms that use the thread pool. */
function isInSynchronousZlib(): boolean {
  return getCallSites(STACK_FRAMES, { sourceMap: false }).some(
    ({ functionName, scriptName }) => scriptName === 'node:zlib' && functionName === 'syncBufferWrapper',
  );
}

function sources(): Source[] {
  const synchronous = (module: object): string[] =>
    Object.keys(module).filter((name) => name.endsWith('Sync'));
  return [
    [Date, 'Date.', ['now'], 'time'],
    [performance, 'performance.', ['now'], 'time'],
    [process.hrtime, 'process.hrtime.', ['bigint'], 'time'],
    [process, 'process.', ['hrtime', 'uptime'], 'time'],
    [Math, 'Math.', ['random'], 'randomness'],
    [crypto, 'crypto.', ['randomBytes', 'randomFillSync', 'randomInt', 'randomUUID'], 'randomness'],
    [globalThis.crypto, 'crypto.', ['getRandomValues', 'randomUUID'], 'randomness'],
    [globalThis, '', ['fetch'], 'io'],
    [fs, 'fs.', synchronous(fs), 'io'],
    [childProcess, 'child_process.', synchronous(childProcess), 'io'],
  ];
}

export class Guard {
  readonly #options: GuardOptions;
  readonly #undo: (() => void)[] = [];
  #isReporting = false;
  #promises = 0;

  /** Watches until `close`. */
  constructor(options: GuardOptions) {
    this.#options = options;
    for (const [owner, prefix, names, kind] of sources())
      for (const name of names) this.#wrap(owner, name, { apply: this.#onCall(kind, `${prefix}${name}()`) });
    this.#wrap(globalThis, 'Date', {
      apply: this.#onCall('time', 'Date()'),
      construct: (target, args, newTarget) => {
        if (args.length === 0) this.#report('time', 'new Date()', 'call');
        return Reflect.construct(target, args, newTarget);
      },
    });
    syncBuiltinESMExports();
    const hook = asyncHooks.createHook({
      init: (_id, type, _trigger, resource) => this.#onResource(type, resource),
    });
    hook.enable();
    this.#undo.push(() => hook.disable());
  }

  /** Resets the count of promises between two steps. With processes, its limit is ten times as high. */
  onSettled(hasProcesses: boolean): void {
    // An application may well await once for each row of a large table.
    this.#promises = hasProcesses ? -9 * PROMISES_MAX : 0;
  }

  close(): void {
    for (const undo of this.#undo.splice(0).reverse()) undo();
    syncBuiltinESMExports();
  }

  #wrap(owner: object, name: string, traps: ProxyHandler<() => unknown>): void {
    const original: unknown = Reflect.get(owner, name);
    if (typeof original !== 'function') return;
    const own = Object.getOwnPropertyDescriptor(owner, name);
    const value = new Proxy(original as () => unknown, traps);
    Object.defineProperty(owner, name, {
      value,
      configurable: true,
      writable: true,
      enumerable: own?.enumerable ?? false,
    });
    this.#undo.push(() =>
      own === undefined ? Reflect.deleteProperty(owner, name) : Object.defineProperty(owner, name, own),
    );
  }

  #onCall(kind: Nondeterminism, what: string): NonNullable<ProxyHandler<() => unknown>['apply']> {
    return (target, self, args) => {
      this.#report(kind, what, 'call');
      return Reflect.apply(target, self, args);
    };
  }

  #onResource(type: string, resource: object): void {
    if (type === 'PROMISE' && ++this.#promises > PROMISES_MAX) this.#stopSpinning();
    const { asyncWrapProviders } = asyncHooks as unknown as { asyncWrapProviders: object };
    if (HARMLESS.has(type) || !(type in asyncWrapProviders || type in TIMERS)) return;
    if (type === 'ZLIB' && isInSynchronousZlib()) return;
    const isTimer = type in TIMERS;
    if (
      !this.#report(
        isTimer ? 'time' : 'io',
        TIMERS[type] ?? `a call that makes Node start a ${type}`,
        'resource',
      )
    )
      return;
    // The run has failed. What it has started must not keep the process alive.
    if (type === 'Timeout') this.#undo.push(() => clearTimeout(resource as NodeJS.Timeout));
    else this.#undo.push(() => (resource as { unref?(): void }).unref?.());
  }

  /** Nothing else can interrupt a loop of promises. The stack of one of the next promises shows its place. */
  #stopSpinning(): void {
    const places = placesIn(new Error().stack);
    if (places.length === 0 && this.#promises < PROMISES_MAX + STACK_FRAMES) return;
    this.close();
    fs.writeSync(
      2,
      `${['a loop in the lab never waits, so time stands still: await sleep(ms) in it', ...places].join('\n')}\n`,
    );
    process.exit(1);
  }

  /** Returns whether it was reported. */
  #report(kind: Nondeterminism, what: string, seen: 'call' | 'resource'): boolean {
    const { tolerate, isWatched, onUse } = this.#options;
    // Making a stack trace may read source maps.
    if (this.#isReporting || unwatchedDepth > 0 || tolerate.includes(kind) || !isWatched()) return false;
    this.#isReporting = true;
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = STACK_FRAMES;
    const { stack = '' } = new Error();
    Error.stackTraceLimit = stackTraceLimit;
    this.#isReporting = false;
    // Node calls some of these itself, as `require` does. The frames are this method, the trap, and the caller.
    if (seen === 'call' && /\bnode:/.test(stack.split('\n')[3] ?? '')) return false;
    const wayOut = `If the run cannot depend on it, give the lab \`tolerate: ['${kind}']\`.`;
    onUse([`${what} uses ${ADVICE[kind]}.`, ...placesIn(stack), wayOut].join('\n'));
    return true;
  }
}
