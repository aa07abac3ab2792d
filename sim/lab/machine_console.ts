/** Makes what a machine prints with `console` a part of the run's output. A process has a console of its own. */
import { format } from 'node:util';
import type { LabWorld } from './world.ts';

const STREAMS = { log: 'stdout', info: 'stdout', debug: 'stdout', warn: 'stderr', error: 'stderr' } as const;

/** @param isWatched False while code runs that is not the lab's. */
export function captureConsole({ hosts, processes }: LabWorld, isWatched: () => boolean): Disposable {
  const stack = new DisposableStack();
  for (const name of Object.keys(STREAMS) as (keyof typeof STREAMS)[]) {
    const original = console[name];
    console[name] = (...values: unknown[]): void => {
      const host = isWatched() ? hosts.running : null;
      if (host?.role !== 'machine') original.apply(console, values);
      else for (const line of format(...values).split('\n')) processes.output.add(host, STREAMS[name], line);
    };
    stack.defer(() => {
      console[name] = original;
    });
  }
  return stack;
}
