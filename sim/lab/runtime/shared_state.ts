/** What programs commonly change in the objects that all processes share. A process's values are in place only while it runs. */
import { EventEmitter } from 'node:events';
import { inspect } from 'node:util';
import { FRAMES_MAX, formatStack } from './stacks.ts';

/** Some become enumerable when they are first read. */
const NODES_GLOBALS = new Set(Object.getOwnPropertyNames(globalThis));

const NODES_WARNING = process.emitWarning;

export class SharedState {
  /** Each owner, with the values that are not in place. */
  readonly #settings: (readonly [object, Record<string, unknown>])[] = [
    [Error, { prepareStackTrace: formatStack, stackTraceLimit: FRAMES_MAX }],
    [EventEmitter, { defaultMaxListeners: 10 }],
    [inspect.defaultOptions, { ...inspect.defaultOptions }],
    [Blob.prototype, { stream: streamOfBlob }],
  ];
  /** An assignment to an undeclared name makes a real global. */
  #globals: Record<string, unknown> = {};
  #realGlobals: string[] = [];

  /** Node gives its other warnings only once, so they would make two runs differ. */
  constructor(onListenersWarning: (warning: Error) => void) {
    const emitWarning = (warning: unknown, ...rest: unknown[]): void => {
      if (warning instanceof Error && warning.name === 'MaxListenersExceededWarning')
        onListenersWarning(warning);
      else Reflect.apply(NODES_WARNING, process, [warning, ...rest]);
    };
    this.#settings.push([process, { emitWarning }]);
  }

  enter(): void {
    this.#swap();
    this.#realGlobals = Object.keys(globalThis);
    Object.assign(globalThis, this.#globals);
  }

  leave(): void {
    this.#swap();
    this.#globals = {};
    for (const name of Object.keys(globalThis)) {
      if (this.#realGlobals.includes(name) || NODES_GLOBALS.has(name)) continue;
      this.#globals[name] = Reflect.get(globalThis, name);
      Reflect.deleteProperty(globalThis, name);
    }
  }

  #swap(): void {
    for (const [owner, values] of this.#settings) {
      for (const name in values) {
        const value = values[name];
        values[name] = Reflect.get(owner, name);
        if (value !== values[name]) Reflect.set(owner, name, value);
      }
    }
  }
}

/** Node's own sets real immediates. */
function streamOfBlob(this: Blob): ReadableStream {
  return new ReadableStream({
    pull: async (stream) => {
      stream.enqueue(new Uint8Array(await this.arrayBuffer()));
      stream.close();
    },
  });
}
