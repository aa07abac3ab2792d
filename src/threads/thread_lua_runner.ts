/**
 * Runs long scripts on a thread, one at a time. The thread has only the interpreter. It sends each `redis.call` here and
 * blocks for the reply, so the interpreter never has to yield. The thread starts with the first long script and does not
 * keep the process alive. Aborting a script terminates the thread, and so does a script that leaves much memory behind.
 */
import { MessageChannel, type Worker } from 'node:worker_threads';
import { toError } from '../base/errors.ts';
import { errorResult } from '../kv/requests/result.ts';
import type { Work } from '../kv/work.ts';
import type { LuaEnding, LuaJob } from '../script/lua.ts';
import type { LuaRunner } from '../script/lua_runner.ts';
import {
  type ChannelEnd,
  type JobMessage,
  receive,
  send,
  type ThreadMessage,
  wordOf,
} from './lua_channel.ts';
import { PieceJoiner, piecesOf, type Tree } from './pieces.ts';
import { startThread } from './thread_entry.ts';

type Call = Parameters<LuaRunner['run']>[1];

interface Thread {
  readonly worker: Worker;
  readonly channel: ChannelEnd;
  /** Why the thread ended, or null while it runs. An error is a defect. */
  failure: Error | 'closed' | null;
}

/** How long the main thread blocks for the next call before it turns to other work. */
const BLOCK_MS = 2;
/** The cost of passing one tree node to or from the thread, in `Work` steps. */
const NODE_STEPS = 2;
/** An idle thread may never collect its garbage, so one that holds more than this is ended. */
const IDLE_BYTES_MAX = 96 * 1024 * 1024;

export class ThreadLuaRunner implements LuaRunner {
  #thread: Thread | null = null;
  /** In order of arrival. The first job is running. */
  readonly #jobs: LuaJob[] = [];

  *run(job: LuaJob, call: Call): Work<LuaEnding> {
    this.#jobs.push(job);
    try {
      while (this.#jobs[0] !== job) yield 'wait';
      return yield* this.#runAlone(job, call);
    } finally {
      this.#jobs.splice(this.#jobs.indexOf(job), 1);
    }
  }

  /** Ends the thread. A running script fails, and the next script starts a new thread. */
  close(): void {
    const thread = this.#thread;
    if (thread === null) return;
    this.#thread = null;
    thread.failure ??= 'closed';
    thread.channel.port.close();
    void thread.worker.terminate();
  }

  *#runAlone(job: LuaJob, call: Call): Work<LuaEnding> {
    if (this.#thread?.failure !== null) this.close();
    try {
      this.#thread ??= start();
    } catch (error) {
      return failed(toError(error).message);
    }
    const thread = this.#thread;
    let isReusable = false;
    try {
      thread.worker.postMessage(null);
      yield* sendMessage(thread, messageOf(job));
      for (;;) {
        const message = yield* receiveMessage(thread);
        if (message === 'closed') return failed('its thread was ended');
        isReusable = message.type === 'end' && message.externalBytes <= IDLE_BYTES_MAX;
        if (message.type === 'end')
          return { end: message.end, steps: message.steps, result: message.items[0] };
        const words = message.items.map(({ value }) => value);
        yield* sendMessage(thread, yield* call(words, message.purpose));
      }
    } finally {
      if (!isReusable) this.close();
    }
  }
}

function start(): Thread {
  const { port1, port2 } = new MessageChannel();
  const [toMain, toThread] = [0, 1].map(() => new Int32Array(new SharedArrayBuffer(4)));
  const far: ChannelEnd = { port: port2, sentHere: toThread, sentThere: toMain };
  const worker = startThread('lua_thread', {});
  worker.postMessage(far, [port2]);
  const channel = { port: port1, sentHere: toMain, sentThere: toThread };
  const thread: Thread = { worker, channel, failure: null };
  worker.on('error', (error) => {
    thread.failure ??= toError(error);
  });
  worker.on('exit', () => {
    thread.failure ??= new Error('the thread of scripts has ended by itself');
  });
  worker.unref();
  return thread;
}

function messageOf({ action, seed, limits, source, keys, args }: LuaJob): JobMessage {
  return {
    type: 'job',
    action,
    seed,
    limits,
    keyCount: keys.length,
    items: [source].concat(keys, args).map(wordOf),
  };
}

function* sendMessage({ channel }: Thread, message: Tree): Work<void> {
  for (const piece of piecesOf(message)) {
    send(channel, piece);
    yield piece.nodes.length * NODE_STEPS;
  }
}

/** @throws what has ended the thread. */
function* receiveMessage(thread: Thread): Work<ThreadMessage | 'closed'> {
  const joiner = new PieceJoiner();
  while (thread.failure === null) {
    const nodes = receive(thread.channel, BLOCK_MS);
    const tree = nodes === null ? null : joiner.add(nodes);
    if (tree !== null) return tree as ThreadMessage;
    yield nodes === null ? 'wait' : nodes.length * NODE_STEPS;
  }
  if (thread.failure !== 'closed') throw thread.failure;
  return thread.failure;
}

function failed(message: string): LuaEnding {
  return {
    end: 'failed',
    steps: 0,
    result: errorResult('internal', `the interpreter has failed: ${message}`),
  };
}
