/**
 * A process's `globalThis`. Its modules look their free names up in it. The language's own classes are the simulator's, so that
 * `instanceof` holds for the errors, buffers and promises that Node makes. In a `vm` context it would not.
 */
import type { Builtins } from './builtins.ts';
import { randomFraction } from './crypto.ts';
import type { EventLoop } from './event_loop.ts';
import { fetchOf } from './fetch.ts';
import type { Http } from './http.ts';
import {
  type Callback,
  callbackOf,
  defineLazily,
  type Fields,
  fieldsFrom,
  overlay,
  refusals,
} from './overlay.ts';
import { dateOf, intlOf, stamped, temporalOf } from './time.ts';

const NOT_SIMULATED = ['BroadcastChannel', 'EventSource', 'WebSocket'];
/** The globals that a built-in module exports too. */
const FROM_MODULES = {
  CompressionStream: 'stream/web',
  DecompressionStream: 'stream/web',
  File: 'buffer',
  MessageChannel: 'worker_threads',
  MessagePort: 'worker_threads',
  PerformanceMark: 'perf_hooks',
};

export function globalsOf(loop: EventLoop, builtins: Builtins): Fields {
  const { promises: _promises, ...timers } = builtins.get('timers');
  const { performance, PerformanceObserver } = builtins.get('perf_hooks');
  const own = overlay(globalThis, {
    ...timers,
    ...refusals(
      loop,
      '',
      NOT_SIMULATED.filter((name) => name in globalThis),
    ),
    performance,
    PerformanceObserver,
    process: builtins.get('process'),
    console: builtins.get('console'),
    Date: dateOf(loop),
    Intl: intlOf(loop),
    Math: overlay(Math, { random: () => randomFraction(loop) }),
    JSON: overlay(JSON, {}),
    Reflect: overlay(Reflect, {}),
    AbortSignal: abortSignalOf(loop),
    WeakRef: StrongRef,
    FinalizationRegistry: IdleRegistry,
    queueMicrotask(task: Callback): void {
      callbackOf(task);
      queueMicrotask(() => loop.isAlive && task());
    },
  });
  // Libraries of the simulator's own thread keep their state under such symbols, as undici does with its real connections.
  for (const key of Object.getOwnPropertySymbols(own)) if (Symbol.keyFor(key) !== undefined) delete own[key];
  defineLazily(own, 'crypto', () => builtins.get('crypto').webcrypto);
  defineLazily(own, 'fetch', () => fetchOf(loop, builtins.get('http') as unknown as Http));
  for (const [name, module] of Object.entries(FROM_MODULES))
    defineLazily(own, name, () => builtins.get(module)[name]);
  for (const name of ['Event', 'CustomEvent'])
    defineLazily(own, name, () =>
      stamped(Reflect.get(globalThis, name), 'timeStamp', (performance as typeof globalThis.performance).now),
    );
  if ('navigator' in globalThis) defineLazily(own, 'navigator', () => navigatorOf(loop));
  if ('Temporal' in globalThis) defineLazily(own, 'Temporal', () => temporalOf(loop));
  // Node's storages would outlive the run, and `localStorage` is a real file.
  if ('sessionStorage' in globalThis)
    Object.assign(own, { sessionStorage: new MemoryStorage(), localStorage: undefined });
  defineLazily(own, 'WebAssembly', webAssembly);
  return Object.assign(own, { globalThis: own, global: own });
}

function abortSignalOf(loop: EventLoop): typeof AbortSignal {
  const timeout = (ms: number): AbortSignal => {
    const controller = new AbortController();
    loop.after(Math.max(1, ms), () =>
      controller.abort(new DOMException('The operation was aborted due to timeout', 'TimeoutError')),
    );
    return controller.signal;
  };
  return new Proxy(AbortSignal, {
    get: (real, name) => (name === 'timeout' ? timeout : Reflect.get(real, name)),
  });
}

/** Node's locks would be shared by all processes. */
function navigatorOf(loop: EventLoop): object {
  const real = Reflect.get(globalThis, 'navigator');
  return {
    ...fieldsFrom(['language', 'languages', 'platform', 'userAgent'], (name) => Reflect.get(real, name)),
    ...('locks' in real && { locks: refusals(loop, 'navigator.locks.', ['request', 'query']) }),
    hardwareConcurrency: 1,
  };
}

/** V8 would compile in another thread. */
function webAssembly(): object {
  const real = Reflect.get(globalThis, 'WebAssembly');
  return overlay(real, {
    compile: async (bytes: unknown) => new real.Module(bytes),
    async instantiate(source: unknown, imports: unknown) {
      if (source instanceof real.Module) return new real.Instance(source, imports);
      const module = new real.Module(source);
      return { module, instance: new real.Instance(module, imports) };
    },
  });
}

/** Its fields are its items. */
class MemoryStorage {
  get length(): number {
    return Object.keys(this).length;
  }

  key(index: number): string | null {
    return Object.keys(this)[index] ?? null;
  }

  getItem(name: string): string | null {
    return Object.hasOwn(this, name) ? String(Reflect.get(this, name)) : null;
  }

  setItem(name: string, value: unknown): void {
    Reflect.set(this, name, String(value));
  }

  removeItem(name: string): void {
    Reflect.deleteProperty(this, name);
  }

  clear(): void {
    for (const name of Object.keys(this)) this.removeItem(name);
  }
}

/** The times of garbage collections differ between runs, so a process never sees one. */
class StrongRef {
  readonly #target: unknown;

  constructor(target: unknown) {
    this.#target = target;
  }

  deref(): unknown {
    return this.#target;
  }
}

class IdleRegistry {
  register(): void {}

  unregister(): boolean {
    return false;
  }
}
