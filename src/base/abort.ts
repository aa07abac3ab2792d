/** Listens to abort signals. Node's `addEventListener` is linear in the listeners, and warns from eleven on, so calls share one. */
import type { Signal } from './node_types.ts';

interface Watch {
  readonly tasks: Set<() => void>;
  readonly listener: () => void;
}

const watches = new WeakMap<Signal, Watch>();

/** Calls the task when the signal aborts, which it must not have done yet. @returns a function that stops listening. */
export function onAbort(signal: Signal, task: () => void): () => void {
  const { tasks, listener } = watches.get(signal) ?? watch(signal);
  tasks.add(task);
  return () => {
    if (!tasks.delete(task) || tasks.size > 0) return;
    watches.delete(signal);
    signal.removeEventListener('abort', listener);
  };
}

function watch(signal: Signal): Watch {
  const tasks = new Set<() => void>();
  const listener = (): void => {
    for (const task of tasks) task();
  };
  signal.addEventListener('abort', listener);
  watches.set(signal, { tasks, listener });
  return { tasks, listener };
}
