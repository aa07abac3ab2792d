/** Finds and starts the files that threads run. */
import { existsSync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import { EnvelopeError } from '../base/errors.ts';

const JOBS = {
  run_writer_thread: 'writes tables',
  vector_thread: 'builds vector indexes',
  lua_thread: 'runs long scripts',
} as const;

export function startThread(thread: keyof typeof JOBS, workerData: object): Worker {
  // A thread would inherit the program's options, and cannot load a file under `--input-type`.
  return new Worker(threadEntry(thread), { workerData, execArgv: [] });
}

/**
 * Bundlers omit the thread files, and CommonJS bundlers also drop `import.meta.url`.
 * @throws EnvelopeError `UNSUPPORTED` if the file is missing.
 */
export function threadEntry(thread: keyof typeof JOBS): URL {
  const here: string | undefined = import.meta.url;
  const name = `${thread}.${here?.endsWith('.ts') === true ? 'ts' : 'js'}`;
  const file = here === undefined ? null : new URL(name, here);
  if (file !== null && existsSync(file)) return file;
  throw new EnvelopeError(
    'UNSUPPORTED',
    `${name} is missing, which the thread that ${JOBS[thread]} runs: tell the bundler that envelopedb is external, or open with background: 'steps'`,
  );
}
