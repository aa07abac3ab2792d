/**
 * Runs the tasks of vector indexes on threads, which start with their first task and keep the process alive only while they
 * work.
 *
 * Shared memory is freed only after every thread has garbage-collected its reference. A thread that allocates little never
 * collects, so it is replaced once it holds many released arenas.
 */

import { availableParallelism } from 'node:os';
import type { Worker } from 'node:worker_threads';
import { EnvelopeError, type Outcome, toError } from '../base/errors.ts';
import { setImmediate } from '../io/node/timers.ts';
import type { Arena } from '../vector/arena.ts';
import type { Numbers } from '../vector/structure.ts';
import type { Task } from '../vector/tasks.ts';
import type { VectorWorkers } from '../vector/workers.ts';
import { startThread } from './thread_entry.ts';

export interface TaskMessage {
  readonly id: number;
  /** Identifies an index's shared memory on this thread. The first task that uses it also carries it, in `opening`. */
  readonly arena: number;
  readonly opening: Pick<Arena, 'spec' | 'memory'> | null;
  readonly task: Task;
}

export interface TaskReply {
  readonly id: number;
  readonly numbers: Numbers;
}

export interface ThreadSettings {
  readonly thread: number;
  /** `background` builds give up the processor after each step if another thread waits for it. */
  readonly builds: 'foreground' | 'background';
}

type Done = (outcome: Outcome<Numbers>) => void;

export const DEFAULT_VECTOR_THREADS = Math.max(1, Math.min(4, availableParallelism() - 1));
const RELEASED_BYTES_MAX = 64 * 1024 * 1024;

export class VectorThreads implements VectorWorkers {
  readonly threads: number;
  readonly #all: readonly Thread[];

  constructor(threads = DEFAULT_VECTOR_THREADS, builds: ThreadSettings['builds'] = 'foreground') {
    this.threads = threads;
    this.#all = Array.from({ length: this.threads }, (_none, at) => new Thread({ thread: at + 1, builds }));
  }

  run(arena: Arena, task: Task, done: Done): void {
    this.#all.reduce((best, next) => (next.load < best.load ? next : best)).run(arena, task, done);
  }

  release(arena: Arena): void {
    for (const thread of this.#all) thread.release(arena);
  }

  /** Tasks in progress fail. */
  close(): void {
    for (const thread of this.#all) thread.end(new EnvelopeError('CLOSED', 'the store is closed'));
  }
}

class Thread {
  readonly #settings: ThreadSettings;
  #worker: Worker | null = null;
  #arenas = new WeakMap<Arena, number>();
  #opened = 0;
  #releasedBytes = 0;
  #tasks = 0;
  readonly #running = new Map<number, Done>();
  /** Tasks held back until the old thread has been replaced, because the new one uses the same working memory. */
  readonly #held: [Arena, Task, Done][] = [];

  constructor(settings: ThreadSettings) {
    this.#settings = settings;
  }

  get load(): number {
    return this.#running.size + this.#held.length;
  }

  run(arena: Arena, task: Task, done: Done): void {
    if (this.#releasedBytes >= RELEASED_BYTES_MAX) {
      this.#held.push([arena, task, done]);
      return;
    }
    try {
      this.#worker ??= this.#start();
    } catch (error) {
      setImmediate(() => done({ ok: false, error: toError(error) }));
      return;
    }
    const opening = this.#arenas.has(arena) ? null : { spec: arena.spec, memory: arena.memory };
    const message: TaskMessage = {
      id: ++this.#tasks,
      arena: this.#arenas.get(arena) ?? this.#opened++,
      opening,
      task,
    };
    this.#arenas.set(arena, message.arena);
    this.#running.set(message.id, done);
    this.#worker.ref();
    this.#worker.postMessage(message);
  }

  release(arena: Arena): void {
    if (this.#arenas.has(arena)) this.#releasedBytes += arena.words.byteLength;
    this.#onMaybeIdle();
  }

  end(error: Error): void {
    const waiting = [...this.#running.values(), ...this.#held.splice(0).map(([, , done]) => done)];
    this.#running.clear();
    this.#dismiss();
    for (const done of waiting) done({ ok: false, error });
  }

  #start(): Worker {
    const worker = startThread('vector_thread', this.#settings);
    worker.on('message', ({ id, numbers }: TaskReply) => {
      const done = this.#running.get(id);
      this.#running.delete(id);
      done?.({ ok: true, value: numbers });
      this.#onMaybeIdle();
    });
    worker.on('error', (error: Error) => {
      if (this.#worker === worker) this.end(error);
    });
    return worker;
  }

  #onMaybeIdle(): void {
    if (this.#running.size > 0) return;
    this.#worker?.unref();
    if (this.#releasedBytes < RELEASED_BYTES_MAX) return;
    this.#dismiss();
    for (const held of this.#held.splice(0)) this.run(...held);
  }

  #dismiss(): void {
    void this.#worker?.terminate();
    this.#worker = null;
    this.#arenas = new WeakMap();
    this.#opened = 0;
    this.#releasedBytes = 0;
  }
}
