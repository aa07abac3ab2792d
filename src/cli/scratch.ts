/** Temporary directories for unpacked backups, which also go when a signal ends the command. */
import { constants } from 'node:os';
import { join } from 'node:path';
import { ScratchDirectory } from '../io/node/scratch_directory.ts';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** `use` gets a path that does not exist yet, inside a `ScratchDirectory`. */
export async function withScratch<T>(parent: string, use: (path: string) => Promise<T>): Promise<T> {
  const directory = new ScratchDirectory(parent);
  const remove = (): void => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
    directory.remove();
  };
  const onSignal = (signal: (typeof SIGNALS)[number]): void => {
    remove();
    process.kill(process.pid, signal);
    // PID 1 of a container is not killed by its own signal, so exit explicitly.
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  try {
    return await use(join(directory.path, 'backup'));
  } finally {
    remove();
  }
}
