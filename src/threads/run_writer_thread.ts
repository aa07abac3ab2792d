/**
 * The thread that writes a store's tables. It interleaves all builds step by step, so a flush never waits behind a long
 * compaction. Flushes get most of the steps, because writers may be waiting for them. Compactions slow down but never
 * starve.
 */
import { parentPort, workerData } from 'node:worker_threads';
import type { AppendFile } from '../io/disk.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { NodeDisk } from '../io/node/disk.ts';
import { setImmediate } from '../io/node/timers.ts';
import { storedExpiry } from '../kv/records/stored_expiry.ts';
import { BuildOrderExecution } from '../lsm/run_builder.ts';
import {
  type BuildMessage,
  type BuildReply,
  END,
  Phase,
  STEPS_WORD,
  sentError,
  type WriterSettings,
} from './messages.ts';

const PARTS = { rule: storedExpiry, compressions: nodeCompressions };
const settings = workerData as WriterSettings;
// Merges read each block once, in order.
const disk = new NodeDisk({ reads: settings.reads, pageCacheBytes: 1024 * 1024, poolThreads: 1 });

/** While a flush runs, a compaction takes one step in this many turns. */
const TURNS_PER_STEP = 4;
/** The number of flushes in progress. */
let flushes = 0;

class Work {
  /**
   * Prompts garbage collection. A flushed memtable is freed only after this thread's view of it is collected, and V8 does
   * not count shared memory. It does count this buffer of the same size, whose pages are never touched and so use no memory.
   */
  readonly ballast: ArrayBuffer | null;
  readonly #message: BuildMessage;
  readonly #isFlush: boolean;
  #turns = 0;
  #build: BuildOrderExecution | null = null;
  #steps: Generator<AppendFile | null, void> | null = null;

  constructor(message: BuildMessage) {
    this.#message = message;
    const { source } = message.order;
    this.#isFlush = source.type === 'memtable';
    this.ballast = source.type === 'memtable' ? new ArrayBuffer(source.memtable.buffer.byteLength) : null;
    if (this.#isFlush) flushes++;
    this.#guarded(() => {
      const build = new BuildOrderExecution(disk, message.order, PARTS);
      this.#build = build;
      this.#steps = build.writer.steps();
      this.#step();
    });
  }

  readonly #step = (): void => {
    this.#guarded(() => {
      if (!this.#isFlush && flushes > 0 && ++this.#turns % TURNS_PER_STEP !== 0) {
        setImmediate(this.#step);
        return;
      }
      const next = this.#steps?.next();
      Atomics.add(this.#message.phase, STEPS_WORD, 1);
      if (next === undefined || next.done === true) {
        const numbers = this.#build?.writer.numbers ?? [];
        this.#end({ id: this.#message.id, type: 'built', numbers });
      } else if (next.value === null) setImmediate(this.#step);
      else this.#sync(next.value);
    });
  };

  #sync(file: AppendFile): void {
    file.sync((error) =>
      this.#guarded(() => {
        if (error !== null) throw error;
        file.close();
        this.#step();
      }),
    );
  }

  /** Runs the task unless the store has stopped the build. Errors are sent to the store. */
  #guarded(task: () => void): void {
    try {
      if (Atomics.load(this.#message.phase, 0) === Phase.Stopping) this.#end(null);
      else task();
    } catch (error) {
      this.#end({ id: this.#message.id, type: 'failed', error: sentError(error) });
    }
  }

  #end(reply: BuildReply | null): void {
    this.#steps = null;
    if (this.#isFlush) flushes--;
    this.#build?.close();
    Atomics.store(this.#message.phase, 0, Phase.Ended);
    Atomics.notify(this.#message.phase, 0);
    if (reply !== null) parentPort?.postMessage(reply);
  }
}

parentPort?.on('message', (message: BuildMessage | typeof END) => {
  if (message === END) {
    parentPort?.close();
    return;
  }
  const before = Atomics.compareExchange(message.phase, 0, Phase.Waiting, Phase.Begun);
  if (before === Phase.Waiting) new Work(message);
});
