/**
 * Writes tables on a worker thread (see `run_writer_thread.ts`). The thread starts with `prepare` or the first build, and
 * keeps the process alive only while it works.
 */

import type { Worker } from 'node:worker_threads';
import { assert } from '../base/assert.ts';
import { DiskError, EnvelopeError, type Outcome } from '../base/errors.ts';
import type { Reads } from '../io/node/read_file.ts';
import type { BuildOrder, RunBuilder, StartedBuild } from '../lsm/run_builder.ts';
import {
  type BuildMessage,
  type BuildReply,
  END,
  PHASE_WORDS,
  Phase,
  receivedError,
  STEPS_WORD,
  type WriterSettings,
} from './messages.ts';
import { startThread, threadEntry } from './thread_entry.ts';

type Done = (outcome: Outcome<readonly number[]>) => void;

/** How long a stop waits for the thread. A sync on a slow disk may take seconds. */
const STOP_MS = 60_000;
const THREAD = 'run_writer_thread';

export class ThreadRunBuilder implements RunBuilder {
  readonly #settings: WriterSettings;
  readonly #waiting = new Map<number, Done>();
  #worker: Worker | null = null;
  #orders = 0;

  /**
   * @param reads How a compaction reads its input tables.
   * @throws EnvelopeError `UNSUPPORTED` if the thread's file is missing.
   */
  constructor(reads: Reads) {
    threadEntry(THREAD);
    this.#settings = { reads };
  }

  prepare(): void {
    this.#worker ??= this.#start();
    this.#unrefIfIdle();
  }

  build(order: BuildOrder, done: Done): StartedBuild {
    const id = ++this.#orders;
    const phase = new Int32Array(new SharedArrayBuffer(PHASE_WORDS * Int32Array.BYTES_PER_ELEMENT));
    this.#waiting.set(id, done);
    this.#worker ??= this.#start();
    this.#worker.ref();
    this.#worker.postMessage({ id, order, phase } satisfies BuildMessage);
    return {
      get steps(): number {
        return Atomics.load(phase, STEPS_WORD);
      },
      stop: () => {
        if (this.#waiting.delete(id)) stop(phase);
        this.#unrefIfIdle();
      },
    };
  }

  /** Waits for the thread to exit by itself, since terminating it would leak its mappings. No build may be in progress. */
  async close(): Promise<void> {
    assert(this.#waiting.size === 0, 'the writer thread is closed only when idle', {
      builds: this.#waiting.size,
    });
    const worker = this.#worker;
    this.#worker = null;
    if (worker === null) return;
    await new Promise((resolve) => {
      worker.once('exit', resolve);
      worker.ref();
      worker.postMessage(END);
    });
  }

  #start(): Worker {
    const worker = startThread(THREAD, this.#settings);
    worker.on('message', (reply: BuildReply) => {
      const done = this.#waiting.get(reply.id);
      this.#waiting.delete(reply.id);
      this.#unrefIfIdle();
      if (reply.type === 'built') done?.({ ok: true, value: reply.numbers });
      else done?.({ ok: false, error: receivedError(reply.error) });
    });
    worker.on('error', (error: Error) => this.#onExit(worker, error.message));
    worker.on('exit', (code) => this.#onExit(worker, `exit code ${code}`));
    return worker;
  }

  #unrefIfIdle(): void {
    if (this.#waiting.size === 0) this.#worker?.unref();
  }

  /** Fails all pending builds. Their files stay half written. */
  #onExit(worker: Worker, why: string): void {
    if (this.#worker !== worker) return;
    this.#worker = null;
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    const what = `the thread that writes tables has ended: ${why}`;
    // A thread needs file descriptors to start. Report a lack of them as a disk error, so that the store retries.
    const lacking = /\bE[MN]FILE\b/.exec(why)?.[0];
    const error =
      lacking === undefined
        ? new EnvelopeError('INTERNAL', what)
        : new DiskError('open', threadEntry(THREAD).pathname, lacking, what);
    for (const done of waiting) done({ ok: false, error });
  }
}

/** Blocks until the writer thread has stopped working on the build. */
function stop(phase: Int32Array): void {
  if (Atomics.compareExchange(phase, 0, Phase.Waiting, Phase.Cancelled) === Phase.Waiting) return;
  Atomics.compareExchange(phase, 0, Phase.Begun, Phase.Stopping);
  const outcome =
    Atomics.load(phase, 0) === Phase.Ended ? 'not-equal' : Atomics.wait(phase, 0, Phase.Stopping, STOP_MS);
  assert(outcome !== 'timed-out', 'the writer thread stops a build on request');
}
